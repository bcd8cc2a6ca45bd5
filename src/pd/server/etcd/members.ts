/** etcdserverpb.Cluster and Maintenance: the members are the PDs, which look after themselves. */
import { createHash } from "node:crypto";
import { etcdserverpb, fromBigInt, fromSignedBigInt, toBigInt } from "../../../format/pb/index.js";
import { ALL_KEYS, type EtcdStore, pairOf } from "../../storage/index.js";
import type { Handlers } from "../grpc/unary.js";
import type { Membership } from "../member.js";
import { checkRevision } from "./kv.js";
import { REFUSAL } from "./refusals.js";

/** The etcd version whose API this follows; clients refuse versions they do not know. */
export const ETCD_VERSION = "3.4.31";

export interface EtcdDeps {
  readonly membership: Membership;
  readonly store: EtcdStore;
  readonly header: () => etcdserverpb.IResponseHeader;
}

/** Returns the methods of etcdserverpb.Cluster. */
export function etcdCluster({ header, membership }: EtcdDeps): Handlers<"etcdserverpb.Cluster"> {
  return {
    MemberList: () => {
      const members = membership.all().map(({ id, name, peerUrls, clientUrls }) => ({
        ID: fromBigInt(id),
        name,
        peerURLs: [...peerUrls],
        clientURLs: [...clientUrls],
      }));
      return { header: header(), members };
    },
  };
}

/** Returns a number that is the same for the same keys and values at a revision. */
function hashOf(store: EtcdStore, revision: bigint): number {
  const kvs = store.rangeAt(ALL_KEYS, ALL_KEYS, revision).map(pairOf);
  const content = etcdserverpb.RangeResponse.encode({ kvs }).finish();
  return createHash("sha256").update(content).digest().readUInt32BE(0);
}

/** Returns the unary methods of etcdserverpb.Maintenance. */
export function etcdMaintenance({ header, membership, store }: EtcdDeps): Handlers<"etcdserverpb.Maintenance"> {
  return {
    Status: () => {
      const { revision, size } = store;
      const index = fromBigInt(revision);
      return {
        header: header(),
        version: ETCD_VERSION,
        leader: fromBigInt(membership.self().id),
        raftTerm: 1,
        raftIndex: index,
        raftAppliedIndex: index,
        dbSize: size,
        dbSizeInUse: size,
      };
    },
    // There never is an alarm: a full store refuses puts by itself, and PD stops when its disk fails.
    Alarm: ({ action }) => {
      if (action === etcdserverpb.AlarmRequest.AlarmAction.ACTIVATE) throw REFUSAL.noAlarms();
      return { alarms: [] };
    },
    // The engine gives space back by itself.
    Defragment: () => ({}),
    Hash: () => ({ header: header(), hash: hashOf(store, store.revision) }),
    HashKV: ({ revision }) => {
      const wanted = toBigInt(revision) || store.revision;
      checkRevision(store, wanted);
      return {
        header: header(),
        hash: hashOf(store, wanted),
        compactRevision: fromSignedBigInt(store.history.compacted),
        hashRevision: fromSignedBigInt(wanted),
      };
    },
  };
}
