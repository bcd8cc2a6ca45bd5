/**
 * Backups for BR. BR sends the same ranges to every store. Each store backs up the parts whose regions it
 * leads, and reports every part, with or without files. BR asks again for what nobody has reported.
 *
 * For each part, the store takes a snapshot as a read at the backup's timestamp would, and a file thread does
 * the rest (src/store/br). The snapshot is taken only when a thread is free, so a backup holds few of them.
 * Source: tikv components/backup/src/endpoint.rs.
 */

import {
  type Clock,
  compareBytes,
  equalBytes,
  err,
  type KeyRange,
  type Logger,
  ok,
  type Result,
  reportedElsewhere,
  type Timers,
} from "../../../base/index.js";
import type { ThreadPool } from "../../../engine/index.js";
import { API_VERSION } from "../../../format/codec/index.js";
import { STALE, serverIsBusy } from "../../../format/region/index.js";
import {
  type BackupPiece,
  type FileOptions,
  type RangeBackup,
  type RawSelection,
  readEntries,
  type TxnSelection,
} from "../../br/index.js";
import { type JobScheduler, RateLimiter } from "../../jobs/index.js";
import { belowSafePoint } from "../../mvcc/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import type { BackupOptions } from "../options/backup.js";
import type { KvEngine, RegionSnapshot } from "../region/kv_engine.js";
import { TXN_DATA_IN_REACH } from "../region/txn_reach.js";
import type { Caller, TxnStorageError } from "../request.js";
import type { FileMetrics } from "../threads/file_metrics.js";
import { FileThreads, type RunJob } from "../threads/files.js";
import { failed, fromFailure, invalidRequest, txnRegionFailure } from "../txn/errors.js";
import type { Readers } from "../txn/readers.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { TxnContext, TxnReply } from "../txn/types.js";
import { type BackupTask, partIn, storedRangeOf, tasksOf } from "./plan.js";

export interface BackupRequest extends FileOptions {
  /** User keys; an empty end is open. */
  readonly ranges: readonly KeyRange[];
  readonly selection: TxnSelection | RawSelection;
  /** Bytes a second to the storage; 0: no limit. */
  readonly rateLimit: number;
  /** Whether followers answer too. */
  readonly replicaRead: boolean;
}

export interface BackupFailure extends KeyRange {
  readonly error: TxnStorageError;
}

/** Takes a report, and resolves when it can take the next. */
export type BackupReport = (report: Result<BackupPiece, BackupFailure>) => Promise<void>;

export interface BackupDeps {
  readonly kv: KvEngine;
  readonly router: RegionRouter;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly fileMetrics: FileMetrics;
  readonly scheduler: JobScheduler;
  readonly threads: ThreadPool;
  readonly readers: Readers;
  /** Takes the snapshot for a transactional read of encoded keys. */
  readonly snapshotAt: (ctx: TxnContext, ts: bigint, range: KeyRange) => Promise<TxnReply<RegionSnapshot>>;
}

/** One request while it runs. */
interface Call {
  readonly request: Omit<BackupRequest, "ranges">;
  readonly isEncoded: boolean;
  readonly limit: RateLimiter;
  readonly report: BackupReport;
  /** What is left to do, the first task last. */
  readonly tasks: BackupTask[];
  readonly caller: Caller;
}

export class BackupEndpoint {
  private readonly threads: FileThreads;
  private sorted: { readonly of: readonly ReadDelegate[]; readonly peers: ReadDelegate[] } | undefined;

  constructor(
    private readonly options: BackupOptions,
    private readonly deps: BackupDeps,
  ) {
    this.threads = new FileThreads(deps.threads, () => options.threads, options.allowed);
  }

  /** Resolves with false if the store has stopped before it was finished. */
  async run({ ranges, ...request }: BackupRequest, caller: Caller, report: BackupReport): Promise<boolean> {
    const { selection } = request;
    const isEncoded = selection.kind === "txn" || selection.storeVersion === API_VERSION.V2;
    const tasks = ranges.flatMap((range) => this.plan(range, isEncoded)).reverse();
    const limit = new RateLimiter(request.rateLimit, this.deps);
    const call: Call = { request, isEncoded, limit, report, tasks, caller };
    const lanes = Math.min(tasks.length, this.options.threads);
    const working = Promise.all(Array.from({ length: lanes }, () => this.workOff(call)));
    if (selection.kind === "raw") await working;
    // An incremental backup needs the deletions since its start.
    else await this.deps.readers.during(selection.startTs || selection.endTs, working);
    return !this.threads.isClosed;
  }

  /** Ends all backups soon, and refuses new ones. */
  close(): void {
    this.threads.close();
  }

  /** Resolves when no backup holds a snapshot. */
  stop(): Promise<void> {
    return this.threads.stop();
  }

  private plan(range: KeyRange, isEncoded: boolean): BackupTask[] {
    const all = this.deps.router.delegates();
    if (this.sorted?.of !== all) {
      const peers = all.toSorted((a, b) => compareBytes(a.region.startKey, b.region.startKey));
      this.sorted = { of: all, peers };
    }
    return tasksOf(this.sorted.peers, range, isEncoded);
  }

  private isOver({ caller }: Call): boolean {
    return caller.cancelled || this.threads.isClosed;
  }

