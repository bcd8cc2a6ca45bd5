/**
 * What a cluster remembers of its continuous backup (src/tools/backup): which segments of the log are its own, and
 * when stores have made writes that the change feed does not show (storage/region/unlogged.ts).
 *
 * Invariants:
 * - A writer claims a segment here before it uploads it. So a segment without a claim is the work of another
 *   cluster, or of a copy of this one.
 * - Stores are asked for notices for as long as the log could go on, also under a PD that does not run the
 *   backup. That ends when GC has passed the log.
 */
import { type Clock, LOGICAL_BITS, type Logger, rethrowAssertion } from "../../../base/index.js";
import { BACKUP_SERVICE_ID } from "../../../format/region/index.js";
import { isRemoved } from "../../core/index.js";
import { isExpired } from "../../gc/index.js";
import { type KeptSettings, type Kv, keyPath, loadRecords, recordChange } from "../../storage/index.js";
import type { RaftCluster } from "../cluster.js";
import type { GcManager } from "../gc_manager.js";
import type { IdService } from "../id.js";
import type { KvWriter } from "../kv_writer.js";
import type { SettingsKeeper } from "../scheduling/kept_settings.js";
import type { TsoService } from "../tso.js";

export type SegmentClaim = { readonly number: number; readonly id: string };

/** Unlogged writes may lie between these two timestamps. */
export type UnloggedWindow = { readonly fromTs: string; readonly untilTs: string };

/** PERSISTED. */
type Saved = {
  /** When stores were first asked for notices, Unix ms. */
  readonly sinceMs: number;
  /** The end of the last segment that was claimed. */
  readonly positionTs: string;
  /** Stands for the target of the claims. */
  readonly target: string;
  readonly claims: readonly SegmentClaim[];
  /** In the order of time, without overlaps. */
  readonly windows: readonly UnloggedWindow[];
  /** When a backup was first asked for, if that was before `sinceMs`. */
  readonly firstMs?: number;
  /** Names the last unsafe recovery that may have lost writes. The log before it belongs to another history. */
  readonly recoveryId?: string | undefined;
  /** True from the first term with a backup until the user turns the backup off. It outlasts the GC barrier. */
  readonly isWanted?: boolean;
} & WriterMemory;

/** What the writer leaves for the next one. PD reads only the timestamp. */
export type WriterMemory = {
  /** The newest point in time that could be restored. */
  readonly restorableTs?: string | undefined;
  readonly generation?: string | undefined;
  readonly base?: string | undefined;
};

export interface BackupHealth {
  readonly restorableTs: bigint | undefined;
  /** The age of the oldest commit that the backup may lack. */
  readonly lagMs: number;
  /** Undefined while the backup is in time and sound. */
  readonly fault: string | undefined;
}

/** What a PD knows of the backup when it begins to lead. */
export interface BackupTerm {
  /** The time of PD's timestamps. */
  nowMs(): number;
  readonly sinceMs: number;
  readonly target: string;
  readonly restorableTs: bigint | undefined;
  readonly kept: KeptSettings | undefined;
}

/** Who runs the backup beside a PD. */
export interface BackupRunner {
  onTerm(term: BackupTerm): void;
  /** A restore has changed the kept settings. */
  onKept?(kept: KeptSettings): void;
  health(): BackupHealth;
}

/** The JSON of GET /pd/api/v1/backup/ledger. */
export type LedgerView = Pick<Saved, "claims" | "recoveryId" | "target" | "windows" | keyof WriterMemory> & {
  /** From which continuous backup the cluster was restored. */
  readonly origin?: string | undefined;
  readonly lastId: number;
  readonly storeCount?: number;
};

export interface LedgerDeps {
  readonly kv: Kv;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cluster: RaftCluster;
  readonly gc: GcManager;
  readonly ids: IdService;
  readonly tso: TsoService;
  readonly kept: SettingsKeeper | undefined;
  /** See PdOptions.isBackupOff. */
  readonly isOff?: boolean | undefined;
  readonly isReadOnly?: boolean | undefined;
}

const NAME = "ledger";
const ORIGIN_NAME = "origin";
const NOT_SET = "backup.continuous is not set";
const ONLY_READ = "the directory is open read-only, so no continuous backup runs";
const CLAIMS_MAX = 64;
const WINDOWS_MAX = 8;
/** A store that runs already hears of a new backup within two of its heartbeats. */
const NEWS_MS = 25_000;

