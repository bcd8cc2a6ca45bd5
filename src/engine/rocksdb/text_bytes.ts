/**
 * Takes bytes from the binding as strings. It makes a Buffer with memory of its own for each key and value,
 * which costs several times as much as reading the entry. On request it makes strings, and in the Linux
 * copies those are Latin-1, which loses no byte (binary.ts). This saves three tenths of the processor time of
 * a count beyond the caches. Hot path.
 */

/** A key or a value as the binding makes it. */
export type Part = Uint8Array | string;

/** Replaces the strings among `parts` by views of one array. */
export function withBytes<Other extends Uint8Array | undefined>(parts: (string | Other)[]): (Uint8Array | Other)[] {
  let bytes = 0;
  for (const part of parts) if (typeof part === "string") bytes += part.length;
  const all = Buffer.allocUnsafe(bytes);
  const { buffer, byteOffset } = all;
  let at = 0;
  return parts.map((part) => {
    if (typeof part !== "string") return part;
    const view = new Uint8Array(buffer, byteOffset + at, part.length);
    at += all.write(part, at, "latin1");
    return view;
  });
}

/** Corrects the message of an error, whose UTF-8 the binding has taken for Latin-1. */
export function withUtf8Message(error: Error): Error {
  error.message = Buffer.from(error.message, "latin1").toString();
  return error;
}
