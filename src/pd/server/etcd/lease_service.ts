/** The unary methods of etcdserverpb.Lease. */
import { type etcdserverpb, fromSignedBigInt, toBigInt } from "../../../format/pb/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { Handlers } from "../grpc/unary.js";
import type { Lessor } from "./lessor.js";
import { REFUSAL } from "./refusals.js";

/** Stands for the time of a lease that does not exist. */
const GONE = -1;

export function etcdLeaseHandlers(
  lessor: Lessor,
  store: EtcdStore,
  header: () => etcdserverpb.IResponseHeader,
): Handlers<"etcdserverpb.Lease"> {
  return {
    LeaseGrant: ({ ID, TTL }) => {
      const { id, ttlSeconds } = lessor.grant(toBigInt(ID), toBigInt(TTL));
      return { header: header(), ID: fromSignedBigInt(id), TTL: fromSignedBigInt(ttlSeconds) };
    },
    LeaseRevoke: ({ ID }) => {
      if (!lessor.revoke(toBigInt(ID))) throw REFUSAL.leaseNotFound();
      return { header: header() };
    },
    LeaseTimeToLive: ({ ID, keys }) => {
      const id = toBigInt(ID);
      const found = lessor.find(id);
      if (found === undefined) return { header: header(), ID, TTL: GONE };
      return {
        header: header(),
        ID,
        TTL: fromSignedBigInt(found.leftSeconds),
        grantedTTL: fromSignedBigInt(found.lease.ttlSeconds),
        keys: keys ? store.keysOf(id) : [],
      };
    },
    LeaseLeases: () => {
      const leases = lessor.all().map(({ id }) => ({ ID: fromSignedBigInt(id) }));
      return { header: header(), leases };
    },
  };
}
