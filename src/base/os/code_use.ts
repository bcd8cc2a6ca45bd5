/** Lets the code of a thread tell the cache of its compiled code (node/thread/cached_script.ts) how far it has run. */
import type { EventEmitter } from "node:events";

/** On `process`, because the cache is part of another script. */
const EVENT = "rutile:used";

/** Says that this thread has run all that `use` needs. `use` is one of a few fixed words. */
export function noteUse(use: string): void {
  (process as EventEmitter).emit(EVENT, use);
}

/** Calls `listener` for each use, for as long as this thread lives. */
export function onUse(listener: (use: string) => void): void {
  (process as EventEmitter).on(EVENT, listener);
}
