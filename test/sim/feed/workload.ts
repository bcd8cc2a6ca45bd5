/**
 * Readers of the change feed, beside the workloads that write: for each kind of keys one that speaks
 * TiCDC's protocol and one that watches. The first holds GC back, as TiCDC does. The second does not,
 * and must be told when GC has passed it.
 */
import { EMPTY_BYTES, type KeyRange, type Prng, utf8 } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { txnAdminOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import type { OpenSnapshots } from "../txn/gc.js";
import { TXN_NAMES } from "../txn/keys.js";
import { clientPorts } from "../txn/ports.js";
import type { RunUntil, Workload, WorkloadCounts } from "../workload/workload.js";
import { checkRawReader, checkTxnReader } from "./completeness.js";
import { TICDC, WATCH } from "./dialects.js";
import type { CommitLog } from "./model.js";
import { FeedReader } from "./reader.js";

const ALL_KEYS: KeyRange = { start: EMPTY_BYTES, end: EMPTY_BYTES };
const RAW_KEYS: KeyRange = { start: utf8("r"), end: utf8("s") };
const LOOK_US = 500_000;
/** TiCDC resolves the locks that have held it back for 4 s. */
const STALLED_LOOKS = 8;
const RESOLVE_TIMEOUT_MS = 10_000;

export class FeedWorkload implements Workload {
  readonly clients = 0;
  readonly isIdle = true;
  private readonly readers: FeedReader[];
  private readonly host: SimHost;
  private readonly ports: ClientPorts;
  /** The newest commit when the first subscription of raw keys had begun. */
  private rawHistoryFromTs: bigint | undefined;
  private stalled = { ts: 0n, looks: 0 };
  private isResolving = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly log: CommitLog,
    private readonly snapshots: OpenSnapshots,
    private readonly prng: Prng,
  ) {
    const host = prng.pick(cluster.clientHosts);
    this.host = host;
    this.ports = clientPorts(cluster, host, prng, "txn");
    const { mode, pd } = this.ports;
    const bounds = [prng.below(6), prng.range(7, TXN_NAMES.length)];
    const [start, end] = bounds.map((at) => mode.toWire(utf8(TXN_NAMES[at] as string)));
    const narrow = { start, end } as KeyRange;
    const shared = { cluster, host, pd, prng };
    const txn = { ...shared, isRaw: false, onInitialized: () => {} };
    const onInitialized = (): void => {
      this.rawHistoryFromTs ??= log.newestTs;
    };
    const raw = { ...shared, isRaw: true, range: RAW_KEYS, onInitialized };
    this.readers = [
      new FeedReader({ ...txn, dialect: TICDC, range: ALL_KEYS }),
      new FeedReader({ ...txn, dialect: WATCH, range: prng.pick([ALL_KEYS, narrow]) }),
      ...(cluster.deps.options.drawn?.mode === "V2" ? [TICDC, WATCH] : []).map(
        (dialect) => new FeedReader({ ...raw, dialect }),
      ),
    ];
  }

  start(): void {
    for (const reader of this.readers) reader.start();
    this.look();
  }

  /** The readers go on to the end of the run: they must not keep a region from hibernating. */
  stop(): void {
    for (const reader of this.readers) reader.isErratic = false;
  }

  async readEverything(runUntil: RunUntil): Promise<void> {
    const { newestTs } = this.log;
    const behind = (): FeedReader[] => this.readers.filter(({ resolvedTs }) => resolvedTs < newestTs);
    if (await runUntil(this.cluster.deps.options.livenessMaxUs, () => behind().length === 0)) return;
    const shown = behind().map(({ deps, resolvedTs }) => `${deps.dialect.method} at ${resolvedTs}`);
    throw new CheckFailed("feed is live", `${shown.join(", ")}: below ${newestTs}`);
  }

  check(): void {
    for (const reader of this.readers) {
      if (reader.deps.isRaw) checkRawReader(reader, this.log, this.rawHistoryFromTs ?? 0n);
      else checkTxnReader(reader, this.log);
    }
  }

  counts(): WorkloadCounts {
    const feed: Record<string, number> = {};
    const add = (name: string, count: number): void => {
      feed[name] = (feed[name] ?? 0) + count;
    };
    for (const { accepted, deps, ends } of this.readers) {
      add(deps.isRaw ? "raw changes" : "changes", accepted.length);
      for (const [reason, count] of ends) add(reason, count);
    }
    return { acknowledged: 0, acknowledgedHottest: 0, open: 0, staleReads: 0, feed };
  }

  private look(): void {
    for (const reader of this.readers) {
      if (reader.deps.dialect === TICDC) this.snapshots.hold(reader, reader.resolvedTs);
      if (reader.isErratic && this.prng.ratio(1, 4)) reader.unsubscribeOne();
    }
    const { resolvedTs } = this.readers[0] as FeedReader;
    const looks = resolvedTs === this.stalled.ts ? this.stalled.looks + 1 : 0;
    this.stalled = { ts: resolvedTs, looks };
    if (looks >= STALLED_LOOKS && !this.isResolving) void this.resolveLocks(resolvedTs + 1n);
    this.host.afterUs(LOOK_US, () => this.look());
  }

  /** A failure does no harm: the next look tries again. */
  private async resolveLocks(belowTs: bigint): Promise<void> {
    this.isResolving = true;
    const config = {
      timeoutMs: RESOLVE_TIMEOUT_MS,
      retryBudgetMs: RESOLVE_TIMEOUT_MS,
      requestTimeoutMs: this.cluster.deps.options.requestTimeoutUs / 1000,
    };
    await txnAdminOver(this.ports, config)
      .resolve(belowTs)
      .catch(() => undefined);
    this.isResolving = false;
  }
}
