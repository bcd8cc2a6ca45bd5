/**
 * PD's account of capabilities (base/capabilities.ts): which ones all members understand, and which
 * lasting ones the cluster has begun to use.
 *
 * Invariants:
 * - A capability comes into use only while every store understands it, and from that step on a store
 *   that does not is refused. So no store ever reads what it does not understand.
 * - A store hears that a capability is in use only when that is on disk.
 */
import { BUILD_ID, type Logger, OWN_CAPABILITIES, understands } from "../../base/index.js";
import type { CapabilityState } from "../../region/index.js";
import {
  type BasicCluster,
  checkCapabilities,
  type Refusal,
  type StoreDescriptor,
  storesLacking,
} from "../core/index.js";
import { type Kv, keyPath, loadRecords, recordChange } from "../storage/index.js";
import { KvWriter } from "./kv_writer.js";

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

  constructor(
    clusterId: bigint,
    private readonly deps: CapabilityDeps,
  ) {
    this.prefix = keyPath.capabilityPrefix(clusterId);
    this.kvWriter = new KvWriter(deps.kv, deps.onFatal);
    this.inUse = new Set(loadRecords(deps.kv, this.prefix, (name) => name));
  }

  /** Returns why a store may not register, or undefined. */
  check(store: StoreDescriptor): Refusal | undefined {
    return checkCapabilities(store, this.inUse);
  }

  /** Takes over the uses that a store remembers, which an old copy of PD's data may lack. */
  adopt(used: readonly string[]): void {
    const lacking = OWN_CAPABILITIES.filter((name) => used.includes(name) && !this.inUse.has(name));
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    if (lacking.length > 0) this.use(lacking).catch(() => {});
  }

  /** Takes those of `wanted` into use that all members understand. Returns the state of each one. */
  async agree(wanted: readonly string[]): Promise<CapabilityState[]> {
    const { basic, mayHaveForgotten } = this.deps;
    const stores = basic.getStores();
    const fresh = [...new Set(wanted)].filter(
      (name) =>
        !this.inUse.has(name) &&
        understands(BUILD_ID, name) &&
        storesLacking(stores, name).lackingStoreIds.length === 0,
    );
    const saved = this.use(fresh);
    const states = OWN_CAPABILITIES.map((name) => ({
      name,
      isInUse: this.inUse.has(name),
      ...(mayHaveForgotten() && { isUncertain: true }),
      ...storesLacking(stores, name),
    }));
    await saved;
    return states;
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
