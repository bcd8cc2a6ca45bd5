/**
 * Closes a database when its worker thread is terminated, or the process exits under that thread. No
 * JavaScript runs then, so Node calls the C functions itself, as it does for an addon: after the threads
 * that this one has started are gone, and after its native calls have returned.
 */

import { isMainThread } from "node:worker_threads";
import { rethrowAssertion } from "../../base/index.js";
import { IS_NODE } from "../../base/os/index.js";
import { LIBC_NAME, loadLibrary } from "../koffi.js";
import { atThreadExit, beginHelp, HAS_THREAD_EXIT } from "../thread_exit.js";
import type { Librocksdb } from "./api.js";

const RTLD_NOW = 2;
/** v8::Isolate::GetCurrent, node::AddEnvironmentCleanupHook and node::RemoveEnvironmentCleanupHook. */
const CURRENT_ISOLATE = "_ZN2v87Isolate10GetCurrentEv";
const ADD_HOOK = "_ZN4node25AddEnvironmentCleanupHookEPN2v87IsolateEPFvPvES3_";
const REMOVE_HOOK = "_ZN4node28RemoveEnvironmentCleanupHookEPN2v87IsolateEPFvPvES3_";
const WORD = "uintptr_t";

/**
 * Arranges that `name(argument)` is called at the end of this thread, before the calls that were arranged
 * earlier. Returns a function that cancels the call.
 */
export type AtThreadEnd = (name: "close" | "rocksdb_close", argument: number) => () => void;

type HookCall = (isolate: number, address: number, argument: number) => void;

/** Node's cleanup hooks of this thread. `add` and `remove` are the C functions themselves. */
interface Hooks {
  readonly isolate: number;
  readonly add: HookCall;
  readonly remove: HookCall;
  addressOf(name: string): number;
}

const NO_HOOKS: Hooks = { isolate: 0, add() {}, remove() {}, addressOf: () => 0 };

/** A process loads only one RocksDB. */
let hooks: Hooks | undefined;

/** `library` stays loaded from here on. Without effect on the main thread. */
export function threadEndOf(library: string): AtThreadEnd {
  if (HAS_THREAD_EXIT) return (name, argument) => atThreadExit(library, name, argument);
  const { isolate, add, remove, addressOf } = hooksOf(library);
  return (name, argument) => {
    const address = addressOf(name);
    add(isolate, address, argument);
    return () => remove(isolate, address, argument);
  };
}

/**
 * Returns a native iterator, and the function that destroys it. The end of this thread destroys it too, before it
 * closes the database: builds with assertions, such as Debian's, abort the process if an iterator is left.
 * Outside Node, the end of this thread leaves its databases open instead. Hot path.
 */
export function newIterator(api: Librocksdb, db: number, readOptions: number): readonly [number, () => void] {
  const { isolate, add, remove, addressOf } = hooksOf(api.file);
  const address = addressOf("rocksdb_iter_destroy");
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

function hooksOf(library: string): Hooks {
  hooks ??= findHooks(library);
  return hooks;
}

function findHooks(library: string): Hooks {
  if (isMainThread || !IS_NODE) return NO_HOOKS;
  try {
    const [libc, node] = [loadLibrary(LIBC_NAME), loadLibrary(null)];
    const handle = libc.func("dlopen", WORD, ["const char *", "int"])(library, RTLD_NOW);
    if (handle === 0) return NO_HOOKS;
    const dlsym = libc.func("dlsym", WORD, [WORD, "const char *"]);
    const addresses: Partial<Record<string, number>> = {};
    return {
      isolate: node.func(CURRENT_ISOLATE, WORD, [])(),
      add: node.func(ADD_HOOK, "void", [WORD, WORD, WORD]),
      remove: node.func(REMOVE_HOOK, "void", [WORD, WORD, WORD]),
      addressOf(name) {
        const address = addresses[name] ?? dlsym(handle, name);
        addresses[name] = address;
        return address;
      },
    };
  } catch (error) {
    rethrowAssertion(error);
    // This build of Node hides its symbols. The directory stays locked until the process ends.
    return NO_HOOKS;
  }
}
