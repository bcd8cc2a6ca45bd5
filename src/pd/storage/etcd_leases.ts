/** Which leases exist, and for how long each lives after its last sign of life. */
import { etcdserverpb, fromSignedBigInt, toBigInt } from "../../format/pb/index.js";
import { decodeValue } from "./endpoint/value.js";
import type { Kv, KvChange } from "./kv.js";

/** PERSISTED: after it the id in 16 hex digits. */
const LEASE_PREFIX = "/rutile/etcd/lease/";

export interface EtcdLease {
  readonly id: bigint;
  readonly ttlSeconds: bigint;
}

const pathOf = (id: bigint): string => LEASE_PREFIX + BigInt.asUintN(64, id).toString(16).padStart(16, "0");

export function loadLeases(kv: Kv): EtcdLease[] {
  const leases: EtcdLease[] = [];
  kv.loadPrefix(LEASE_PREFIX, (path, bytes) => {
    leases.push(
      decodeValue(path, bytes, (value) => {
        const { ID, TTL } = etcdserverpb.LeaseGrantRequest.decode(value);
        return { id: toBigInt(ID), ttlSeconds: toBigInt(TTL) };
      }),
    );
  });
  return leases;
}

export function leaseChange({ id, ttlSeconds }: EtcdLease, exists: boolean): KvChange {
  const record = { ID: fromSignedBigInt(id), TTL: fromSignedBigInt(ttlSeconds) };
  const value = etcdserverpb.LeaseGrantRequest.encode(record).finish();
  return { key: pathOf(id), value: exists ? value : undefined };
}
