/**
 * Buries the stores that other stores remember as removed, and this PD does not.
 *
 * A removed store must stay out: after an unsafe recovery it has replicas that others have replaced. But
 * that recovery may have given up this PD's host too. Then the host must stop, and these stores must stay as
 * they are, because only they have the last writes of its side. A burial cannot be undone, so it waits
 * for the word of every host that could know of such a fork.
 */
import { type Logger, rethrowAssertion } from "../../../base/index.js";
import { type BasicCluster, buriedStore, isRemoved, type StoreInfo } from "../../core/index.js";
import { type KvChange, storeChange } from "../../storage/index.js";

export interface SilentHost {
  readonly address: string;
  /** Empty if it has no store. */
  readonly storeAddress: string;
}

/**
 * Calls all other hosts, and returns those that do not answer. Returns undefined if this one stops, as when
 * they have gone on without it. Never rejects.
 */
export type MeetHosts = () => Promise<readonly SilentHost[] | undefined>;

export interface RemovalDeps {
  readonly logger: Logger;
  readonly basic: BasicCluster;
  readonly save: (changes: readonly KvChange[]) => Promise<void>;
  /** Undefined for a PD that is no host. */
  readonly meetHosts?: MeetHosts | undefined;
}

export class RememberedRemovals {
  private readonly storeIds = new Set<number>();
  private isMeeting = false;
  private hasWarned = false;

  constructor(
    private readonly clusterId: bigint,
    private readonly deps: RemovalDeps,
  ) {}

  /** Takes the list of a store. One that names the store itself comes from the other side of a fork. */
  note(reporterId: number, removedIds: readonly number[]): void {
    if (removedIds.includes(reporterId)) return;
    for (const id of removedIds) this.storeIds.add(id);
  }

  /** Buries what it may. Every report of a store calls it, so a host that was silent is asked again. */
  settle(): void {
    const { meetHosts } = this.deps;
    const ids = this.presentAmong([...this.storeIds]).map(({ meta }) => meta.id);
    if (ids.length === 0 || this.isMeeting) return;
    if (meetHosts === undefined) {
      this.bury(ids);
      return;
    }
    this.isMeeting = true;
    void meetHosts().then((silent) => {
      // A host that stops meets nobody again.
      if (silent === undefined) return;
      this.isMeeting = false;
      const named = this.presentAmong(ids).map(({ meta }) => meta.address);
      const awaited = silent.filter(({ storeAddress }) => !named.includes(storeAddress));
      if (awaited.length === 0) this.bury(ids);
      else this.warnOnce(ids, awaited);
    });
  }

  private presentAmong(storeIds: readonly number[]): StoreInfo[] {
    const known = storeIds.flatMap((id) => this.deps.basic.getStore(id) ?? []);
    return known.filter(({ meta }) => !isRemoved(meta));
  }

  private bury(storeIds: readonly number[]): void {
    const { basic, logger, save } = this.deps;
    for (const store of this.presentAmong(storeIds)) {
      const buried = buriedStore(store);
      basic.putStore(buried);
      logger.warn("store was removed after pd's data was copied", { store_id: store.meta.id });
      // A failed write ends PD; nothing waits for this one.
      save([storeChange(this.clusterId, buried.meta)]).catch(rethrowAssertion);
    }
  }

  private warnOnce(storeIds: readonly number[], hosts: readonly SilentHost[]): void {
    if (this.hasWarned) return;
    this.hasWarned = true;
    this.deps.logger.warn("a store remembers stores as removed; they stay until these hosts answer", {
      store_ids: storeIds.join(","),
      hosts: hosts.map(({ address }) => address).join(","),
    });
  }
}
