/**
 * C calls at the end of a worker thread under Bun, which lacks Node's hooks (librocksdb/thread_end.ts).
 * The C library makes them, as the destructors of the thread's keys.
 *
 * Invariant: no call is arranged while another thread works for this one. These hosts do not wait for that
 * work, so the call could free its memory. A thread that ends then keeps its directory locked.
 */
import { isMainThread } from "node:worker_threads";
import { IS_NODE } from "../base/os/index.js";
import { LIBC_NAME, loadLibrary } from "./koffi.js";

const WORD = "uintptr_t";
const RTLD_NOW = 2;

/** Whether atThreadExit() has an effect. */
export const HAS_THREAD_EXIT = !isMainThread && process.platform === "linux" && !IS_NODE;

interface ExitCall {
  readonly address: number;
  readonly argument: number;
}

let libc: ReturnType<typeof loadLibc> | undefined;
/** The latest comes first. */
let calls: readonly ExitCall[] = [];
const keys: number[] = [];
let helpers = 0;

function loadLibc() {
  const library = loadLibrary(LIBC_NAME);
  return {
    open: library.func("dlopen", WORD, ["const char *", "int"]),
    addressOf: library.func("dlsym", WORD, [WORD, "const char *"]),
    createKey: library.func("pthread_key_create", "int", ["void *", WORD]),
    setKey: library.func("pthread_setspecific", "int", ["unsigned int", WORD]),
    deleteKey: library.func("pthread_key_delete", "int", ["unsigned int"]),
  };
}

/** Destructors run in the order of their keys, and a new key is the next free one. */
function arrange(): void {
  if (libc === undefined) return;
  for (const key of keys.splice(0)) libc.deleteKey(key);
  for (const { address, argument } of helpers === 0 ? calls : []) {
    const key = Buffer.alloc(4);
    if (libc.createKey(key, address) !== 0) return;
    keys.push(key.readUInt32LE());
    libc.setKey(key.readUInt32LE(), argument);
  }
}

/**
 * Arranges that `name(argument)` of `library`, or of the C library, is called before the calls that were arranged
 * earlier. Returns a function that cancels the call. It needs koffi.
 */
export function atThreadExit(library: string | null, name: string, argument: number): () => void {
  if (!HAS_THREAD_EXIT) return () => {};
  libc ??= loadLibc();
  const call = { address: libc.addressOf(libc.open(library, RTLD_NOW), name), argument };
  calls = [call, ...calls];
  arrange();
  return () => {
    calls = calls.filter((other) => other !== call);
    arrange();
  };
}

/** Call it before another thread or an iterator gets to use a database of this one, and the result once afterwards. */
export function beginHelp(): () => void {
  if (helpers++ === 0) arrange();
  return endHelp;
}

function endHelp(): void {
  if (--helpers === 0) arrange();
}

/** As `new Promise(start)`, for such work of another thread. */
export function helped<T>(start: (resolve: (result: T) => void, reject: (error: Error) => void) => void): Promise<T> {
  if (!HAS_THREAD_EXIT) return new Promise(start);
  const end = beginHelp();
  return new Promise(start).finally(end);
}
