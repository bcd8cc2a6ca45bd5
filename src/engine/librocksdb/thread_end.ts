/**
 * Closes a database when its worker thread is terminated, or the process exits under that thread. No
 * JavaScript runs then, so Node calls the C functions itself, as it does for an addon: after the threads
 * that this one has started are gone, and after its native calls have returned.
 */

import { isMainThread } from "node:worker_threads";
import { rethrowAssertion } from "../../base/index.js";
import { IS_NODE } from "../../base/os/index.js";
import { LIBC_NAME, loadLibrary } from "../koffi.js";
import { atThreadExit, HAS_THREAD_EXIT } from "../thread_exit.js";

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
export type AtThreadEnd = (name: "close" | "rocksdb_close" | "rocksdb_iter_destroy", argument: number) => () => void;

const NEVER: AtThreadEnd = () => () => {};

/** A process loads only one RocksDB. */
let hooks: AtThreadEnd | undefined;

/** `library` stays loaded from here on. Without effect on the main thread. */
export function threadEndOf(library: string): AtThreadEnd {
  return HAS_THREAD_EXIT ? (name, argument) => atThreadExit(library, name, argument) : nodeHooksOf(library);
}

/** As `threadEndOf`, but without effect outside Node, where each call would take one of few keys. Hot path. */
export function nodeHooksOf(library: string): AtThreadEnd {
  hooks ??= findHooks(library);
  return hooks;
}

function findHooks(library: string): AtThreadEnd {
  if (isMainThread || !IS_NODE) return NEVER;
  try {
    const [libc, node] = [loadLibrary(LIBC_NAME), loadLibrary(null)];
    const handle = libc.func("dlopen", WORD, ["const char *", "int"])(library, RTLD_NOW);
    const addressOf = libc.func("dlsym", WORD, [WORD, "const char *"]);
    const isolate = node.func(CURRENT_ISOLATE, WORD, [])();
    const add = node.func(ADD_HOOK, "void", [WORD, WORD, WORD]);
    const remove = node.func(REMOVE_HOOK, "void", [WORD, WORD, WORD]);
    if (handle === 0) return NEVER;
    const addresses: Partial<Record<string, number>> = {};
    return (name, argument) => {
      addresses[name] ??= addressOf(handle, name);
      const address = addresses[name];
      add(isolate, address, argument);
      return () => remove(isolate, address, argument);
    };
  } catch (error) {
    rethrowAssertion(error);
    // This build of Node hides its symbols. The directory stays locked until the process ends.
    return NEVER;
  }
}
