/**
 * RocksDB's properties for the event loop. A question waits for the worker, which may be in the middle of a
 * read. So while it reads, whoever asks at intervals gets the last answer, and the next one is ordered.
 */

import { rethrowAssertion } from "../../base/index.js";
import type { RocksdbBridge } from "./bridge.js";

/** Flow control asks each second. */
const AGE_MAX_MS = 2500;

export class RecentProperties {
  private known = new Map<string, { readonly value: string; readonly atMs: number }>();

  constructor(
    private readonly bridge: Pick<RocksdbBridge, "property" | "propertyLater">,
    private readonly isReading: () => boolean,
  ) {}

  get(name: string): string {
    const { bridge, known } = this;
    const atMs = performance.now();
    const last = known.get(name);
    if (last !== undefined && atMs - last.atMs <= AGE_MAX_MS && this.isReading()) {
      // The bridge reports its own failure.
      bridge.propertyLater(name).then((value) => known.set(name, { value, atMs }), rethrowAssertion);
      return last.value;
    }
    const value = bridge.property(name);
    known.set(name, { value, atMs });
    return value;
  }

  /** Call it after a compaction, whose caller looks for its effects. */
  forget(): void {
    this.known = new Map();
  }
}
