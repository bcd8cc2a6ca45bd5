/**
 * Input and outcome of the exec functions, one file per admin command (exec_*.ts). An exec function
 * checks its command first and appends records only when nothing can fail any more.
 */
import { err, type Result } from "../../../base/index.js";
import type { WriteBatch } from "../../../engine/index.js";
import { type Region, type RegionError, refusal } from "../../../format/region/index.js";
import type { Entry } from "../../raft/index.js";
import type { LoggedAdmin } from "../log/cmd_codec.js";
import type { PendingCreates } from "../shared/pending_create.js";
import type { WriteMemory } from "../shared/write_memory.js";
import type { CommandHeader } from "../types/commands.js";
import type { MergeState } from "../types/local_state.js";
import type { ExecResult } from "../types/messages.js";
import type { ApplyMetrics } from "./metrics.js";

/** What every delegate of a store needs. */
export interface DelegateDeps {
  readonly storeId: number;
  /** Regions whose peer is being made here. */
  readonly creates: PendingCreates;
  readonly writeMemory: WriteMemory;
  /**
   * Whether the region, at this version, would still have to take over a peer that this store has
   * destroyed.
   */
  isBeforeMerge(region: Region): boolean;
  /** Whether the engine holds a region state of each id, a tombstone too. */
  haveRegionStates(regionIds: readonly number[]): boolean[];
}

/** The input of exec functions, which append to `states` only when they succeed. */
export interface ExecInput<C extends LoggedAdmin = LoggedAdmin> {
  readonly region: Region;
  /** The merge that the region has prepared. */
  readonly merge: MergeState | undefined;
  /** Regions that the last split created. */
  readonly siblings: readonly Region[];
  readonly peerId: number;
  readonly truncatedIndex: number;
  readonly entry: Entry;
  readonly header: CommandHeader;
  readonly command: C;
  readonly deps: DelegateDeps;
  readonly metrics: ApplyMetrics;
  readonly states: WriteBatch;
}

/** The effects of a command; absent parts have not changed. */
export interface ExecDone {
  /** For the proposer: regions that were made or changed, in key order. */
  readonly regions: readonly Region[];
  readonly region?: Region;
  /** null: the prepared merge was rolled back. */
  readonly merge?: MergeState | null;
  readonly siblings?: readonly Region[];
  /** Whether this peer is no longer a member. */
  readonly removed?: boolean;
  /** For the peer. */
  readonly result?: ExecResult;
}

export type ExecOutcome = Result<ExecDone, RegionError>;

/** Returns the refusal of a command that does not fit the current region. */
export function refused(message: string): { readonly ok: false; readonly error: RegionError } {
  return err(refusal(message));
}
