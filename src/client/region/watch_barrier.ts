/**
 * Lets operations wait for watches that are beginning, so that a write which follows the call of
 * watch() gets a later timestamp than the watch. The open watches of a client bound it.
 */
import { latin1, SpanIndex, type TextSpan, textSpanOf } from "../../base/index.js";
import type { WireRange } from "../key_mode.js";

/** All watches of one range share a bar, so an operation costs the same however many they are. */
interface Bar {
  readonly span: TextSpan;
  /** Resolves when all that have shut the gate on this range so far have ended. */
  lifted: Promise<unknown> | undefined;
}

export class WatchBarrier {
  /** Holds back every operation, and is not in the index. */
  readonly #whole: Bar = { span: { start: "", end: "" }, lifted: undefined };
  /** By range. */
  readonly #bars = new Map<string, Bar>();
  readonly #index = new SpanIndex<Bar>();

  /** Holds back operations on a range, or all of them, until `until` has resolved or failed. */
  shut(until: Promise<unknown>, range?: WireRange): void {
    const bar = range === undefined ? this.#whole : this.#barOf(textSpanOf(range));
    // Assertions: whoever has shut the gate awaits `until`.
    const lifted = Promise.allSettled([bar.lifted, until]).then(() => {
      if (bar.lifted !== lifted) return;
      bar.lifted = undefined;
      if (bar === this.#whole) return;
      this.#bars.delete(nameOf(bar.span));
      this.#index.delete(bar);
    });
    bar.lifted = lifted;
  }

  /** Returns what an operation on `keys` must wait for; undefined if nothing. It never rejects. */
  opening(keys: readonly Uint8Array[] = []): Promise<unknown> | undefined {
    const { lifted } = this.#whole;
    if (this.#bars.size === 0) return lifted;
    const bars = new Set(keys.flatMap((key) => this.#index.holding(latin1(key))));
    return bars.size === 0 ? lifted : Promise.all([lifted, ...Array.from(bars, (bar) => bar.lifted)]);
  }

  #barOf(span: TextSpan): Bar {
    const name = nameOf(span);
    let bar = this.#bars.get(name);
    if (bar === undefined) {
      bar = { span, lifted: undefined };
      this.#bars.set(name, bar);
      this.#index.add(bar);
    }
    return bar;
  }
}

function nameOf({ end, start }: TextSpan): string {
  return `${start.length}:${start}${end}`;
}
