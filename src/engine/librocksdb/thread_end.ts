/**
 * Closes a database when its worker thread is terminated, or the process exits under that thread. No
 * JavaScript runs then, so Node calls the C functions itself, as it does for an addon: after the threads
 * that this one has started are gone, and after its native calls have returned.
 */

import { atThreadExit, beginHelp, HAS_THREAD_EXIT } from "../thread_exit.js";
import type { Librocksdb } from "./api.js";

/**
 * Arranges that `name(argument)` is called at the end of this thread, before the calls that were arranged
 * earlier. Returns a function that cancels the call. Without effect on the main thread.
 */
export function atThreadEnd(api: Librocksdb, name: "close" | "rocksdb_close", argument: number): () => void {
  if (HAS_THREAD_EXIT) return atThreadExit(api.file, name, argument);
  const { isolate, add, remove, addresses } = api.hooks;
  add(isolate, addresses[name], argument);
  return () => remove(isolate, addresses[name], argument);
}

/**
 * Returns a native iterator, and the function that destroys it. The end of this thread destroys it too, before it
 * closes the database: builds with assertions, such as Debian's, abort the process if an iterator is left.
 * Outside Node, the end of this thread leaves its databases open instead. Hot path.
 */
export function newIterator(api: Librocksdb, db: number, readOptions: number): readonly [number, () => void] {
  const { isolate, add, remove, addresses } = api.hooks;
  const address = addresses.rocksdb_iter_destroy;
  const endHelp = beginHelp();
  // The iterator must never exist without its hook. V8 terminates a thread only where JavaScript enters or leaves
  // a function or repeats a loop, so none of those may come between the two C calls, here and in `destroy`.
  const iterator = api.rocksdb_create_iterator(db, readOptions);
  add(isolate, address, iterator);
  const destroy = (): void => {
    remove(isolate, address, iterator);
    api.rocksdb_iter_destroy(iterator);
    endHelp();
  };
  return [iterator, destroy];
}
