/**
 * Two timestamps that PD keeps for SQL nodes: the external timestamp, at which statements read when a
 * session asks for it, and how far the stores have resolved theirs.
 * Source: pd server/server.go, server/cluster/cluster.go.
 */
import { err, ok, type Result } from "../../base/index.js";
import { isRemoved } from "../core/index.js";
import { externalTimestampChange, type Kv, loadExternalTimestamp } from "../storage/index.js";
import type { RaftCluster } from "./cluster.js";
import type { KvWriter } from "./kv_writer.js";

export class ExternalTimestamp {
  private current: bigint;

  constructor(
    private readonly clusterId: bigint,
    private readonly deps: { readonly kv: Kv; readonly kvWriter: KvWriter },
  ) {
    this.current = loadExternalTimestamp(deps.kv, clusterId);
  }

  /** Returns it; 0 if none was set. */
  async get(): Promise<bigint> {
    const ts = this.current;
    await this.deps.kvWriter.settled();
    return ts;
  }

  /** Sets it; it only grows, and is never ahead of `now`, a new timestamp. */
  async set(ts: bigint, now: bigint): Promise<Result<undefined, string>> {
    if (ts > now) return err("the external timestamp should not be larger than global ts");
    if (ts <= this.current) return err("the external timestamp should be larger than current external timestamp");
    this.current = ts;
    await this.deps.kvWriter.save([externalTimestampChange(this.clusterId, ts)]);
    return ok(undefined);
  }
}

/** How far each store has resolved its timestamps: replicas answer stale reads up to there. */
export class MinResolvedTs {
  private readonly reported = new Map<number, bigint>();

  constructor(private readonly cluster: RaftCluster) {}

  /** Notes the report of a store; returns what is wrong with it. */
  report(storeId: number, ts: bigint): string | undefined {
    const store = this.cluster.basic.getStore(storeId);
    if (store === undefined || isRemoved(store.meta)) {
      this.reported.delete(storeId);
      return `store ${storeId} not found`;
    }
    this.reported.set(storeId, ts);
    return undefined;
  }

  /** Returns the value of a store; 0 if it has reported none. */
  of(storeId: number): bigint {
    return this.reported.get(storeId) ?? 0n;
  }

  /**
   * Returns the least value of the stores that lead regions, all or those with `ids`; 0 if one of them
   * has reported none.
   */
  least(ids?: readonly number[]): bigint {
    const { basic } = this.cluster;
    const serving = basic.getStores().filter(({ meta }) => {
      const isWanted = ids === undefined || ids.includes(meta.id);
      return isWanted && !isRemoved(meta) && basic.storeLoad(meta.id).leaderCount > 0;
    });
    const values = serving.map(({ meta }) => this.of(meta.id));
    return values.reduce((min, ts) => (ts < min ? ts : min), values[0] ?? 0n);
  }
}
