/** Opens the client of `rutile/level`, with the conditions and the error codes of classic-level. */
import type { AbstractOpenOptions } from "abstract-level";
import { errorMessage, rethrowAssertion, TikvError } from "../base/index.js";
import type { Client } from "../client/index.js";
import { invalidArgument } from "../client/internal.js";
import { holdsData } from "./existing.js";
import { type AdapterClient, isClient, type Source } from "./source.js";
import { IN_MEMORY, placeOf } from "./target.js";

/** Returns the directory that a source names, if it names one. */
export function directoryOf(source: Source): string | undefined {
  if (isClient(source) || source === IN_MEMORY) return undefined;
  try {
    const place = placeOf(source);
    return "path" in place ? place.path : undefined;
  } catch (error) {
    rethrowAssertion(error);
    // Opening it says what is wrong with it.
    return undefined;
  }
}

/** Throws InvalidArgument if the options forbid what is at `directory`. It changes nothing there. */
export function checkExistence(directory: string, options: AbstractOpenOptions): void {
  const { createIfMissing, errorIfExists } = options;
  if (createIfMissing && !errorIfExists) return;
  const exists = holdsData(directory);
  if (exists && errorIfExists) {
    throw invalidArgument(`errorIfExists: a database exists at ${directory}; choose another path, or omit the option`);
  }
  if (!exists && !createIfMissing) {
    throw invalidArgument(
      `createIfMissing: the database at ${directory} does not exist; check the path, or omit the option`,
    );
  }
}

const LEVEL_CODES: ReadonlyMap<string, string> = new Map([
  ["RUTILE:Engine:Locked", "LEVEL_LOCKED"],
  ["RUTILE:Engine:Corruption", "LEVEL_CORRUPTION"],
  ["RUTILE:Engine:Io", "LEVEL_IO_ERROR"],
]);

/** Where Level has a code for a failure, throws that, with Rutile's error as the cause. */
export async function openForLevel(source: AdapterClient): Promise<Client> {
  try {
    return await source.get();
  } catch (cause) {
    const code = cause instanceof TikvError ? LEVEL_CODES.get(cause.code) : undefined;
    if (code === undefined) throw cause;
    throw Object.assign(new Error(errorMessage(cause), { cause }), { code });
  }
}
