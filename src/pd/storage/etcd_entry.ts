/** One key of the etcd API with its revisions, and its protobuf form. */
import { fromBigInt, fromSignedBigInt, type mvccpb, toBigInt } from "../../format/pb/index.js";

export interface EtcdEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  /** Puts since the key was made. */
  readonly version: bigint;
  /** The key ends with this lease; 0n = with none. */
  readonly lease: bigint;
}

export function pairOf(entry: EtcdEntry): mvccpb.IKeyValue {
  return {
    key: entry.key,
    value: entry.value,
    createRevision: fromBigInt(entry.createRevision),
    modRevision: fromBigInt(entry.modRevision),
    version: fromBigInt(entry.version),
    ...(entry.lease !== 0n && { lease: fromSignedBigInt(entry.lease) }),
  };
}

export function entryOf(pair: mvccpb.KeyValue): EtcdEntry {
  return {
    key: pair.key,
    value: pair.value,
    createRevision: toBigInt(pair.createRevision),
    modRevision: toBigInt(pair.modRevision),
    version: toBigInt(pair.version),
    lease: toBigInt(pair.lease),
  };
}
