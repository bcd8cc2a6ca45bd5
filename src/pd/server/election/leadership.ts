/** One period in which this PD leads: its lease, its services, and the calls that end with it. */
import { errorMessage, type MetricsRegistry } from "../../../base/index.js";
import { loadClusterId } from "../../storage/index.js";
import type { PdDeps } from "../deps.js";
import type { Membership } from "../member.js";
import type { PdOptions } from "../options.js";
import { agreedClock, ownClusterId, startTerm, type Term } from "../term.js";
import { awaitClock } from "../tso.js";
import { EtcdKv } from "./etcd_kv.js";
import { clusterLost } from "./known_cluster.js";
import type { LeaderLease } from "./leader_lease.js";

export class Leadership {
  /** Defined once the data is loaded. */
  term: Term | undefined;
  /** For how long loading kept this process from renewing its lease. */
  blockedMs = 0;
  /** Each ends a running call. */
  readonly calls = new Set<() => void>();
  private readonly collectors: (() => void)[] = [];
  private isOver = false;

  constructor(readonly lease: LeaderLease) {
    // Another PD may lead by then, and a call that waits for etcd would keep its client from that one.
    lease.onLapse = () => this.endCalls();
  }

  /** Serves until the lease is lost, and returns why. Rejects if the data cannot be loaded. */
  async run(options: PdOptions, deps: PdDeps, membership: Membership): Promise<string> {
    const { lease } = this;
    try {
      const kv = await EtcdKv.open(lease);
      // etcd may have changed since the election's state was read.
      const [expected, found] = [membership.clusterId, loadClusterId(kv) ?? 0n];
      if (expected !== 0n && found !== expected) throw clusterLost(lease.link.options, expected, found);
      const metrics = this.ownMetrics(deps.metrics);
      const own = { ...deps, metrics, onFatal: (error: Error) => lease.lose(errorMessage(error)) };
      const clusterId = await ownClusterId(kv, deps);
      await awaitClock(kv, clusterId, agreedClock(deps), lease.lost);
      if (lease.isLost) return await lease.lost;
      const beganMs = deps.clock.monotonicMs();
      const starting = startTerm(kv, clusterId, membership, options, own);
      this.blockedMs = deps.clock.monotonicMs() - beganMs;
      this.term = await starting;
      const { tso } = this.term.parts;
      lease.lastWrites = () => kv.opsOf(tso.close());
      deps.logger.info("pd leads", { name: options.name });
      return await lease.lost;
    } finally {
      this.isOver = true;
      this.endCalls();
      await lease.leave();
      await this.term?.stop();
      this.collect();
    }
  }

  /** Copies the state of this term into the metrics. */
  collect(): void {
    for (const collect of this.collectors) collect();
  }

  private endCalls(): void {
    for (const end of this.calls) end();
    this.calls.clear();
  }

  /** The registry must not keep a past term alive, nor show its gauges beside the next leader's. */
  private ownMetrics(registry: MetricsRegistry): MetricsRegistry {
    return {
      counter: (options) => registry.counter(options),
      histogram: (options) => registry.histogram(options),
      gauge: (options) => {
        const gauge = registry.gauge(options);
        return { set: (value, labels) => gauge.set(this.isOver ? 0 : value, labels) };
      },
      onCollect: (collect) => void this.collectors.push(collect),
    };
  }
}
