/** The two ways in which a storage fails. */
import { TikvError } from "../../base/index.js";

/** The request names a place that must not be touched. */
export function notAllowed(message: string): TikvError {
  return new TikvError("RUTILE:ExternalStorage:NotAllowed", message);
}

export function storageFailure(message: string, cause?: unknown): TikvError {
  return new TikvError("RUTILE:ExternalStorage:Failed", message, { cause });
}

/** Returns the parts of a name between its slashes. Throws if the name could lead out of its folder. */
export function partsOfName(name: string): readonly string[] {
  const parts = name.split("/");
  if (parts.every((part) => !["", ".", ".."].includes(part) && !/[\0\\]/.test(part))) return parts;
  throw notAllowed(`${JSON.stringify(name)} is not a valid file name inside a backup`);
}
