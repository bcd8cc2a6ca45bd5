/**
 * What the members understand (base/capabilities.ts). Rutile's PD keeps that account, and refuses stores that are too
 * old. TiKV's PD does neither, so there the stores follow the same rules themselves: they read each other's build ids
 * from PD's records of stores, and keep what is in use in PD's etcd.
 *
 * Invariant under such a PD: a use is read before the stores are listed, and a store registers before it, or a sender,
 * reads the uses. So if a store joins during a first use, either the user sees the store and holds back, or the store
 * is seen to be too old.
 *
 * "raw-feed" stays off there. A store of an earlier version removes the history of raw keys without a record, before an
 * upgrade or after a downgrade, and a watch would silently miss those changes.
 */
import {
  BUILD_ID,
  type Capability,
  err,
  OWN_CAPABILITIES,
  ok,
  tooOldText,
  understands,
  utf8,
  utf8Decode,
} from "../base/index.js";
import { fromBigInt, methodInfo, toBigInt } from "../format/pb/index.js";
import { type CapabilityState, idFromPb, type PdFailure, type PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted } from "./convert.js";
import { isUnimplemented, unavailable } from "./failure.js";
import { getAllStores } from "./region.js";
import type { StoreRecord } from "./types.js";

const AGREE = methodInfo("rutilepb.Capabilities", "Agree");
const RANGE = methodInfo("etcdserverpb.KV", "Range");
const TXN = methodInfo("etcdserverpb.KV", "Txn");

const RAW_FEED: Capability = "raw-feed";
const ANY_PD: Capability = "any-pd";
/** PERSISTED. Backups leave out what is below /pd/CLUSTER_ID/, because it belongs to one cluster. */
const folderOf = (clusterId: bigint): string => `/pd/${clusterId}/rutile`;
const USE = "/capabilities/";

/** The account in etcd. */
interface Uses {
  readonly folder: string;
  /** May hold names that only a later version knows. */
  readonly names: readonly string[];
}

/** A store that is down or is being removed counts, because it may come back and read its regions' logs. */
function storesLacking(stores: readonly StoreRecord[], name: string): number[] {
  return stores
    .filter(({ gitHash, removed }) => !removed && !(understands(gitHash, name) && understands(gitHash, ANY_PD)))
    .map(({ id }) => id)
    .sort((a, b) => a - b);
}

/** A store takes a refusal to mean that nothing is in use. That holds only if PD has no etcd API. */
function passing(failure: PdFailure): PdReply<never> {
  return err(failure.kind === "refused" && !isUnimplemented(failure) ? unavailable(failure.message) : failure);
}

export class CapabilityCalls {
  /** Whether the last answer came from the account in etcd, so that PD admits stores of any version. */
  isInEtcd = false;
  /** The stores whose exclusion has been logged; at most all that PD knows. */
  private readonly excluded = new Set<number>();

  constructor(private readonly caller: PdCaller) {}

  /** See PdClient.agreeOnCapabilities. */
  async agree(wanted: readonly string[], rawLossTs: bigint, unloggedMs: number): Promise<PdReply<CapabilityState[]>> {
    const body = { wanted, rawLossTs: fromBigInt(rawLossTs), unloggedMs };
    const reply = await this.caller.call(AGREE, (header) => ({ header, ...body }));
    if (!reply.ok) {
      // That is all a client ever asks for, and access rules may keep it out of etcd.
      const isForRawFeed = wanted.length === 1 && wanted[0] === RAW_FEED;
      return isUnimplemented(reply.error) && !isForRawFeed ? this.agreeInEtcd(wanted) : reply;
    }
    this.isInEtcd = false;
    return converted(() =>
      reply.value.capabilities.map(
        ({ name, isDemanded, isInUse, isUncertain, rawLostTs, lackingStoreIds, unregisteredStoreIds }) => ({
          name,
          isInUse,
          ...(isUncertain && { isUncertain }),
          ...(isDemanded && { isDemanded }),
          ...(toBigInt(rawLostTs) > 0n && { rawLostTs: toBigInt(rawLostTs) }),
          lackingStoreIds: lackingStoreIds.map((id) => idFromPb(id)),
          unregisteredStoreIds: unregisteredStoreIds.map((id) => idFromPb(id)),
        }),
      ),
    );
  }

  /** Refuses this process, as the given store, if a later version has used something that it does not understand. */
  admitOwn(id: number, address: string): Promise<PdReply<void>> {
    return this.admit({ id, address, gitHash: BUILD_ID });
  }

  /** Refuses another store that is too old for what is in use, and logs that once. Nothing may be sent to it. */
  async admitOther(store: StoreRecord): Promise<PdReply<void>> {
    const isCurrent = OWN_CAPABILITIES.every((name) => understands(store.gitHash, name));
    const reply = isCurrent ? ok(undefined) : await this.admit(store);
    if (reply.ok) this.excluded.delete(store.id);
    else if (reply.error.kind === "refused" && !this.excluded.has(store.id)) {
      this.excluded.add(store.id);
      const fields = { store_id: store.id, reason: reply.error.message };
      this.caller.options.log.error("nothing is sent to a store until it is upgraded or leaves the cluster", fields);
    }
    return reply;
  }

  private async admit(store: Pick<StoreRecord, "address" | "gitHash" | "id">): Promise<PdReply<void>> {
    const uses = await this.readUses();
    if (!uses.ok) return isUnimplemented(uses.error) ? ok(undefined) : uses;
    const unknown = uses.value.names.filter((name) => !understands(store.gitHash, name));
    return unknown.length === 0 ? ok(undefined) : err({ kind: "refused", message: tooOldText(store, unknown) });
  }

  private async agreeInEtcd(wanted: readonly string[]): Promise<PdReply<CapabilityState[]>> {
    const uses = await this.readUses();
    if (!uses.ok) return uses;
    const stores = await getAllStores(this.caller, false);
    if (!stores.ok) return passing(stores.error);
    const { folder, names } = uses.value;
    const states = OWN_CAPABILITIES.filter((name) => name !== RAW_FEED).map((name) => ({
      name,
      isInUse: names.includes(name),
      lackingStoreIds: storesLacking(stores.value, name),
      unregisteredStoreIds: [],
    }));
    const success = states
      .filter(({ isInUse, lackingStoreIds, name }) => wanted.includes(name) && !isInUse && !lackingStoreIds.length)
      .map(({ name }) => ({ requestPut: { key: utf8(folder + USE + name), value: utf8("{}") } }));
    if (success.length === 0) {
      this.isInEtcd = true;
      return ok(states);
    }
    const written = await this.caller.callEtcd(TXN, { success });
    // The stores are listed again after the use is written; see the invariant.
    return written.ok ? this.agreeInEtcd([]) : passing(written.error);
  }

  private async readUses(): Promise<PdReply<Uses>> {
    const leader = await this.caller.members.leader();
    if (!leader.ok) return passing(leader.error);
    const folder = folderOf(leader.value.clusterId);
    // "0" is the character after "/".
    const reply = await this.caller.callEtcd(RANGE, { key: utf8(`${folder}/`), rangeEnd: utf8(`${folder}0`) });
    if (!reply.ok) return passing(reply.error);
    const paths = reply.value.kvs.map(({ key }) => utf8Decode(key).slice(folder.length));
    return ok({ folder, names: paths.filter((path) => path.startsWith(USE)).map((path) => path.slice(USE.length)) });
  }
}
