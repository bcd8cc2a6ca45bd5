/** A worker's watch, which restarts after each transient failure. */
import { type KeyRange, rethrowAssertion } from "../../../base/index.js";
import { BYTES } from "../../coding.js";
import type { TxnClientContext } from "../../txn/context.js";
import { WatchTooOldError } from "../../watch/errors.js";
import { pauseAfter, tolerate } from "../../watch/transient_errors.js";
import { beginWatch, type Change } from "../../watch/watch.js";
import type { Watches } from "../../watch/watches.js";

export interface Listener {
  readonly range: KeyRange;
  readonly initial: boolean;
  /** Changes since the last call may have been missed. */
  onBegin(): void;
  onChange(change: Change): void;
}

/** Resolves when `signal` aborts. */
export async function listen(
  { initial, onBegin, onChange, range: { end, start } }: Listener,
  watches: Watches,
  context: TxnClientContext,
  signal: AbortSignal,
): Promise<void> {
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      const changes = beginWatch(watches, BYTES, [{ start, end, initial, signal }], { keepsNoCheckpoint: true });
      await changes.ready;
      onBegin();
      for await (const change of changes) onChange(change as Change);
    } catch (error) {
      rethrowAssertion(error);
      if (signal.aborted) return;
      context.closing.throwIfAborted();
      if (!(error instanceof WatchTooOldError)) tolerate(error, context);
      await pauseAfter(failures, context, signal);
    }
  }
}
