/**
 * The state machine of one region on this store: turns committed entries into records of a write
 * batch, answers to proposals and results for the peer. Every replica applies the same entries and
 * must reach the same state, so decisions depend only on region, entry and apply state.
 * Not here: the admin commands (exec_*.ts), rounds and messages (apply/fsm.ts). Hot path.
 * Source: tikv raftstore/store/fsm/apply.rs ApplyDelegate.
 */
import { assert, err, ok } from "../../../base/index.js";
import { addDataChanges, BatchRecords, noDataChanges, type WriteBatch } from "../../../engine/index.js";
import { applyStateKey } from "../../../format/codec/index.js";
import {
  epochNotMatch,
  flashbackNotPrepared,
  type Region,
  type RegionError,
  STALE,
} from "../../../format/region/index.js";
import { confChangeOfEntry, dataBytes, type Entry, EntryType } from "../../raft/index.js";
import { type Command, decodeCommand, hasContext, type LoggedAdmin, PROPOSAL_CONTEXT } from "../log/cmd_codec.js";
import { checkFlashback } from "../region/request_check.js";
import type { CommandHeader } from "../types/commands.js";
import { encodeRaftApplyState, type MergeState, type RaftApplyState } from "../types/local_state.js";
import type {
  ApplyRegistration,
  ApplyRes,
  ApplyTask,
  ExecResult,
  Proposal,
  ProposalDone,
  WriteTap,
} from "../types/messages.js";
import type { ApplyContext } from "./context.js";
import type { DelegateDeps } from "./exec.js";
import { checkAdmin, execAdmin } from "./exec_admin.js";
import { abandonedAnswer, PendingCommands } from "./pending_commands.js";
import type { ProposalResult } from "./writer.js";

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * Most entries applied in one poll. The limit of bytes is not enough, because entries may write
 * next to nothing.
 */
const POLL_ENTRIES_MAX = 1024;
const NOTHING_CHANGED: ProposalResult = ok({ regions: [] });
/** The answer to proposals that lost their place in the log to another entry. */
const STALE_COMMAND: ProposalResult = err(STALE);

type CommitMerge = Extract<LoggedAdmin, { readonly kind: "commitMerge" }>;

/** An answer to a proposal. */
interface Answer {
  readonly done: ProposalDone;
  readonly result: ProposalResult;
}

export class ApplyDelegate {
  readonly regionId: number;
  readonly peerId: number;
  readonly deps: DelegateDeps;
  private _region: Region;
  /** The region's version, for the check of every write. */
  private version: number;
  /**
   * Regions that the last split created from this one; sent to clients that use an older version.
   */
  private siblings: readonly Region[] = [];
  /** The merge that this region has prepared. */
  private merge: MergeState | undefined;
  /** The merge at the next entry: it is applied when its source is ready. */
  private _awaitedMerge: CommitMerge | undefined;
  /** The source that is ready, or 0. */
  private readySource = 0;
  private readonly _applyState: Mutable<RaftApplyState>;
  private readonly applyStateKey: Uint8Array;
  private _appliedTerm: number;
  private readonly pending = new PendingCommands();
  /** Entries of the current task; those from `next` on are not applied yet. */
  private entries: readonly Entry[] = [];
  private next = 0;
  private compacts = false;
  private results: ExecResult[] = [];
  private writtenBytes = 0;
  private changes = noDataChanges();
  /** The mark that `run` has stopped after; the caller handles and clears it. */
  mark: Entry | undefined;
  /** Set while a change feed watches the region. */
  tap: WriteTap | undefined;
  private _removed = false;

  constructor(registration: ApplyRegistration, deps: DelegateDeps) {
    const { region, applyState } = registration;
    assert(registration.regionId === region.id, "a delegate applies its own region");
    assert(applyState.truncatedIndex <= applyState.appliedIndex, "only applied entries are compacted");
    this.regionId = registration.regionId;
    this.peerId = registration.peerId;
    this.deps = deps;
    this._region = region;
    this.version = region.version;
    this.merge = registration.merge;
    this._applyState = { ...applyState };
    this.applyStateKey = applyStateKey(region.id);
    this._appliedTerm = registration.appliedTerm;
  }

  get region(): Region {
    return this._region;
  }

  get applyState(): RaftApplyState {
    return { ...this._applyState };
  }

  /** Term of the entry at the applied index. */
  get appliedTerm(): number {
    return this._appliedTerm;
  }

  /** Whether an entry removed this peer from its region: nothing is applied any more. */
  get removed(): boolean {
    return this._removed;
  }

  /** Whether the region has prepared a merge: no snapshot of it can be taken. */
  get isMerging(): boolean {
    return this.merge !== undefined;
  }

