/**
 * Worker threads that use a store's database. They start when they are needed, and end when they have been
 * idle for a while. Each has one task at a time. The users of a pool bound how many they take.
 */

import { assert, errorMessage, rethrowAssertion } from "../base/index.js";
import type { Thread } from "../base/os/index.js";
import { beginHelp } from "./thread_exit.js";

/** The first message of every thread: it has loaded its program and its libraries. */
export const LOADED = null;

const IDLE_MS = 30_000;
/** Jobs with files come back to back or seldom, and an idle thread never collects their buffers. */
const BACKGROUND_IDLE_MS = 3000;
/** A thread that could not start may have met a passing shortage, so another is tried after this time. */
const BROKEN_MS = 2000;

/** Whoever has taken a thread. */
export interface ThreadUser<Message> {
  /** Work in the background lowers the priority of its thread for good, so no read gets that afterwards. */
  readonly isBackground: boolean;
  /** Whether the task keeps the process alive. */
  readonly holdsProcess?: boolean;
  onMessage(message: Message): void;
  /** The thread has died. */
  onEnd(cause: string): void;
}

export interface TakenThread {
  post(message: unknown, transfer?: readonly ArrayBuffer[]): void;
  /** Tells a task that reads no messages to end. */
  interrupt(): void;
  /** Gives the thread back, after it has ended its task or has died. */
  release(): void;
}

interface PooledThread {
  /** Undefined if the system has refused it. */
  readonly worker: Thread | undefined;
  readonly stop: Int32Array;
  isLoaded: boolean;
  isBackground: boolean;
  user: ThreadUser<unknown> | undefined;
  idleTimer: NodeJS.Timeout | undefined;
}

export interface PoolOptions {
  /** Whether the last free thread stays however long it is idle. */
  readonly keepsOne?: boolean;
  /** Called when a thread has loaded its program. */
  onReady?(): void;
}

export class ThreadPool {
  private readonly threads = new Set<PooledThread>();
  private brokenUntilMs = 0;
  private sharers = 0;

  /** `stop[0]` becomes 1 when the thread must end its task. */
  constructor(
    private readonly startWorker: (stop: Int32Array) => Thread,
    private readonly options: PoolOptions = {},
  ) {}

  /** How many threads have loaded their program. */
  get loaded(): number {
    let count = 0;
    for (const { isLoaded } of this.threads) if (isLoaded) count++;
    return count;
  }

  /** Whether a thread is free for a read, and has loaded its program. */
  get hasReady(): boolean {
    for (const { isBackground, isLoaded, user } of this.threads)
      if (isLoaded && !isBackground && user === undefined) return true;
    return false;
  }

  /** Whether a thread has just died before it had loaded its program. */
  get isBroken(): boolean {
    return performance.now() < this.brokenUntilMs;
  }

  /** Makes sure that a thread is free for a read, and returns whether it has loaded. */
  prepare(): boolean {
    return this.free(false).isLoaded;
  }

  /** Returns a free thread, or a new one. If that cannot start, its user hears of its end. */
  take<Message>(user: ThreadUser<Message>): TakenThread {
    const thread = this.free(user.isBackground);
    clearTimeout(thread.idleTimer);
    thread.user = user;
    thread.isBackground = user.isBackground;
    Atomics.store(thread.stop, 0, 0);
    if (user.holdsProcess) thread.worker?.ref();
    const endHelp = beginHelp();
    return {
      post: (message, transfer) => thread.worker?.postMessage(message, transfer),
      interrupt: () => void Atomics.store(thread.stop, 0, 1),
      release: () => {
        endHelp();
        this.release(thread);
      },
    };
  }

  /** For a pool that several databases share. Returns a function to call once, which closes the pool for the last. */
  share(): () => Promise<void> {
    this.sharers++;
    return async () => {
      if (--this.sharers === 0) await this.close();
    };
  }

  /** Resolves when the threads that are loading have loaded. From then on they can be terminated with their starter. */
  async settle(): Promise<void> {
    await Promise.all([...this.threads].map(untilLoaded));
  }

  /** Ends the threads, all of which must have been released. */
  async close(): Promise<void> {
    await Promise.all([...this.threads].map((thread) => this.end(thread)));
  }

  private free(isBackground: boolean): PooledThread {
    const free = [...this.threads].filter(({ user }) => user === undefined);
    const alike = free.filter((thread) => thread.isBackground === isBackground);
    const fitting = isBackground ? [...alike, ...free] : alike;
    return fitting.find(({ isLoaded }) => isLoaded) ?? fitting[0] ?? this.start();
  }

  private start(): PooledThread {
    const stop = new Int32Array(new SharedArrayBuffer(4));
    let cause = "it has ended";
    let worker: Thread | undefined;
    try {
      worker = this.startWorker(stop);
    } catch (error) {
      // The system has no room for a thread, or an upgrade has removed the package's files.
      rethrowAssertion(error);
      cause = errorMessage(error);
    }
    const thread: PooledThread = {
      worker,
      stop,
      isLoaded: false,
      isBackground: false,
      user: undefined,
      idleTimer: undefined,
    };
    if (worker === undefined) {
      this.brokenUntilMs = performance.now() + BROKEN_MS;
      queueMicrotask(() => thread.user?.onEnd(cause));
      return thread;
    }
    worker.on("message", (message: unknown) => {
      thread.isLoaded = true;
      this.brokenUntilMs = 0;
      if (message === LOADED) this.options.onReady?.();
      else thread.user?.onMessage(message);
    });
    worker.on("error", (error) => {
      cause = errorMessage(error);
      if (!thread.isLoaded) this.brokenUntilMs = performance.now() + BROKEN_MS;
      this.forget(thread);
    });
    worker.on("exit", () => {
      this.forget(thread);
      thread.user?.onEnd(cause);
    });
    this.threads.add(thread);
    this.release(thread);
    return thread;
  }

  private release(thread: PooledThread): void {
    thread.user = undefined;
    if (!this.threads.has(thread)) return;
    thread.worker?.unref();
    const end = (): void => {
      if (!this.isKept(thread)) void this.end(thread);
    };
    thread.idleTimer = thread.isBackground ? setTimeout(end, BACKGROUND_IDLE_MS) : setTimeout(end, IDLE_MS);
    thread.idleTimer.unref();
  }

  private isKept(thread: PooledThread): boolean {
    if (!this.options.keepsOne) return false;
    return ![...this.threads].some((other) => other !== thread && other.isLoaded && other.user === undefined);
  }

  private forget(thread: PooledThread): void {
    clearTimeout(thread.idleTimer);
    this.threads.delete(thread);
  }

  private async end(thread: PooledThread): Promise<void> {
    assert(thread.user === undefined, "a thread ends only while it reads no lent data");
    this.forget(thread);
    await untilLoaded(thread);
    await thread.worker?.terminate();
  }
}

/** koffi aborts the process if a thread is terminated while it loads a library. */
async function untilLoaded(thread: PooledThread): Promise<void> {
  const { worker } = thread;
  if (worker === undefined || thread.isLoaded) return;
  worker.ref();
  await new Promise((resolve) => worker.once("message", resolve).once("exit", resolve));
  if (thread.user === undefined) worker.unref();
}
