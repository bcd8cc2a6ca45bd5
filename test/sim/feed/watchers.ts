/**
 * Users of production's `watch`, beside the workloads that write. Each begins a watch, reads it quickly
 * or slowly, leaves it at any change, and goes on with another watch from its checkpoint.
 */
import { EMPTY_BYTES, KIB, MIB, type Prng, toHex } from "../../../src/base/index.js";
import { assembleParts } from "../../../src/client/connect.js";
import { ClientError, WatchTooOldError } from "../../../src/client/index.js";
import type { WireRange } from "../../../src/client/key_mode.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import { WatchBarrier } from "../../../src/client/region/watch_barrier.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import type { OpenWatch } from "../../../src/client/watch/open_watch.js";
import { Watches } from "../../../src/client/watch/watches.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { clientPorts, keyModeFor } from "../txn/ports.js";
import type { RunUntil, Workload, WorkloadCounts } from "../workload/workload.js";
import { openFeed } from "./connection.js";
import type { Change, CommitLog } from "./model.js";
import { RawWriters } from "./raw_writers.js";
import { checkReading, type Reading } from "./watch_model.js";

const WATCHERS = 3;
const TIMEOUT_MS = 10_000;
/** The codes with which a watch may fail to begin. Once it is ready, only GC may end it. */
const UNAVAILABLE = /Timeout|Unavailable/;

/** Returns a port over which a client can watch. */
export function withOpenFeed(rpc: StoreRpc, cluster: SimCluster, host: SimHost): StoreRpc {
  return {
    ...rpc,
    openFeed: (address, { onBroken, onMessage }) =>
      openFeed(cluster, host, Number(address), "Watch", {
        onMessage,
        onBroken: () => onBroken({ kind: "interrupted", message: "the store is silent" }),
      }),
  };
}

class Watcher {
  readonly readings: Reading[] = [];
  readonly counts = { tooOld: 0, resumed: 0 };
  watch: OpenWatch | undefined;
  /** Whether it still pauses, and leaves its watches. */
  isErratic = true;
  /** What has gone wrong, for the check at the end. */
  problem: unknown;
  private readonly transactions: Transactions;
  private readonly watches: Watches;
  private readonly sleep: (ms: number) => Promise<void>;

  constructor(
    cluster: SimCluster,
    host: SimHost,
    private readonly commits: () => Change[],
    private readonly prng: Prng,
  ) {
    const ports = clientPorts(cluster, host, prng, "txn");
    const rpc = withOpenFeed(ports.rpc, cluster, host);
    const options = {
      ...TXN_CLIENT_DEFAULTS,
      ...{ pdEndpoints: [], timeoutMs: TIMEOUT_MS, retryBudgetMs: TIMEOUT_MS },
      requestTimeoutMs: cluster.deps.options.requestTimeoutUs / 1000,
    };
    const parts = assembleParts({ ...ports, rpc }, options);
    const mode = keyModeFor(cluster.deps.options, "raw");
    const raw = { parts: { ...parts, mode }, gate: new WatchBarrier(), admit: () => {} };
    this.transactions = new Transactions(parts, options);
    this.watches = new Watches(this.transactions, cluster.deps.options.watched === "raw" ? raw : undefined);
    this.sleep = (ms) => ports.time.sleep(ms, []);
  }

  async run(): Promise<void> {
    let since: bigint | undefined;
    for (;;) {
      await this.sleep(this.prng.pick([1, 200, 2000]));
      if (since !== undefined) this.counts.resumed++;
      try {
        await this.read(since);
        since = this.prng.ratio(1, 4) ? undefined : this.watch?.checkpoint;
      } catch (error) {
        if (error instanceof WatchTooOldError && error.since < error.gcSafePoint) {
          this.counts.tooOld++;
          since = undefined;
        } else if (!(error instanceof ClientError && UNAVAILABLE.test(error.code))) throw error;
        else if (this.readings.at(-1)?.watch === this.watch) throw error;
      }
    }
  }

  /** Returns all keys, or those between two that have been written. */
  private drawRange(): WireRange {
    const all = this.watches.mode.range(EMPTY_BYTES, EMPTY_BYTES);
    const keys = [...new Set(this.commits().map(({ key }) => key))];
    if (keys.length === 0 || this.prng.ratio(2, 3)) return all;
    const [start, last] = [this.prng.pick(keys), this.prng.pick(keys)].sort();
    return { start: Buffer.from(`${start}`, "hex"), end: Buffer.from(`${last}00`, "hex") };
  }

