/** The stored records of restores: these bytes stay readable, and data without them opens. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../src/base/index.js";
import { rutilepb } from "../../../src/format/pb/index.js";
import {
  isUnfinished,
  marksFromPb,
  marksToPb,
  mergeMarks,
  NO_MARKS,
  NO_RESTORE,
} from "../../../src/format/region/index.js";
import { rosterFromPb } from "../../../src/pd/membership/wire.js";
import { lineageChange, loadLineage, loadRestoreTimes, restoreTimesChanges } from "../../../src/pd/storage/index.js";
import { memoryKv } from "../../support/pd/fake_cluster.js";

const bytes = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
const TIMES = { beganTs: 9n, endedTs: 5n };
const RECORDS = [
  { key: "/pd/7/restore/began_ts", value: bytes("0000000000000009") },
  { key: "/pd/7/restore/ended_ts", value: bytes("0000000000000005") },
  { key: "/pd/7/restoring", value: utf8("1") },
  { key: "/pd/7/restore/lineage", value: utf8("11,12") },
];

test("PD reads and writes its records, and has none at first", async () => {
  const kv = memoryKv();
  assert.equal([loadRestoreTimes(kv, 7n), loadLineage(kv, 7n)], [NO_RESTORE, []]);
  await kv.save(RECORDS);
  assert.equal([loadRestoreTimes(kv, 7n), loadLineage(kv, 7n)], [TIMES, [11n, 12n]]);
  const written = [...restoreTimesChanges(7n, TIMES), lineageChange(7n, [11n, 12n])];
  const [actual, expected] = [written, RECORDS].map((records) =>
    records.map(({ key, value }) => [key, value && toHex(value)]),
  );
  assert.equal(actual, expected);
});

test("a restore that an older PD has begun or ended counts", async () => {
  const kv = memoryKv();
  await kv.save([{ key: "/pd/7/restoring", value: utf8("1") }]);
  assert.ok(isUnfinished(loadRestoreTimes(kv, 7n)));
  await kv.save([...RECORDS, { key: "/pd/7/restoring", value: undefined }]);
  assert.equal(loadRestoreTimes(kv, 7n), { beganTs: 9n, endedTs: 9n });
});

test("a store's marks keep the times, whatever an older PD or a late message says", () => {
  const marks = marksFromPb(rutilepb.Marks.decode(bytes("38094005")));
  assert.equal(marks, { ...NO_MARKS, restore: TIMES });
  assert.ok(toHex(rutilepb.Marks.encode(marksToPb(marks)).finish()).endsWith("38094005"));
  assert.equal(marksFromPb(rutilepb.Marks.decode(bytes(""))), NO_MARKS);
  assert.equal(mergeMarks(marks, NO_MARKS), marks);
  const ended = { ...NO_MARKS, restore: { beganTs: 9n, endedTs: 12n } };
  assert.equal(mergeMarks(ended, marks), ended);
});

test("a roster has the lineage", () => {
  assert.equal(rosterFromPb(rutilepb.Roster.decode(bytes("0a01373a023131"))).lineage, ["11"]);
  assert.is(rosterFromPb(rutilepb.Roster.decode(bytes("0a0137"))).lineage, undefined);
});

test.run();