const tsOfMs = (ms: number): bigint => BigInt(Math.floor(ms)) << LOGICAL_BITS;

/** Adds the newest window. Beyond their limit, the two oldest become one. */
function withWindow(windows: readonly UnloggedWindow[], fromTs: bigint, untilTs: bigint): readonly UnloggedWindow[] {
  const last = windows.at(-1);
  if (last !== undefined && BigInt(last.untilTs) >= untilTs) return windows;
  if (last !== undefined && BigInt(last.untilTs) >= fromTs)
    return windows.with(-1, { fromTs: last.fromTs, untilTs: `${untilTs}` });
  const all = [...windows, { fromTs: `${fromTs}`, untilTs: `${untilTs}` }];
  const [first, second, ...rest] = all;
  if (all.length <= WINDOWS_MAX || first === undefined || second === undefined) return all;
  return [{ fromTs: first.fromTs, untilTs: second.untilTs }, ...rest];
}

export class BackupLedger {
  private readonly prefix: string;
  private saved: Saved | undefined;
  private origin: string | undefined;

  /** Only a PD with a given or kept backup.continuous has a `runner`. */
  constructor(
    private readonly runner: BackupRunner | undefined,
    private readonly deps: LedgerDeps,
  ) {
    const { cluster, kept, kv, tso } = deps;
    this.prefix = keyPath.backupPrefix(cluster.id);
    [this.saved] = loadRecords(kv, this.prefix, (_name, record) => record as Saved);
    const originOf = (_name: string, record: unknown): string => (record as { text: string }).text;
    [this.origin] = loadRecords(kv, keyPath.backupOriginPrefix(cluster.id), originOf);
    if (runner === undefined) {
      if (this.isOrphaned && !deps.isReadOnly) this.endOrWarn();
      return;
    }
    const { firstMs, sinceMs, target } = this.saved && this.canGoOn ? this.saved : this.beginAnew();
    this.want(true);
    const { restorableTs } = this;
    runner.onTerm({ nowMs: () => tso.nowMs, sinceMs: firstMs ?? sinceMs, target, restorableTs, kept: kept?.inEffect });
  }

  get demandsNotices(): boolean {
    return this.runner !== undefined || this.canGoOn;
  }

  /** Whether this PD does not run a backup that has not been turned off. Version 0.7.0 leaves only its barrier. */
  get isOrphaned(): boolean {
    const { gc } = this.deps;
    const barrier = gc.unsettled.barriers.find(({ id }) => id === BACKUP_SERVICE_ID);
    const isHeld = barrier !== undefined && !isExpired(barrier, gc.nowSeconds);
    return this.runner === undefined && (isHeld || this.saved?.isWanted === true);
  }

  health(): BackupHealth {
    if (this.runner !== undefined) return this.runner.health();
    const { restorableTs } = this;
    const sinceMs = restorableTs === undefined ? 0 : Number(restorableTs >> LOGICAL_BITS);
    const lagMs = sinceMs === 0 ? 0 : Math.max(0, this.deps.tso.nowMs - sinceMs);
    return { restorableTs, lagMs, fault: this.deps.isReadOnly ? ONLY_READ : NOT_SET };
  }

  /** Resolves when that is on disk. */
  setOrigin(text: string): Promise<void> {
    const { cluster, kvWriter } = this.deps;
    this.origin = text;
    return kvWriter.save([recordChange(keyPath.backupOriginPrefix(cluster.id), ORIGIN_NAME, { text })]);
  }

  /** Takes the kept settings of a backup. Resolves when that is on disk. */
  async restoreKept(saved: Partial<KeptSettings>): Promise<void> {
    const { kept } = this.deps;
    if (kept === undefined) return;
    await kept.restore(saved);
    this.runner?.onKept?.(kept.inEffect);
  }

  /** Resolves when that is on disk. */
  noteRecovery(recoveryId: string): Promise<void> {
    return this.change(() => ({ recoveryId }));
  }

  /** With `isNew`, the claims of another generation count no more. Resolves when that is on disk. */
  remember(memory: WriterMemory, target: string, isNew: boolean): Promise<void> {
    return this.change(() => ({ target, ...memory, ...(isNew && { claims: [] }) }));
  }

