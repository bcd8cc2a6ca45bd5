/** Virtual time for code that awaits. After each timer, everything that it has set going runs to its next wait. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Timers } from "../../../src/base/index.js";

interface Waiting {
  readonly atMs: number;
  readonly callback: () => void;
}

export class Time {
  nowMs = 0;
  /** The next one last. */
  private readonly waiting: Waiting[] = [];

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.nowMs + delayMs, callback };
    this.waiting.splice(this.waiting.findLastIndex(({ atMs }) => atMs > timer.atMs) + 1, 0, timer);
    return () => {
      const at = this.waiting.indexOf(timer);
      if (at >= 0) this.waiting.splice(at, 1);
    };
  }

  async pass(ms: number, isOver = (): boolean => false): Promise<void> {
    const endMs = this.nowMs + ms;
    for (await nextTurn(); !isOver(); await nextTurn()) {
      const next = this.waiting.at(-1);
      this.nowMs = Math.min(endMs, next?.atMs ?? endMs);
      if (next === undefined || next.atMs > endMs) return;
      this.waiting.pop();
      next.callback();
    }
  }

  async until(work: Promise<unknown>, limitMs: number): Promise<void> {
    let isOver = false;
    void work.then(() => {
      isOver = true;
    });
    await this.pass(limitMs, () => isOver);
    if (!isOver) throw new Error(`it has not ended within ${limitMs} ms`);
  }
}

/** The timers of a process or thread. After its end none fires, so its code stands still for ever. */
export class Scope implements Timers {
  private isEnded = false;

  constructor(private readonly outer: Timers) {}

  after(delayMs: number, callback: () => void): () => void {
    return this.outer.after(delayMs, () => this.isEnded || callback());
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  end(): void {
    this.isEnded = true;
  }
}
