/**
 * What the members understand (base/capabilities.ts). Rutile's PD keeps that account, and refuses stores that are too
 * old. TiKV's PD does neither, so there the stores follow the same rules themselves: they read each other's build ids
 * from PD's records of stores, and keep what is in use in PD's etcd.
 *
 * Invariants under such a PD:
 * - A use is read before the stores are listed, and a store registers before it, or a sender, reads the uses. So if a
 *   store joins during a first use, either the user sees the store and holds back, or the store is seen to be too old.
 * - `rawLostTs` rises only in a transaction that finds "raw-feed" unused.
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
import { etcdserverpb, fromBigInt, methodInfo, toBigInt, type Wire64 } from "../format/pb/index.js";
import { type CapabilityState, idFromPb, type PdFailure, type PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted } from "./convert.js";
import { isUnimplemented, unavailable } from "./failure.js";
import { getAllStores } from "./region.js";
import type { StoreRecord } from "./types.js";

const AGREE = methodInfo("rutilepb.Capabilities", "Agree");
const RANGE = methodInfo("etcdserverpb.KV", "Range");
const TXN = methodInfo("etcdserverpb.KV", "Txn");
const { CompareResult, CompareTarget } = etcdserverpb.Compare;

const RAW_FEED: Capability = "raw-feed";
const ANY_PD: Capability = "any-pd";
/** PERSISTED. Backups leave out what is below /pd/CLUSTER_ID/, because it belongs to one cluster. */
const folderOf = (clusterId: bigint): string => `/pd/${clusterId}/rutile`;
const USE = "/capabilities/";
const RAW_LOST_TS = "/raw_lost_ts";
/** A question writes once and reads again, unless other stores get in between. */
const ROUNDS_MAX = 8;

/** The account in etcd. */
interface Uses {
  readonly folder: string;
  /** May hold names that only a later version knows. */
  readonly names: readonly string[];
  readonly rawLostTs: bigint;
  /** Of `rawLostTs`; 0 if it has no key. */
  readonly revision: Wire64;
}

/** A store without "any-pd" never hears of a use: it would remove the history that "raw-feed" keeps. */
function isSafeFor(buildId: string, name: string): boolean {
  return understands(buildId, name) && (name !== RAW_FEED || understands(buildId, ANY_PD));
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
    if (!reply.ok) return isUnimplemented(reply.error) ? this.agreeInEtcd(wanted, rawLossTs) : reply;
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
      this.caller.options.log.error("nothing is sent to a store until it is upgraded; or remove it", fields);
    }
    return reply;
  }

  private async admit(store: Pick<StoreRecord, "address" | "gitHash" | "id">): Promise<PdReply<void>> {
    const uses = await this.readUses();
    if (!uses.ok) return isUnimplemented(uses.error) ? ok(undefined) : uses;
    const unknown = uses.value.names.filter((name) => !isSafeFor(store.gitHash, name));
    return unknown.length === 0 ? ok(undefined) : err({ kind: "refused", message: tooOldText(store, unknown) });
  }

  private async agreeInEtcd(wanted: readonly string[], rawLossTs: bigint): Promise<PdReply<CapabilityState[]>> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const uses = await this.readUses();
      if (!uses.ok) return uses;
      const stores = await getAllStores(this.caller, false);
      if (!stores.ok) return passing(stores.error);
      const { names, rawLostTs } = uses.value;
      const states = OWN_CAPABILITIES.map((name) => ({
        name,
        isInUse: names.includes(name),
        ...(name === RAW_FEED && rawLostTs > 0n && { rawLostTs }),
        lackingStoreIds: storesLacking(stores.value, name),
        unregisteredStoreIds: [],
      }));
      const fresh = states
        .filter(({ isInUse, lackingStoreIds, name }) => wanted.includes(name) && !isInUse && !lackingStoreIds.length)
        .map(({ name }) => name);
      const losesHistory = rawLossTs > rawLostTs && ![...names, ...fresh].includes(RAW_FEED);
      if (fresh.length === 0 && !losesHistory) {
        this.isInEtcd = true;
        return ok(states);
      }
      const written = await this.write(uses.value, fresh, losesHistory ? rawLossTs : undefined);
      if (!written.ok) return passing(written.error);
    }
    return err(unavailable("other stores keep changing the record of capabilities in PD's etcd"));
  }

  private async readUses(): Promise<PdReply<Uses>> {
    const leader = await this.caller.members.leader();
    if (!leader.ok) return passing(leader.error);
    const folder = folderOf(leader.value.clusterId);
    // "0" is the character after "/".
    const reply = await this.caller.callEtcd(RANGE, { key: utf8(`${folder}/`), rangeEnd: utf8(`${folder}0`) });
    if (!reply.ok) return passing(reply.error);
    const pairs = reply.value.kvs.map((pair) => ({ path: utf8Decode(pair.key).slice(folder.length), pair }));
    const lost = pairs.find(({ path }) => path === RAW_LOST_TS)?.pair;
    const text = lost === undefined ? "0" : utf8Decode(lost.value);
    if (!/^\d{1,19}$/.test(text)) {
      return err(unavailable(`${folder}${RAW_LOST_TS} in PD's etcd is not a timestamp; set it to a current one`));
    }
    const names = pairs.filter(({ path }) => path.startsWith(USE)).map(({ path }) => path.slice(USE.length));
    return ok({ folder, names, rawLostTs: BigInt(text), revision: lost?.modRevision ?? 0 });
  }

  /** The next read shows whether the transaction has succeeded. */
  private write({ folder, revision }: Uses, fresh: readonly string[], rawLostTs?: bigint): Promise<PdReply<unknown>> {
    const put = (path: string, value: string) => ({ requestPut: { key: utf8(folder + path), value: utf8(value) } });
    const isAt = (path: string, modRevision: Wire64) => {
      return { key: utf8(folder + path), target: CompareTarget.MOD, result: CompareResult.EQUAL, modRevision };
    };
    const success = fresh.map((name) => put(USE + name, "{}"));
    if (rawLostTs === undefined) return this.caller.callEtcd(TXN, { success });
    return this.caller.callEtcd(TXN, {
      compare: [isAt(USE + RAW_FEED, 0), isAt(RAW_LOST_TS, revision)],
      success: [...success, put(RAW_LOST_TS, `${rawLostTs}`)],
    });
  }
}