  /** The merge that `run` has stopped at, because it needs `onSourceReady` first. */
  get awaitedMerge(): CommitMerge | undefined {
    return this._awaitedMerge;
  }

  /** Whether entries of the current task are not applied yet. */
  get hasEntries(): boolean {
    return this.next < this.entries.length;
  }

  /** Starts a task; the previous one must be finished. */
  take(task: ApplyTask): void {
    assert(!this.hasEntries, "one task at a time");
    assert(task.regionId === this.regionId, "a task reaches its region");
    this.pending.push(task.proposals);
    const last = task.entries[task.entries.length - 1];
    if (last === undefined) return;
    assert(last.index <= task.commitIndex, "only committed entries are applied");
    assert(task.commitIndex >= this._applyState.commitIndex, "the commit index never goes back");
    this._applyState.commitIndex = task.commitIndex;
    this._applyState.commitTerm = task.commitTerm;
    this.entries = task.entries;
    this.compacts = task.compacts === true;
    this.next = 0;
  }

  /**
   * Applies entries until none is left, this poll has written `shareBytes` or a merge must wait for
   * its source; returns whether none is left. The changes take effect when the context's batch is
   * written.
   */
  run(ctx: ApplyContext, shareBytes: number): boolean {
    const startBytes = this.writtenBytes;
    const stop = Math.min(this.entries.length, this.next + POLL_ENTRIES_MAX);
    while (this.next < stop && !this._removed) {
      const entry = this.entries[this.next] as Entry;
      if (hasContext(entry, PROPOSAL_CONTEXT.CommitMerge) && this.mustWait(entry)) return false;
      this.next++;
      this.apply(entry, ctx);
      if (hasContext(entry, PROPOSAL_CONTEXT.Mark)) this.mark = entry;
      if (this.mark !== undefined) break;
      // To yield would save no time here: the round would write the other entries to the log instead.
      if (!this.compacts && this.writtenBytes - startBytes >= shareBytes) break;
    }
    if (this.hasEntries && !this._removed) return false;
    this.entries = [];
    this.next = 0;
    return true;
  }

  /** The source of the awaited merge has applied its log and has stopped. */
  onSourceReady(sourceId: number): void {
    assert(this._awaitedMerge?.source.id === sourceId, "the awaited source is ready");
    this._awaitedMerge = undefined;
    this.readySource = sourceId;
  }

  /**
   * Whether the merge in an entry takes effect, and its source still has entries to apply: after
   * the merge nobody would apply them.
   */
  private mustWait(entry: Entry): boolean {
    const { command, header, kind } = this.decode(entry.data) as Extract<Command, { readonly kind: "admin" }>;
    assert(kind === "admin" && command.kind === "commitMerge", "the context names the command");
    const { merge, _region: region, siblings } = this;
    const isRefused = checkAdmin({ command, header, merge, region, siblings }) !== undefined;
    if (isRefused || command.source.id === this.readySource) return false;
    this._awaitedMerge = command;
    return true;
  }

  /** Drops the entries that are not applied yet; returns the answers to waiting proposals. */
  stop(why: string): readonly Answer[] {
    this.entries = [];
    this.next = 0;
    return this.abandon(this.pending.drain(), why);
  }

  /** Returns the answers to proposals whose entries are not applied here. */
  abandon(proposals: readonly Proposal[], why: string): readonly Answer[] {
    const applied = { index: this._applyState.appliedIndex, term: this._appliedTerm };
    return proposals.map((proposal) => {
      return { done: proposal.done, result: abandonedAnswer(proposal, applied, why) };
    });
  }

  /** Appends the record of the apply state. */
  writeApplyState(batch: WriteBatch): void {
    batch.put("raft", this.applyStateKey, encodeRaftApplyState(this._applyState));
  }

  /** Returns what was applied since the last result. */
  takeResult(): ApplyRes {
    const result: ApplyRes = {
      regionId: this.regionId,
      peerId: this.peerId,
      applyState: { ...this._applyState },
      appliedTerm: this._appliedTerm,
      results: this.results,
      writtenBytes: this.writtenBytes,
      changes: this.changes,
    };
    this.results = [];
    this.writtenBytes = 0;
    this.changes = noDataChanges();
    return result;
  }

  private apply(entry: Entry, ctx: ApplyContext): void {
    assert(
      entry.index === this._applyState.appliedIndex + 1 && entry.term >= this._appliedTerm,
      "entries are applied one after the other, in ascending terms",
    );
    this._applyState.appliedIndex = entry.index;
    this._appliedTerm = entry.term;
    if (this.compacts) this.truncate(entry.index, entry.term);
    ctx.touch(this);
    ctx.metrics.entries.value++;
    const proposal = this.pending.take(entry.index, entry.term, (lost) => this.stale(lost, ctx));
    const before = this._region;
    const result = this.exec(entry, ctx, proposal);
    if (proposal !== undefined) ctx.answer(proposal.done, result);
    // The peer must learn of its new region before more entries are applied.
    if (this._region !== before) ctx.flush();
  }

