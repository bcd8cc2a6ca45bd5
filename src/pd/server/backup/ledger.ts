/**
 * What a cluster remembers of its continuous backup (src/archive): which segments of the log are its own, and
 * when stores have made writes that the change feed does not show (storage/region/unlogged.ts).
 *
 * Invariants:
 * - A writer claims a segment here before it uploads it. So a segment without a claim is the work of another
 *   cluster, or of a copy of this one.
 * - Stores are asked for notices for as long as the log could go on, also under a PD that does not run the
 *   backup. That ends when GC has passed the log.
 */
import { type Clock, LOGICAL_BITS } from "../../../base/index.js";
import { storesLacking } from "../../core/index.js";
import { type Kv, keyPath, loadRecords, recordChange } from "../../storage/index.js";
import type { RaftCluster } from "../cluster.js";
import type { GcManager } from "../gc_manager.js";
import type { IdService } from "../id.js";
import type { KvWriter } from "../kv_writer.js";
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
};

/** The JSON of GET /pd/api/v1/backup/ledger. */
export type LedgerView = Pick<Saved, "claims" | "target" | "windows"> & {
  /** The stores whose version gives no notices. */
  readonly silentStoreIds: readonly number[];
  readonly lastId: number;
};

export interface LedgerDeps {
  readonly kv: Kv;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
  readonly cluster: RaftCluster;
  readonly gc: GcManager;
  readonly ids: IdService;
  readonly tso: TsoService;
}

const NAME = "ledger";
const CLAIMS_MAX = 64;
const WINDOWS_MAX = 8;
/** A store that runs already hears of a new backup within two of its heartbeats. */
const NEWS_MS = 25_000;

const tsOfMs = (ms: number): bigint => BigInt(Math.floor(ms)) << LOGICAL_BITS;

/** Adds the newest window. Beyond their limit, the two oldest become one. */
function withWindow(
  windows: readonly UnloggedWindow[],
  fromTs: bigint,
  untilTs: bigint,
): readonly UnloggedWindow[] {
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

  /** `runsBackup`: whether this PD has backup.continuous. */
  constructor(
    private readonly runsBackup: boolean,
    private readonly deps: LedgerDeps,
  ) {
    this.prefix = keyPath.backupPrefix(deps.cluster.id);
    [this.saved] = loadRecords(deps.kv, this.prefix, (_name, record) => record as Saved);
    if (!runsBackup || this.canGoOn) return;
    const sinceMs = deps.clock.nowMs();
    const positionTs = `${tsOfMs(sinceMs)}`;
    const { claims = [], target = "" } = this.saved ?? {};
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    void this.save({
      sinceMs,
      positionTs,
      target,
      claims,
      windows: [{ fromTs: "0", untilTs: positionTs }],
    });
  }

  get demandsNotices(): boolean {
    return this.runsBackup || this.canGoOn;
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
  claim(claim: SegmentClaim, toTs: bigint, target: string): Promise<void> {
    const { number } = claim;
    return this.change((saved) => {
      const isKept = (it: SegmentClaim): boolean =>
        number === 1 ? it.number === 1 : it.number >= number - 1;
      const claims = [...saved.claims.filter(isKept), claim];
      // However often the next segment is tried, the claim of the one before it must stay.
      if (claims.length > CLAIMS_MAX)
        claims.splice(
          claims.findIndex((it) => it.number === number),
          1,
        );
      const positionTs = toTs > BigInt(saved.positionTs) ? `${toTs}` : saved.positionTs;
      return { claims, positionTs, target };
    });
  }

  /** Returns undefined if no backup runs. */
  async view(): Promise<LedgerView | undefined> {
    const { cluster, ids, kvWriter } = this.deps;
    if (this.saved === undefined || !this.demandsNotices) return undefined;
    const { claims, sinceMs, target, windows } = this.saved;
    await kvWriter.settled();
    const stores = cluster.basic.getStores();
    const isOlder = stores.some(({ meta }) => meta.startTimestamp < Math.floor(sinceMs / 1000));
    const unheard = { fromTs: "0", untilTs: `${tsOfMs(sinceMs + NEWS_MS)}` };
    return {
      claims,
      target,
      windows: isOlder ? [unheard, ...windows] : windows,
      silentStoreIds: storesLacking(stores, "backup-notices").lackingStoreIds,
      lastId: ids.lastGiven,
    };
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
