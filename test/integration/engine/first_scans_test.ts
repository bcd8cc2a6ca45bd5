/**
 * Scans that begin together after a start share one pass over the dead keys before their rows.
 * @alone
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, Prng, utf8 } from "../../../src/base/index.js";
import { openEngine, rangeCacheLimits } from "../../../src/engine/index.js";
import { API_VERSION, dataKey, keyAppendTs, keyFromRaw, rawValueSuffix } from "../../../src/format/codec/index.js";
import { DEAD_SPAN_DEFAULTS } from "../../../src/store/storage/dead/dead_spans.js";
import { History } from "../../support/cliffs/history.js";
import { readsOf } from "../../support/cliffs/reads.js";
import { workOf } from "../../support/cliffs/work.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { tmpDir } from "../../support/tmp.js";
import { enc, mustOk, newDetails, type TxnSetup, txnContext, withTxnRegions } from "../../support/txn/regions.js";

const binding = bindingOfEnvironment();
const check = bindingPresent(binding) ? test : test.skip;
const [ROWS, DEPTH, SCANS] = [20, 1500, 16];
const DEAD_ENTRIES = 2 * ROWS * DEPTH;

/** Puts half of the dead entries at each end of the rows, as the past "range deleted" does for transactions. */
function deleteRawKeys({ engine, prefix }: History): Promise<void> {
  const batch = engine.newWriteBatch();
  const deleted = rawValueSuffix(API_VERSION.V2, undefined, true);
  for (let i = 0; i < DEAD_ENTRIES; i++)
    batch.put("default", dataKey(keyAppendTs(keyFromRaw(utf8(`${prefix}${i % 2 ? 0 : 9}/${i}`)), 5n)), deleted);
  return engine.write(batch, { sync: false });
}

async function afterStart(isRaw: boolean, use: (setup: TxnSetup, history: History) => Promise<void>): Promise<void> {
  const engine = await openEngine({
    path: tmpDir("first_scans"),
    binding,
    onFatal: (error) => assert.unreachable(error.message),
    blockCacheBytes: MIB,
    writeBufferBytes: 8 * MIB,
    rangeCache: rangeCacheLimits(MIB),
  });
  const past = isRaw
    ? ({ past: "raw overwritten", depth: 1 } as const)
    : ({ past: "range deleted", depth: DEPTH } as const);
  const history = new History(engine, { ...past, rows: ROWS, valueBytes: 10, order: "ascending" }, new Prng(1n << 40n));
  await history.store();
  if (isRaw) await deleteRawKeys(history);
  // The clock stands still, so only this lets scans be surveyed.
  const options = { deadSpans: { ...DEAD_SPAN_DEFAULTS, sampleMs: 0 }, ...(isRaw && { apiVersion: API_VERSION.V2 }) };
  await withTxnRegions((setup) => use(setup, history), options, undefined, undefined, engine);
}

for (const kind of ["scan", "reverse scan", "query", "raw scan", "raw reverse scan"])
  check(`${kind}: ${SCANS} at once share the pass over the dead entries`, () =>
    afterStart(kind.startsWith("raw"), async (setup, history) => {
      const read = readsOf(setup, history)[kind] as () => Promise<number>;
      const { entries } = await workOf(() => Promise.all(Array.from({ length: SCANS }, read)));
      // Each reads a few steps into both gaps before it waits, and the steps of a query are long.
      const ownEntries = kind === "query" ? 48_000 : 8000;
      assert.ok(entries < 3 * DEAD_ENTRIES + SCANS * ownEntries, `${entries} entries`);
    }),
  );

check("keys that are written among the dead ones meanwhile are found by later timestamps only", () =>
  afterStart(false, async ({ regions, right, storage }, history) => {
    const scanAt = async (version: bigint): Promise<number> => {
      const range = { startKey: enc("row/"), endKey: enc("row/~"), limit: 256, reverse: false };
      const request = { ...range, keyOnly: false, sampleStep: 0, version };
      return mustOk(await storage.txn.scan(txnContext(regions, right), request, newDetails())).length;
    };
    const scans = [];
    for (let added = 0; added < 8; added++) {
      scans.push(scanAt(history.now), scanAt(history.now));
      await history.update([`row/0/${2 * added + 1}/1500`]);
    }
    const expected = scans.map((_, i) => ROWS + (i >> 1));
    assert.equal(await Promise.all(scans), expected);
  }),
);

test.run();