  private exec(entry: Entry, ctx: ApplyContext, proposal: Proposal | undefined): ProposalResult {
    if (entry.type !== EntryType.Normal) return this.execConfChange(entry, ctx);
    if (dataBytes(entry) === 0) {
      // The first entry of a new leader: proposals of older terms that are not in the log by now
      // never will be.
      this.pending.takeOlderTerms(entry.term, (lost) => this.stale(lost, ctx));
      return NOTHING_CHANGED;
    }
    // A feed keeps the records, so it gets those of the entry: a request's may hold far more memory.
    const command = (this.tap === undefined ? proposal?.write : undefined) ?? this.decode(entry.data);
    if (command.kind === "admin") {
      assert(command.command.kind !== "changePeer", "a change of peers is a membership entry");
      return this.execAdmin(entry, command, ctx);
    }
    if (command.header.version !== this.version) {
      ctx.metrics.epochNotMatch.value++;
      return err(this.epochNotMatch(command.header));
    }
    const refused = this.outsideFlashback(command.header);
    if (refused !== undefined) return err(refused);
    if (command.writeIds === undefined) this.deps.writeMemory.onIdsDropped();
    else this.deps.writeMemory.onApplied(command.writeIds);
    // An entry that this peer has not proposed gets its one walk here.
    const records = new BatchRecords(command.data, proposal?.batchIndex);
    ctx.appendData(records);
    addDataChanges(this.changes, records);
    this.writtenBytes += records.bytes.length;
    if (this.tap !== undefined) ctx.afterWritten(this.tap.bind(undefined, entry.index, records));
    return NOTHING_CHANGED;
  }

  private execConfChange(entry: Entry, ctx: ApplyContext): ProposalResult {
    const change = confChangeOfEntry(entry);
    assert(change !== undefined, "a membership entry holds a change");
    const command = this.decode(change.context);
    assert(
      command.kind === "admin" && command.command.kind === "changePeer",
      "the context of a membership entry is its command",
    );
    const answer = this.execAdmin(entry, command, ctx);
    if (!answer.ok) {
      const region = this._region;
      const { index } = entry;
      this.results.push({ kind: "changePeer", index, changed: false, region, entry });
    }
    return answer;
  }

  private execAdmin(
    entry: Entry,
    { header, command }: { readonly header: CommandHeader; readonly command: LoggedAdmin },
    ctx: ApplyContext,
  ): ProposalResult {
    const outcome = execAdmin({
      region: this._region,
      merge: this.merge,
      siblings: this.siblings,
      peerId: this.peerId,
      truncatedIndex: this._applyState.truncatedIndex,
      entry,
      header,
      command,
      states: ctx.batch,
      deps: this.deps,
      metrics: ctx.metrics,
    });
    if (!outcome.ok) return outcome;
    const { merge, region, siblings, removed, result } = outcome.value;
    if (merge !== undefined) this.merge = merge ?? undefined;
    if (region !== undefined) {
      const { confVer, version } = this._region;
      assert(region.confVer >= confVer && region.version >= version, "epochs only grow");
      this._region = region;
      this.version = region.version;
    }
    if (siblings !== undefined) this.siblings = siblings;
    if (removed === true) this._removed = true;
    if (result !== undefined) this.onResult(result);
    return ok({ regions: outcome.value.regions });
  }

  private onResult(result: ExecResult): void {
    this.results.push(result);
    if (result.kind === "compactLog") this.truncate(result.truncatedIndex, result.truncatedTerm);
  }

  private truncate(index: number, term: number): void {
    assert(this.merge === undefined, "the source of a merge keeps its log");
    this._applyState.truncatedIndex = index;
    this._applyState.truncatedTerm = term;
  }

  private decode(bytes: Uint8Array): Command {
    const command = decodeCommand(bytes);
    assert(command.header.regionId === this.regionId, "an entry belongs to its region's log");
    return command;
  }

  /** A write of a flashback is applied only during one, and others only if there is none. */
  private outsideFlashback({ inFlashback }: CommandHeader): RegionError | undefined {
    const { id, isInFlashback } = this._region;
    if (isInFlashback === inFlashback) return undefined;
    return checkFlashback({}, this._region) ?? flashbackNotPrepared(id);
  }

  private epochNotMatch(from: CommandHeader): RegionError {
    return epochNotMatch(from, this._region, from.version < this.version ? this.siblings : []);
  }

  private stale(proposal: Proposal, ctx: ApplyContext): void {
    ctx.metrics.stale.value++;
    ctx.answer(proposal.done, STALE_COMMAND);
  }
}
