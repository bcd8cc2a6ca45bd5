/** The raw gets that BatchCommands serves together, from the newest state. Hot path. */

import { raiseAssertion } from "../../../base/timers/index.js";
import type { ArenaGet, ArenaGetResult, Engine, Snapshot } from "../../../engine/index.js";
import { attempt, Miss } from "../../../engine/index.js";
import { GROUP_WAIT } from "../region/disk_waits.js";
import type { RawDeps } from "./context.js";
import { nowSeconds } from "./context.js";
import { newestValues, newestVersions } from "./newest_versions.js";

export interface GroupedGetsResult extends ArenaGetResult {
  /** Present if memory lacks some keys. Then only the rows with at least one byte are answers. */
  readonly readLater?: ReadLater;
}

/**
 * Must be called once, in the same turn, with engine keys of the other rows; `isAll`: with all of them.
 * Resolves with the values for the clients, or with undefined if each get must go on alone.
 */
export type ReadLater = (
  keys: readonly Uint8Array[],
  isAll: boolean,
) => Promise<(Uint8Array | undefined)[] | undefined>;

export class GroupedGets {
  constructor(
    private readonly engine: Engine,
    private readonly deps: RawDeps,
  ) {}

  /** See BatchPath.multiGetArena. */
  read(request: ArenaGet): GroupedGetsResult {
    const { versioned } = this.deps.format;
    if (!versioned && this.engine.snapshotForGets === undefined) return this.engine.multiGetArena(request);
    const snapshot = this.snapshot();
    let rows: ArenaGetResult = { done: 0, outUsedEnd: request.out };
    let outcome: unknown;
    try {
      outcome = attempt(snapshot, () => {
        rows = versioned ? newestVersions(snapshot, request) : snapshot.multiGetArena(request);
      });
    } finally {
      if (!(outcome instanceof Miss)) snapshot.close();
    }
    if (!(outcome instanceof Miss)) return rows;
    const miss = outcome;
    const readLater: ReadLater = (keys, isAll) => {
      if (isAll && rows.done === request.count) return this.later(snapshot, keys, miss);
      // It would fetch values that nobody waits for.
      snapshot.close();
      return this.later(this.snapshot(), keys, undefined);
    };
    return { readLater, ...rows };
  }

  private snapshot(): Snapshot {
    const { deps, engine } = this;
    return (deps.format.versioned ? undefined : engine.snapshotForGets?.()) ?? engine.snapshot();
  }

  private async later(
    snapshot: Snapshot,
    engineKeys: readonly Uint8Array[],
    known: Miss | undefined,
  ): ReturnType<ReadLater> {
    const { clock, format, kv } = this.deps;
    const now = nowSeconds(clock);
    const keys = engineKeys.map((key) => key.subarray(1));
    const read = () => (format.versioned ? newestValues(snapshot, keys) : snapshot.multiGet("default", keys));
    let runs = 0;
    const run = () => (runs++ === 0 && known !== undefined ? known : attempt(snapshot, read, 1));
    try {
      const stored = await kv.waits.repeat(snapshot, kv.waits.deadlineOf(GROUP_WAIT), run);
      return Array.isArray(stored) ? stored.map((value) => value && format.liveValue(value, now)) : undefined;
    } catch (error) {
      raiseAssertion(error);
      // Damaged data: the get that met it meets it again alone, and reports it to client and log.
      return undefined;
    }
  }
}