  /** Notes that a store may make unlogged writes for `ms`. Resolves when that is on disk. */
  async notice(ms: number): Promise<void> {
    if (!this.demandsNotices) return;
    const fromTs = await this.deps.tso.next();
    if (fromTs === undefined) throw new Error("PD has no timestamp for the notice");
    await this.change(({ windows }) => ({
      windows: withWindow(windows, fromTs, fromTs + tsOfMs(ms)),
    }));
  }

  /** Notes a segment that ends at `toTs`. The first one begins a new log. Resolves when that is on disk. */
  claim(claim: SegmentClaim, toTs: bigint, target: string, restorableTs: string | undefined): Promise<void> {
    const { number } = claim;
    return this.change((saved) => {
      const isKept = (it: SegmentClaim): boolean => (number === 1 ? it.number === 1 : it.number >= number - 1);
      const claims = [...saved.claims.filter(isKept), claim];
      // However often the next segment is tried, the claim of the one before it must stay.
      if (claims.length > CLAIMS_MAX)
        claims.splice(
          claims.findIndex((it) => it.number === number),
          1,
        );
      const positionTs = toTs > BigInt(saved.positionTs) ? `${toTs}` : saved.positionTs;
      return { claims, positionTs, target, restorableTs };
    });
  }

  /** Returns undefined if no backup runs. */
  async view(): Promise<LedgerView | undefined> {
    const { cluster, ids, kvWriter } = this.deps;
    if (this.saved === undefined || !this.demandsNotices) return undefined;
    const { base, claims, generation, restorableTs, sinceMs, target, windows } = this.saved;
    await kvWriter.settled();
    const stores = cluster.basic.getStores();
    const isOlder = stores.some(({ meta }) => meta.startTimestamp < Math.floor(sinceMs / 1000));
    const unheard = { fromTs: "0", untilTs: `${tsOfMs(sinceMs + NEWS_MS)}` };
    return {
      ...{ claims, target, base, generation, restorableTs, origin: this.origin },
      windows: isOlder ? [unheard, ...windows] : windows,
      lastId: ids.lastGiven,
      recoveryId: this.saved.recoveryId,
      storeCount: stores.filter(({ meta }) => !isRemoved(meta)).length,
    };
  }

  private get restorableTs(): bigint | undefined {
    const text = this.saved?.restorableTs;
    return text === undefined ? undefined : BigInt(text);
  }

  /** The stores have given no notices so far, so the log cannot vouch for anything before. */
  private beginAnew(): Saved {
    const sinceMs = this.deps.clock.nowMs();
    const positionTs = `${tsOfMs(sinceMs)}`;
    const saved = {
      ...{ claims: [], target: "", ...this.saved, sinceMs, positionTs },
      isWanted: true,
      firstMs: this.saved?.firstMs ?? this.saved?.sinceMs ?? sinceMs,
      windows: [{ fromTs: "0", untilTs: positionTs }],
    };
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    void this.save(saved);
    return saved;
  }

  private endOrWarn(): void {
    const { gc, isOff, logger } = this.deps;
    const reason = `${NOT_SET}; set it to the target, or to "" to end the backup`;
    if (isOff) {
      this.want(false);
      gc.deleteBarrier("barriers", BACKUP_SERVICE_ID).catch(rethrowAssertion);
    } else logger.warn("the continuous backup has stopped", { component: "backup", reason });
  }

  private want(isWanted: boolean): void {
    // `kvWriter` reports a failed write as fatal.
    if (this.saved?.isWanted !== isWanted) this.change(() => ({ isWanted })).catch(rethrowAssertion);
  }

  private get canGoOn(): boolean {
    const { saved } = this;
    return saved !== undefined && BigInt(saved.positionTs) >= this.deps.gc.unsettled.gcSafePoint;
  }

  private async change(make: (saved: Saved) => Partial<Saved>): Promise<void> {
    if (this.saved !== undefined) await this.save({ ...this.saved, ...make(this.saved) });
  }

  private save(saved: Saved): Promise<void> {
    this.saved = saved;
    return this.deps.kvWriter.save([recordChange(this.prefix, NAME, saved)]);
  }
}
