/** Committed versions written straight into an engine: far quicker than transactions. */
import {
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  WRITE_TYPE,
} from "../../../src/codec/index.js";
import type { Engine, WriteBatch } from "../../../src/engine/index.js";
import type { KvPair } from "../../../test/support/copr/plans.js";
import { KEYS_PER_BATCH, VERSION_TS } from "./data.js";

/** Adds a version as a transaction committed long ago would have left it. */
export function putVersion(batch: WriteBatch, key: Uint8Array, shortValue: Uint8Array): void {
  const versioned = dataKey(keyAppendTs(keyFromRaw(key), VERSION_TS.commit));
  const write = newWrite({ type: WRITE_TYPE.put, startTs: VERSION_TS.start, shortValue });
  batch.put("write", versioned, encodeWrite(write));
}

/** Writes pairs with short values, and compacts: reads then meet one sorted run and no memtable. */
export async function writeVersions(engine: Engine, pairs: Iterable<KvPair>): Promise<void> {
  const batch = engine.newWriteBatch();
  for (const { key, value } of pairs) {
    putVersion(batch, key, value);
    if (batch.count < KEYS_PER_BATCH) continue;
    await engine.write(batch, { sync: false });
    batch.clear();
  }
  await engine.write(batch, { sync: false });
  await engine.compact();
}
