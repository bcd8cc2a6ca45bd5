/**
 * Makes operations wait for watches that are starting, so that a write that is called after watch() gets a later
 * timestamp than the watch. Its size is bounded by the client's open watches.
 */
import { latin1, SpanIndex, type TextSpan, textSpanOf } from "../../base/index.js";
import type { WireRange } from "../key_mode.js";

/** All watches of one range share one entry, so their number does not affect the cost of an operation. */
interface Block {
  readonly span: TextSpan;
  /** Resolves when all current blocks on this range have ended. */
  lifted: Promise<unknown> | undefined;
}

export class WatchBarrier {
  /** The entry that blocks every operation. It is not in the index. */
  readonly #whole: Block = { span: { start: "", end: "" }, lifted: undefined };
  /** By range. */
  readonly #blocks = new Map<string, Block>();
  readonly #index = new SpanIndex<Block>();

  /** Blocks the operations on a range, or all operations, until `until` has settled. */
  shut(until: Promise<unknown>, range?: WireRange): void {
    const block = range === undefined ? this.#whole : this.#blockOf(textSpanOf(range));
    // Assertions: the caller awaits `until` itself.
    const lifted = Promise.allSettled([block.lifted, until]).then(() => {
      if (block.lifted !== lifted) return;
      block.lifted = undefined;
      if (block === this.#whole) return;
      this.#blocks.delete(nameOf(block.span));
      this.#index.delete(block);
    });
    block.lifted = lifted;
  }

  /** Returns what an operation on `keys` must wait for; undefined if nothing. It never rejects. */
  opening(keys: readonly Uint8Array[] = []): Promise<unknown> | undefined {
    const { lifted } = this.#whole;
    if (this.#blocks.size === 0) return lifted;
    const blocks = new Set(keys.flatMap((key) => this.#index.holding(latin1(key))));
    return blocks.size === 0 ? lifted : Promise.all([lifted, ...Array.from(blocks, (block) => block.lifted)]);
  }

  #blockOf(span: TextSpan): Block {
    const name = nameOf(span);
    let block = this.#blocks.get(name);
    if (block === undefined) {
      block = { span, lifted: undefined };
      this.#blocks.set(name, block);
      this.#index.add(block);
    }
    return block;
  }
}

function nameOf({ end, start }: TextSpan): string {
  return `${start.length}:${start}${end}`;
}