  private async workOff(call: Call): Promise<void> {
    const { caller, isEncoded, request, tasks } = call;
    while (tasks.length > 0) {
      const task = tasks.pop() as BackupTask;
      if (!task.peer.dataReady || !(task.peer.isLeader || request.replicaRead)) continue;
      const reply =
        (await this.threads.withThread(caller, (run) => this.backUp(call, task, run))) ??
        txnRegionFailure(serverIsBusy("too many backups wait"));
      if (this.isOver(call)) return;
      if (reply.ok) continue;
      if (this.hasMoved(call, task)) tasks.push(...this.plan(task, isEncoded).reverse());
      else await this.fail(call, task, reply.error);
    }
  }

  /** Whether a split or a merge has given a part of the range to another region. */
  private hasMoved({ isEncoded }: Call, task: BackupTask): boolean {
    const { end, peer, start } = task;
    const isHere = this.deps.router.delegate(peer.regionId) === peer && peer.dataReady;
    const part = isHere ? partIn(peer.region, task, isEncoded) : undefined;
    return part === undefined || !equalBytes(part.start, start) || !equalBytes(part.end, end);
  }

  private async fail(call: Call, { end, start }: KeyRange, error: TxnStorageError): Promise<void> {
    this.deps.fileMetrics.onBackupError(error.error.kind);
    if (error.type === "txn" && error.error.kind !== "keyIsLocked") {
      // BR gives up at this answer, and the other regions would fail in the same way.
      call.tasks.length = 0;
      const cause = "message" in error.error ? error.error.message : error.error.kind;
      this.deps.logger.warn("backup failed", { cause });
    }
    await call.report(err({ error, start, end }));
  }

  private async backUp(call: Call, task: BackupTask, run: RunJob): Promise<TxnReply<void>> {
    if (this.hasMoved(call, task)) return txnRegionFailure(STALE);
    const { clock, fileMetrics, router, scheduler } = this.deps;
    const { end, peer, start } = task;
    const startedMs = clock.monotonicMs();
    const backup: RangeBackup = {
      ...call.request,
      range: { start, end },
      storedRange: storedRangeOf(task, call.isEncoded),
      namePrefix: `${router.storeId}/${peer.regionId}_${peer.region.version}`,
      nowMs: Math.floor(clock.nowMs()),
      pieceBytesMax: this.options.sstMaxSizeBytes,
    };
    const opened = await this.snapshotOf(peer, call.request, backup.storedRange);
    if (!opened.ok) return opened;
    const snapshot = opened.value;
    let reading: Promise<unknown> | undefined;
    try {
      const view = new TxnSnapshot(snapshot, false);
      const refused = tooOld(view, backup.selection);
      if (refused !== undefined) return refused;
      const outcome = await run(
        { kind: "backup", backup, region: snapshot.lend() },
        {
          pace: (bytes) => call.limit.take(bytes, () => this.isOver(call)),
          readEntries: (cf, range) => {
            const block = scheduler.read("backup", {
              snapshot,
              read: (portion) => readEntries(view, cf, range, portion),
              use: (entries) => entries,
            });
            reading = block.catch(reportedElsewhere);
            return block;
          },
          onPiece: (piece) => {
            task.start = piece.end;
            for (const { cf, size } of piece.files) fileMetrics.onBackupFile(cf, size);
            return call.report(ok(piece));
          },
        },
      );
      fileMetrics.onBackupRange(clock.monotonicMs() - startedMs);
      if (!outcome.ok) return invalidRequest(outcome.error);
      return outcome.value === undefined ? ok(undefined) : failed(outcome.value);
    } finally {
      // A job that was aborted may have left a step behind.
      await reading;
      snapshot.close();
    }
  }

  private async snapshotOf(
    { peerId, region }: ReadDelegate,
    { replicaRead, selection }: Call["request"],
    range: KeyRange,
  ): Promise<TxnReply<RegionSnapshot>> {
    const { kv, router, snapshotAt } = this.deps;
    const header = {
      ...{ regionId: region.id, confVer: region.confVer, version: region.version, term: 0n },
      ...{ peerId, storeId: router.storeId, replicaRead, staleRead: false },
    };
    if (selection.kind === "raw") {
      const reply = await kv.read(header, (peer) => ok(kv.snapshot(peer)));
      if (!reply.ok) return fromFailure(reply);
      if (selection.storeVersion !== API_VERSION.V1 || !kv.guardsTxnData) return reply;
      reply.value.close();
      return fromFailure(TXN_DATA_IN_REACH);
    }
    const ctx: TxnContext = {
      ...header,
      ...{ apiVersion: 0, keyspaceId: 0, fillCache: false, maxExecutionMs: 0 },
      isolation: "si",
      resolvedLocks: selection.bypassLocks,
      committedLocks: selection.accessLocks,
    };
    return snapshotAt(ctx, selection.endTs, range);
  }
}

/** Below the safe point, GC may have removed values, and the deletions that an incremental backup needs. */
function tooOld(snapshot: TxnSnapshot, selection: TxnSelection | RawSelection): TxnReply<void> | undefined {
  if (selection.kind === "raw") return undefined;
  const { endTs, startTs } = selection;
  const refused = belowSafePoint(snapshot, startTs) ?? belowSafePoint(snapshot, endTs);
  if (refused === undefined) return undefined;
  return invalidRequest(
    `GC has passed the timestamp ${refused.startTs} of this backup: its safe point is ` +
      `${refused.gcSafePoint}; take a full backup at a newer timestamp`,
  );
}
