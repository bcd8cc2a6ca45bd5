/** Committed versions written straight into an engine: far quicker than transactions. */

import type { Engine, WriteBatch } from "../../../src/engine/index.js";
import {
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";
import type { KvPair } from "../../../test/support/copr/plans.js";
import { KEYS_PER_BATCH, VERSION_TS } from "./data.js";

/** Adds a version as a committed transaction would have left it; by default one of long ago. */
export function putVersion(
  batch: WriteBatch,
  key: Uint8Array,
  shortValue: Uint8Array,
  ts: { readonly start: bigint; readonly commit: bigint } = VERSION_TS,
): void {
  const versioned = dataKey(keyAppendTs(keyFromRaw(key), ts.commit));
  const write = newWrite({ type: WRITE_TYPE.put, startTs: ts.start, shortValue });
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
