/** Keyspaces on disk, and in messages: PD writes the same one. */
import { fromSignedBigInt, keyspacepb, toBigInt } from "../../../format/pb/index.js";
import { KEYSPACE_STATES, type Keyspace } from "../../keyspace/index.js";
import type { Kv, KvChange } from "../kv.js";
import { keyPath } from "./key_path.js";
import { decodeValue } from "./value.js";

const ID_DIGITS = 8;

export function keyspaceToPb(keyspace: Keyspace): keyspacepb.IKeyspaceMeta {
  return {
    id: keyspace.id,
    name: keyspace.name,
    state: KEYSPACE_STATES.indexOf(keyspace.state),
    createdAt: fromSignedBigInt(BigInt(keyspace.createdAt)),
    stateChangedAt: fromSignedBigInt(BigInt(keyspace.stateChangedAt)),
    config: { ...keyspace.config },
  };
}

function keyspaceFromPb(meta: keyspacepb.KeyspaceMeta): Keyspace {
  return {
    id: meta.id ?? 0,
    name: meta.name,
    state: KEYSPACE_STATES[meta.state] ?? "ENABLED",
    createdAt: Number(toBigInt(meta.createdAt)),
    stateChangedAt: Number(toBigInt(meta.stateChangedAt)),
    config: { ...meta.config },
  };
}

export function keyspaceChange(clusterId: bigint, keyspace: Keyspace): KvChange {
  const value = keyspacepb.KeyspaceMeta.encode(keyspaceToPb(keyspace)).finish();
  const name = String(keyspace.id).padStart(ID_DIGITS, "0");
  return { key: `${keyPath.keyspacePrefix(clusterId)}${name}`, value };
}

/** Returns what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
export function loadKeyspaces(kv: Kv, clusterId: bigint): readonly Keyspace[] {
  const found: Keyspace[] = [];
  kv.loadPrefix(keyPath.keyspacePrefix(clusterId), (key, bytes) => {
    const read = (value: Uint8Array): Keyspace => keyspaceFromPb(keyspacepb.KeyspaceMeta.decode(value));
    found.push(decodeValue(key, bytes, read));
  });
  return found;
}
