/**
 * PD's account of capabilities (base/capabilities.ts): which ones all members understand, and which
 * lasting ones the cluster has begun to use.
 *
 * Invariants:
 * - A capability comes into use only while every store understands it, and from that step on a store
 *   that does not is refused. So no store ever reads what it does not understand.
 * - A store hears that a capability is in use only when that is on disk.
 * - A store removes history of raw keys only up to a `rawLostTs` that is on disk, and no store can
 *   raise that once "raw-feed" is in use. So a watch that begins at or above it misses nothing.
 */
import {
  BUILD_ID,
  type Capability,
  type Logger,
  OWN_CAPABILITIES,
  rethrowAssertion,
  understands,
} from "../../base/index.js";
import type { CapabilityState } from "../../format/region/index.js";
import {
  type BasicCluster,
  checkCapabilities,
  type Refusal,
  type StoreDescriptor,
  storesLacking,
} from "../core/index.js";
import { type Kv, keyPath, loadRawLostTs, loadRecords, rawLostTsChange, recordChange } from "../storage/index.js";
import { KvWriter } from "./kv_writer.js";

const RAW_FEED: Capability = "raw-feed";

export interface CapabilityDeps {
  readonly kv: Kv;
  readonly basic: BasicCluster;
  readonly logger: Logger;
  /** Whether a store may know of a use that PD's data lacks. */
  readonly mayHaveForgotten: () => boolean;
  readonly onFatal: (error: Error) => void;
}

export class ClusterCapabilities {
  private readonly prefix: string;
  private readonly kvWriter: KvWriter;
  /** May hold names that only a later version of PD knows. */
  private readonly inUse: Set<string>;
  private rawLostTs: bigint;

  constructor(
    private readonly clusterId: bigint,
    private readonly deps: CapabilityDeps,
  ) {
    this.prefix = keyPath.capabilityPrefix(clusterId);
    this.kvWriter = new KvWriter(deps.kv, deps.onFatal);
    this.inUse = new Set(loadRecords(deps.kv, this.prefix, (name) => name));
    this.rawLostTs = loadRawLostTs(deps.kv, clusterId);
  }

  /** Returns why a store may not register, or undefined. */
  check(store: StoreDescriptor): Refusal | undefined {
    return checkCapabilities(store, this.inUse);
  }

  /** Takes over what a store remembers, which an old copy of PD's data may lack. */
  adopt(used: readonly string[], rawLostTs: bigint): void {
    this.loseRawHistory(rawLostTs);
    const lacking = OWN_CAPABILITIES.filter((name) => used.includes(name) && !this.inUse.has(name));
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    if (lacking.length > 0) this.use(lacking).catch(rethrowAssertion);
  }

  /**
   * Takes those of `wanted` into use that all members understand. Returns the state of each one.
   * `rawLossTs` counts only if the answer lets the store remove history.
   */
  async agree(wanted: readonly string[], rawLossTs = 0n): Promise<CapabilityState[]> {
    const { basic, mayHaveForgotten } = this.deps;
    const stores = basic.getStores();
    const fresh = [...new Set(wanted)].filter(
      (name) =>
        !this.inUse.has(name) &&
        understands(BUILD_ID, name) &&
        storesLacking(stores, name).lackingStoreIds.length === 0,
    );
    const isKept = this.inUse.has(RAW_FEED) || fresh.includes(RAW_FEED) || mayHaveForgotten();
    if (!isKept) this.loseRawHistory(rawLossTs);
    const saved = this.use(fresh);
    const { rawLostTs } = this;
    const states = OWN_CAPABILITIES.map((name) => ({
      name,
      isInUse: this.inUse.has(name),
      ...(mayHaveForgotten() && { isUncertain: true }),
      ...(name === RAW_FEED && rawLostTs > 0n && { rawLostTs }),
      ...storesLacking(stores, name),
    }));
    await saved;
    return states;
  }

  private loseRawHistory(ts: bigint): void {
    if (ts <= this.rawLostTs) return;
    this.rawLostTs = ts;
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    void this.kvWriter.save([rawLostTsChange(this.clusterId, ts)]);
  }

  private use(names: readonly string[]): Promise<void> {
    for (const name of names) {
      this.inUse.add(name);
      this.deps.logger.info("capability is in use: stores that lack it can no longer join", {
        name,
      });
    }
    return this.kvWriter.save(names.map((name) => recordChange(this.prefix, name, {})));
  }
}
