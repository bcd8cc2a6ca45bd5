/**
 * Addresses of stores. PD is asked once; the address is kept until a connection to it fails.
 * Source: tikv src/server/resolve.rs.
 */
import type { SchedulePort } from "../../raftstore/index.js";
import type { RaftCounters } from "./metrics.js";

/**
 * "removed": PD has removed the store for good. "failed": the address is not known now; ask again
 * later.
 */
export type Resolved = { readonly address: string } | "removed" | "failed";

export class StoreResolver {
  private readonly known = new Map<number, string>();
  /** Running requests to PD; concurrent callers share one. */
  private readonly asked = new Map<number, Promise<Resolved>>();

  constructor(
    private readonly pd: Pick<SchedulePort, "getStoreAddress">,
    private readonly counters: RaftCounters,
  ) {}

  /** Returns the address of a store. Never rejects. */
  async resolve(storeId: number): Promise<Resolved> {
    const address = this.known.get(storeId);
    if (address !== undefined) return { address };
    const asked = this.asked.get(storeId) ?? this.ask(storeId);
    this.asked.set(storeId, asked);
    return asked;
  }

  /** Forgets the address of a store that did not answer: it may have moved. */
  forget(storeId: number): void {
    this.known.delete(storeId);
  }

  private async ask(storeId: number): Promise<Resolved> {
    const { resolved } = this.counters;
    resolved.resolve++;
    try {
      const reply = await this.pd.getStoreAddress(storeId);
      if (!reply.ok) {
        if (reply.error.kind === "storeTombstone") return this.removed();
        resolved.failed++;
        return "failed";
      }
      if (reply.value.removed) return this.removed();
      resolved.success++;
      this.known.set(storeId, reply.value.address);
      return { address: reply.value.address };
    } finally {
      this.asked.delete(storeId);
    }
  }

  private removed(): Resolved {
    this.counters.resolved.tombstone++;
    return "removed";
  }
}
