/**
 * Reads the newest values from the file of an etcd member that does not run. A member without a majority
 * answers no request, and etcd's own --force-new-cluster fails in several releases if a learner has ever joined.
 * Source: etcd server/storage/mvcc/revision.go.
 */
import { readFileSync } from "node:fs";
import { errorMessage, rethrowAssertion, TikvError, utf8Decode } from "../../../base/index.js";
import { mvccpb } from "../../../format/pb/index.js";
import { boltEntries } from "../../index.js";
import type { StoredMembers } from "../rules/versions.js";
import { minorOf } from "./program.js";

/** The key of a change is its revision. That of a deletion has one byte more. */
const REVISION_BYTES = 17;

/** Throws RUTILE:Host:Recover if the file is missing or damaged. */
export function readDatabase(path: string): Map<string, Uint8Array> {
  const values = new Map<string, Uint8Array>();
  try {
    for (const change of boltEntries(readFileSync(path), "key")) {
      const { key, value } = mvccpb.KeyValue.decode(change.value);
      if (change.key.length > REVISION_BYTES) values.delete(utf8Decode(key));
      else values.set(utf8Decode(key), value);
    }
  } catch (cause) {
    const text = `cannot read PD's data from ${path}: ${errorMessage(cause)}`;
    throw new TikvError("RUTILE:Host:Recover", text, { cause });
  }
  return values;
}

/** Returns undefined if the file is missing or damaged, which etcd itself reports. */
export function readMembers(path: string): StoredMembers | undefined {
  try {
    const file = readFileSync(path);
    const version = boltEntries(file, "cluster").find(({ key }) => utf8Decode(key) === "clusterVersion");
    const members = boltEntries(file, "members").map(({ key, value }) => {
      const { isLearner, peerURLs } = JSON.parse(utf8Decode(value));
      return { id: utf8Decode(key), peerUrl: String(peerURLs[0]), isLearner: isLearner === true };
    });
    const newest = boltEntries(file, "key").at(-1)?.key;
    return {
      members,
      clusterMinor: version && minorOf(utf8Decode(version.value)),
      revision: newest === undefined ? 0 : Number(Buffer.from(newest).readBigUInt64BE()),
    };
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
