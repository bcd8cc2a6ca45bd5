/** Finds Node's cleanup hooks of this thread, and the C functions that thread_end.ts gives them. */

import { isMainThread } from "node:worker_threads";
import { rethrowAssertion } from "../../base/index.js";
import { IS_NODE, throughExitGate } from "../../base/os/index.js";
import { LIBC_NAME, loadLibrary } from "../koffi.js";

const RTLD_NOW = 2;
/** v8::Isolate::GetCurrent, node::AddEnvironmentCleanupHook and node::RemoveEnvironmentCleanupHook. */
const CURRENT_ISOLATE = "_ZN2v87Isolate10GetCurrentEv";
const ADD_HOOK = "_ZN4node25AddEnvironmentCleanupHookEPN2v87IsolateEPFvPvES3_";
const REMOVE_HOOK = "_ZN4node28RemoveEnvironmentCleanupHookEPN2v87IsolateEPFvPvES3_";
const WORD = "uintptr_t";

type HookCall = (isolate: number, address: number, argument: number) => void;

/** `add` and `remove` are the C functions themselves. */
export interface CleanupHooks {
  readonly isolate: number;
  readonly add: HookCall;
  readonly remove: HookCall;
  readonly addresses: Readonly<Record<"close" | "rocksdb_close" | "rocksdb_iter_destroy", number>>;
}

const NO_HOOKS: CleanupHooks = {
  isolate: 0,
  add() {},
  remove() {},
  addresses: { close: 0, rocksdb_close: 0, rocksdb_iter_destroy: 0 },
};

/**
 * `library` stays loaded from here on. The hooks have no effect on the main thread or outside Node.
 * Throws if the exit of the process has begun.
 */
export function findCleanupHooks(library: string): CleanupHooks {
  if (isMainThread || !IS_NODE) return NO_HOOKS;
  try {
    const [libc, node] = [loadLibrary(LIBC_NAME), loadLibrary(null)];
    const handle = libc.func("dlopen", WORD, ["const char *", "int"])(library, RTLD_NOW);
    if (handle === 0) return NO_HOOKS;
    const dlsym = libc.func("dlsym", WORD, [WORD, "const char *"]);
    return {
      isolate: node.func(CURRENT_ISOLATE, WORD, [])(),
      add: node.func(ADD_HOOK, "void", [WORD, WORD, WORD]),
      remove: node.func(REMOVE_HOOK, "void", [WORD, WORD, WORD]),
      addresses: {
        close: dlsym(handle, "close"),
        rocksdb_close: dlsym(handle, "rocksdb_close"),
        rocksdb_iter_destroy: dlsym(handle, "rocksdb_iter_destroy"),
      },
    };
  } catch (error) {
    rethrowAssertion(error);
    // If this build of Node hides its symbols, no thread has hooks, and a directory stays locked until the process
    // ends. If the exit gate has refused, it throws again: the thread that closes the database may have hooks.
    return throughExitGate(() => NO_HOOKS);
  }
}
