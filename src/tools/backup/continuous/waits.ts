/** How the writer waits: for its next poll, for the end of a pause, and for a target or cluster that is unavailable. */
import { errorMessage, TikvError } from "../../../base/index.js";
import { Outdated } from "./attach.js";
import type { WriterOrder } from "./plan.js";
import { SourceAway, type WriterDeps } from "./source.js";

const RETRY_MS = 1000;

const isStorageFailure = (error: unknown): boolean =>
  error instanceof TikvError && error.code === "RUTILE:ExternalStorage:Failed";

export class Waits {
  private order_: WriterOrder = "run";
  private wake_ = (): void => {};

  constructor(private readonly deps: WriterDeps) {}

  get order(): WriterOrder {
    return this.order_;
  }

  obey(order: WriterOrder): void {
    this.order_ = order;
    this.wake();
  }

  wake(): void {
    this.wake_();
  }

  /** Resolves after `ms`, or at `wake`. */
  nap(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.deps.timers.after(ms, resolve);
      this.wake_ = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Resolves after `ms`. Only the order "stop" interrupts it. */
  async sleep(ms: number): Promise<void> {
    const { monotonicMs } = this.deps;
    for (const endMs = monotonicMs() + ms; monotonicMs() < endMs; await this.unpaused())
      await this.nap(endMs - monotonicMs());
  }

  /** Repeats `work` for as long as the target or the cluster fails. A new writer would scan the stores again. */
  async persistently<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      await this.unpaused();
      try {
        return await work();
      } catch (error) {
        const isFault = isStorageFailure(error);
        if (!isFault && !(error instanceof SourceAway)) throw error;
        this.deps.tell({ kind: "waits", reason: errorMessage(error), isFault });
        await this.nap(Math.min(RETRY_MS, this.deps.plan.intervalMs));
      }
    }
  }

  /** Throws Outdated after "stop". */
  async unpaused(): Promise<void> {
    while (this.order === "pause") await this.nap(RETRY_MS);
    if (this.order === "stop") throw new Outdated();
  }
}