  private async read(since: bigint | undefined): Promise<void> {
    const { prng } = this;
    const range = this.drawRange();
    const initial = prng.ratio(1, 3);
    const bufferBytes = prng.pick([6 * KIB, 24 * KIB, 32 * MIB]);
    const plan = { range, initial, since, bufferBytes, signal: undefined, timeoutMs: undefined };
    const watch = this.watches.begin(plan);
    this.watch = watch;
    const laterTs = this.transactions.timestamp({}).catch(() => undefined);
    const fromTs = await watch.ready;
    const reading: Reading = { watch, range, initial, fromTs, changes: [] };
    this.readings.push(reading);
    if (((await laterTs) ?? fromTs + 1n) <= fromTs) {
      throw new CheckFailed("watch begins at its call", `a later timestamp is below ${fromTs}`);
    }
    let left = prng.pick([3, 40, 400]);
    const changes = watch.changes(({ key, previous, timestamp, value }) => ({
      key: toHex(key),
      timestamp,
      value: value && toHex(value),
      previous: previous && toHex(previous),
    }));
    for await (const change of changes) {
      reading.changes.push(change);
      if (!this.isErratic) continue;
      if (--left === 0) return;
      if (prng.ratio(1, 40)) await this.sleep(prng.below(2500));
    }
  }
}

export class WatchWorkload implements Workload {
  readonly clients = 0;
  readonly isIdle = true;
  private readonly watchers: readonly Watcher[];
  private readonly rawWriters: RawWriters | undefined;
  /** Returns the changes of the watched kind of keys. */
  private readonly commits: () => Change[];

  constructor(
    private readonly cluster: SimCluster,
    private readonly log: CommitLog,
    prng: Prng,
  ) {
    const isRaw = cluster.deps.options.watched === "raw";
    this.commits = () => (isRaw ? log.rawHistory() : log.txnChanges());
    if (isRaw) this.rawWriters = new RawWriters(cluster, prng);
    this.watchers = Array.from(
      { length: WATCHERS },
      () => new Watcher(cluster, prng.pick(cluster.clientHosts), this.commits, prng),
    );
  }

  start(): void {
    this.rawWriters?.start();
    for (const watcher of this.watchers) {
      watcher.run().catch((error: unknown) => {
        watcher.problem = error;
      });
    }
  }

  stop(): void {
    this.rawWriters?.stop();
    for (const watcher of this.watchers) watcher.isErratic = false;
  }

  async readEverything(runUntil: RunUntil): Promise<void> {
    const { newestTs } = this.log;
    const isDone = ({ problem, watch }: Watcher): boolean =>
      problem !== undefined || (watch?.checkpoint ?? 0n) >= newestTs;
    const { livenessMaxUs } = this.cluster.deps.options;
    if (await runUntil(livenessMaxUs, () => this.watchers.every(isDone))) return;
    const shown = this.watchers.map(({ watch }) => watch?.checkpoint).join(", ");
    throw new CheckFailed("watch is live", `the checkpoints ${shown} stay below ${newestTs}`);
  }

  check(): void {
    const changes = this.commits();
    for (const { problem, readings } of this.watchers) {
      if (problem instanceof CheckFailed) throw problem;
      if (problem !== undefined) throw new CheckFailed("watch hides faults", `${problem}`);
      for (const reading of readings) {
        checkReading(reading, changes);
        this.rawWriters?.check(reading);
      }
    }
  }

  counts(): WorkloadCounts {
    const sum = (of: (watcher: Watcher) => number): number =>
      this.watchers.reduce((total, watcher) => total + of(watcher), 0);
    const commits = new Set(this.commits().map(({ commitTs }) => commitTs));
    const later = this.watchers
      .flatMap(({ readings }) => readings)
      .flatMap(({ changes, fromTs }) => changes.filter(({ timestamp }) => timestamp > fromTs));
    const feed = {
      watches: sum(({ readings }) => readings.length),
      resumed: sum(({ counts }) => counts.resumed),
      tooOld: sum(({ counts }) => counts.tooOld),
      ...(this.rawWriters && { leases: this.rawWriters.leases }),
      changes: later.length,
      expiries: later.filter(({ timestamp }) => !commits.has(timestamp)).length,
    };
    return { acknowledged: 0, acknowledgedHottest: 0, open: 0, staleReads: 0, feed };
  }
}
