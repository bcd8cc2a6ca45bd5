/**
 * Counts the work of the product in this thread and in the threads that it starts, by V8's precise coverage. V8 counts
 * the blocks only of code that it compiles afterwards, so import the product once `BlockCounts.start()` has returned.
 * The work inside of V8's own functions, such as `splice`, is not counted.
 */
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import { setFlagsFromString } from "node:v8";

/** By function of `src`: how often its most frequent block has run. */
export type Counts = ReadonlyMap<string, number>;

type Post = (method: string, params?: object) => Promise<unknown>;

const SOURCE = /\/build\/js\/(src\/.*)$/;

async function beginCounting(post: Post): Promise<void> {
  await post("Profiler.enable");
  await post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
}

export class BlockCounts {
  private readonly session = new Session();
  /** By the id of the thread's session. */
  private readonly threads = new Map<string, Post>();
  private readonly awaited = new Map<number, { thread: string; resolve(result: unknown): void }>();
  private lastId = 0;

  static async start(): Promise<BlockCounts> {
    // The bundle's code cache has no counters of blocks.
    process.env.RUTILE_TEST_UNBUNDLED = "1";
    // V8 leaves a function out of its report if only optimized code has run it.
    setFlagsFromString("--max-optimized-bytecode-size=0 --no-maglev");
    const counts = new BlockCounts();
    await counts.connect();
    return counts;
  }

  /** Returns the counts since the last call. */
  async take(): Promise<Counts> {
    const counts = new Map<string, number>();
    for (const post of [...this.threads.values()]) {
      const taken = (await post("Profiler.takePreciseCoverage")) as { result: Profiler.ScriptCoverage[] } | undefined;
      for (const { functions, url } of taken?.result ?? []) {
        const file = SOURCE.exec(url)?.[1];
        for (const { functionName, ranges } of file === undefined ? [] : functions) {
          const name = `${file}@${ranges[0]?.startOffset} ${functionName}`;
          counts.set(name, (counts.get(name) ?? 0) + Math.max(...ranges.map(({ count }) => count)));
        }
      }
    }
    return counts;
  }

  stop(): void {
    this.session.disconnect();
  }

  private async connect(): Promise<void> {
    const { awaited, session, threads } = this;
    const own: Post = (method, params) => session.post(method, params);
    session.connect();
    session.on("NodeWorker.attachedToWorker", ({ params }) => void this.attach(params.sessionId));
    session.on("NodeWorker.receivedMessageFromWorker", ({ params }) => {
      const { id, result } = JSON.parse(params.message);
      awaited.get(id)?.resolve(result);
      awaited.delete(id);
    });
    session.on("NodeWorker.detachedFromWorker", ({ params }) => {
      threads.delete(params.sessionId);
      for (const { resolve, thread } of awaited.values()) if (thread === params.sessionId) resolve(undefined);
    });
    await beginCounting(own);
    threads.set("", own);
    await own("NodeWorker.enable", { waitForDebuggerOnStart: true });
  }

  private async attach(sessionId: string): Promise<void> {
    const post: Post = (method, params) =>
      new Promise((resolve) => {
        if (!this.threads.has(sessionId)) return resolve(undefined);
        const id = ++this.lastId;
        this.awaited.set(id, { thread: sessionId, resolve });
        const message = JSON.stringify({ id, method, params });
        void this.session.post("NodeWorker.sendMessageToWorker", { sessionId, message });
      });
    this.threads.set(sessionId, post);
    await beginCounting(post);
    await post("Runtime.runIfWaitingForDebugger");
  }
}
