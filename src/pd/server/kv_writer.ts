/**
 * Saves state that readers must not see before it is on disk: a store might act on a safe point
 * that PD then forgets in a crash, and delete data that PD promises to keep. State changes in
 * memory at once and `save` writes it; code that answers from memory awaits `settled` first.
 */

import { reportedElsewhere } from "../../base/index.js";
import type { Kv, KvChange } from "../storage/index.js";

export class KvWriter {
  private last: Promise<void> = Promise.resolve();

  constructor(
    private readonly kv: Kv,
    /** Called with the error of a failed write; PD must stop. */
    private readonly onFatal: (error: Error) => void,
  ) {}

  /** Writes all changes or none; resolves when they, and all before them, are on disk. */
  save(changes: readonly KvChange[]): Promise<void> {
    if (changes.length === 0) return this.last;
    const before = this.last;
    const written = this.kv.save(changes);
    const both = Promise.all([before, written]).then(
      () => undefined,
      (error: Error) => {
        this.onFatal(error);
        throw error;
      },
    );
    // Callers that await it see the failure; without any it must not count as an unhandled
    // rejection.
    both.catch(reportedElsewhere);
    this.last = both;
    return both;
  }

  /** Resolves when everything given to `save` so far is on disk; rejects when that failed. */
  settled(): Promise<void> {
    return this.last;
  }
}
