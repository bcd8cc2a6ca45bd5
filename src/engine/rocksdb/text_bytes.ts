/**
 * Takes bytes from the binding as strings. It makes a Buffer with memory of its own for each key and value,
 * which costs several times as much as reading the entry. On request it makes strings, and in the Linux
 * copies those are Latin-1, which loses no byte (binary.ts). Hot path.
 */

/** Replaces the strings among `parts` by views of one array. */
export function withBytes(parts: (string | Uint8Array)[]): Uint8Array[] {
  let text = "";
  for (const part of parts) if (typeof part === "string") text += part;
  const { buffer, byteOffset } = Buffer.from(text, "latin1");
  for (let i = 0, at = byteOffset; i < parts.length; i++) {
    const part = parts[i];
    if (typeof part !== "string") continue;
    parts[i] = new Uint8Array(buffer, at, part.length);
    at += part.length;
  }
  return parts as Uint8Array[];
}

/** Corrects the message of an error, whose UTF-8 the binding has taken for Latin-1. */
export function withUtf8Message(error: Error): Error {
  error.message = Buffer.from(error.message, "latin1").toString();
  return error;
}
