/** Waits until this process can either connect to the owner of a directory or become its owner. */
import { err, errorMessage, FOR_READING, ok, type Result, TikvError } from "../../base/index.js";
import { sleep, startAwakeTimer } from "../../base/timers/index.js";
import type { KnownStore } from "./known_store.js";

const PAUSE_MIN_MS = 10;
const PAUSE_MAX_MS = 250;

/** Marks the error of an open that may have waited long for a restore: the owner that it found is a new one. */
export const SINCE_THE_WAIT = ", which has come first";

export interface OpenMethods<T> {
  /** Asks the owner; fails with the reason of IpcClient.enter(). */
  visit(): Promise<Result<T, string>>;
  /** Opens the directory; throws RUTILE:Engine:Locked if another has it. */
  own(): Promise<T>;
  /** Set once the store has been opened: the client must then neither create a new one nor switch to another. */
  readonly known: KnownStore | undefined;
}

export interface Waiting {
  readonly patienceMs: number;
  readonly signal: AbortSignal | undefined;
  /** The advice in the error after a timeout. */
  readonly advice: string;
}

export function isLocked(error: unknown): boolean {
  return error instanceof TikvError && error.code === "RUTILE:Engine:Locked";
}

/** Returns the holder that the error of a locked directory names. */
export function holderIn(locked: unknown): string {
  return (
    / is open in (process \d+|this (or another )?process)/.exec(errorMessage(locked))?.[1] ??
    "another process or thread"
  );
}

/**
 * Alternates between both methods. Only the lock of the directory decides who owns it, so an owner that is slow
 * or stopped is waited for, and never replaced. Throws Locked with the reason, Aborted, or what a method throws.
 */
export async function visitOrOwn<T>(
  dir: string,
  methods: OpenMethods<T>,
  { advice, patienceMs, signal }: Waiting,
): Promise<T> {
  let isLate = false;
  const startPatience = (): { stop(): void } => {
    isLate = false;
    return startAwakeTimer(() => {
      isLate = true;
    }, patienceMs);
  };
  let timer = startPatience();
  try {
    for (let pauseMs = PAUSE_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS)) {
      methods.known?.check();
      const visit = await methods.visit();
      if (visit.ok) return visit.value;
      if (signal?.aborted) throw new TikvError("RUTILE:Client:Aborted", "aborted", { cause: signal.reason });
      methods.known?.check();
      const owned = await unlessLocked(methods.own);
      if (owned.ok) return owned.value;
      if (errorMessage(owned.error).includes(SINCE_THE_WAIT)) {
        timer.stop();
        timer = startPatience();
      }
      if (isLate) {
        // A reader announces nothing, and the error of the lock says how to make it leave.
        if (errorMessage(owned.error).includes(FOR_READING)) throw owned.error;
        const text = `${dir} is open in ${holderIn(owned.error)}, which ${visit.error}; ${advice}`;
        throw new TikvError("RUTILE:Engine:Locked", text);
      }
      // Jitter: two processes that try the lock simultaneously may both be refused.
      await sleep(pauseMs * (0.5 + Math.random()));
    }
  } finally {
    timer.stop();
  }
}

/** Returns Locked as a failure, and throws all other errors. */
export async function unlessLocked<T>(own: () => Promise<T>): Promise<Result<T, unknown>> {
  try {
    return ok(await own());
  } catch (error) {
    if (isLocked(error)) return err(error);
    throw error;
  }
}
