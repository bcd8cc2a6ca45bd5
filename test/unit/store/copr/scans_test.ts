/** Scans over every shape of key and index entry that TiDB writes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, fromHex, utf8 } from "../../../../src/base/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { TYPE } from "../../../../src/store/copr/field_type.js";
import { PlanError } from "../../../../src/store/copr/index.js";
import { encodeI64 } from "../../../support/copr/i64.js";
import {
  arraySource,
  clusteredKey,
  indexKey,
  intDatum,
  type KvPair,
  rowKey,
  runPlan,
  textDatum,
} from "../../../support/copr/plans.js";
import { intCell, newRow } from "../../../support/copr/rows.js";

const int = (columnId: number, more: tipb.IColumnInfo = {}): tipb.IColumnInfo => ({
  columnId,
  tp: TYPE.longlong,
  ...more,
});
const text = (columnId: number, collation: number): tipb.IColumnInfo => ({
  columnId,
  tp: TYPE.varchar,
  collation,
});
const PK = int(1, { pkHandle: true });
const UNSIGNED_PK = int(1, { pkHandle: true, flag: 32 });
const ROW_ID = int(-1, { pkHandle: true });
const [PARTITION, PHYSICAL_TABLE] = [int(-2), int(-3)];

const NULL = Uint8Array.of(0);
const NOT_UNIQUE = utf8("0");
const CLUSTERED = fromHex("007d01");
const KEYSPACE = fromHex("7800002a");
const partition = (id: number): Uint8Array => concatBytes(fromHex("7e"), encodeI64(BigInt(id)));
const handle = (value: bigint): Uint8Array => fromHex(BigInt.asUintN(64, value).toString(16).padStart(16, "0"));
const commonHandle = (datums: Uint8Array): Uint8Array => concatBytes(Uint8Array.of(0x7f, 0, datums.length), datums);

interface Shape {
  readonly columns: tipb.IColumnInfo[];
  readonly primaryColumnIds?: number[];
  readonly key: Uint8Array[];
  readonly value: Uint8Array[];
  /** The row, or the error. */
  readonly expected: (string | null)[] | RegExp;
}

function scanned(scan: tipb.IExecutor, columns: number, pair: KvPair): unknown {
  const offsets = Array.from({ length: columns }, (_, i) => i);
  const { response, rows } = runPlan([scan], offsets, arraySource([pair]));
  return response.error?.msg ?? rows[0];
}

function check(scan: tipb.IExecutor, key: Uint8Array, { columns, expected, value }: Shape): void {
  for (const prefix of [new Uint8Array(), KEYSPACE]) {
    const pair = { key: concatBytes(prefix, key), value: concatBytes(...value) };
    const got = scanned(scan, columns.length, pair);
    if (expected instanceof RegExp) assert.match(String(got), expected);
    else assert.equal(got, expected);
  }
}

const spacesCell = (count: number): Uint8Array =>
  count < 256 ? Uint8Array.of(count) : Uint8Array.of(count, count >> 8);

const ENTRIES: Readonly<Record<string, Shape>> = {
  "the primary key in the middle is a column of the index": {
    columns: [int(2), PK, int(3)],
    key: [7, 1, 3, 1].map(intDatum),
    value: [NOT_UNIQUE],
    expected: ["7", "1", "3"],
  },
  "the primary key comes first, and again as the handle": {
    columns: [PK, int(2), PK, PHYSICAL_TABLE],
    key: [4, 9, 4].map(intDatum),
    value: [NOT_UNIQUE],
    expected: ["4", "9", "4", "45"],
  },
  "the primary key in the middle is restored by its id": {
    columns: [text(2, -45), PK, int(3)],
    key: [textDatum("key"), intDatum(-6), intDatum(8), intDatum(-6)],
    value: [
      NULL,
      newRow([
        [2, utf8("Text")],
        [1, intCell(-6)],
        [3, intCell(8)],
      ]),
    ],
    expected: ["Text", "-6", "8"],
  },
  "a negative handle in the value": {
    columns: [int(2), PK],
    key: [intDatum(5)],
    value: [handle(-(2n ** 63n))],
    expected: ["5", "-9223372036854775808"],
  },
  "a negative handle after restored text": {
    columns: [text(2, -45), PK],
    key: [textDatum("key")],
    value: [fromHex("08"), newRow([[2, utf8("Text")]]), handle(-3n)],
    expected: ["Text", "-3"],
  },
  "a large unsigned handle in the value": {
    columns: [int(2), UNSIGNED_PK],
    key: [intDatum(5)],
    value: [handle(2n ** 64n - 2n), utf8("1")],
    expected: ["5", "18446744073709551614"],
  },
  "a large unsigned handle in the key": {
    columns: [int(2), UNSIGNED_PK],
    key: [NULL, intDatum(-2)],
    value: [NOT_UNIQUE],
    expected: [null, "18446744073709551614"],
  },
  "a global index with the partition in the value": {
    columns: [int(2), ROW_ID, PARTITION, PHYSICAL_TABLE],
    key: [intDatum(5)],
    value: [fromHex("08"), partition(71), handle(-9n)],
    expected: ["5", "-9", "71", "71"],
  },
  "a global index with the partition in key and value": {
    columns: [int(2), ROW_ID, PHYSICAL_TABLE],
    key: [intDatum(5), partition(72), intDatum(6)],
    value: [NULL, partition(72)],
    expected: ["5", "6", "72"],
  },
  "a global index with the partition in the key alone": {
    columns: [int(2), ROW_ID, PARTITION],
    key: [NULL, partition(73), intDatum(6)],
    value: [NOT_UNIQUE],
    expected: [null, "6", "73"],
  },
  "a unique global index of a clustered table": {
    columns: [int(2), text(1, -45), PHYSICAL_TABLE],
    primaryColumnIds: [1],
    key: [intDatum(5)],
    value: [CLUSTERED, commonHandle(textDatum("key")), partition(74), newRow([[1, utf8("Id")]])],
    expected: ["5", "Id", "74"],
  },
  "a global index with the partition in the key, and restored text": {
    columns: [text(2, -255), ROW_ID, PHYSICAL_TABLE],
    key: [textDatum("key"), partition(75), intDatum(-6)],
    value: [NULL, newRow([[2, utf8("Text ")]])],
    expected: ["Text ", "-6", "75"],
  },
  "a global index of a clustered table that is not unique": {
    columns: [int(2), int(1), PHYSICAL_TABLE],
    primaryColumnIds: [1],
    key: [intDatum(5), intDatum(8)],
    value: [CLUSTERED, partition(76)],
    expected: ["5", "8", "76"],
  },
  "a local index of a clustered table has the partition in its prefix": {
    columns: [int(2), int(1), PARTITION, PHYSICAL_TABLE],
    primaryColumnIds: [1],
    key: [intDatum(5), intDatum(8)],
    value: [CLUSTERED],
    expected: ["5", "8", "45", "45"],
  },
  "a handle whose first byte looks like an option": {
    columns: [int(2), PK, PHYSICAL_TABLE],
    key: [intDatum(5)],
    value: [fromHex("08"), partition(77), handle(0x7en << 56n)],
    expected: ["5", String(0x7en << 56n), "77"],
  },
  "a handle with the flag of an unsigned integer, and an empty value": {
    columns: [int(2), UNSIGNED_PK],
    key: [intDatum(5), fromHex("04"), handle(2n ** 63n)],
    value: [],
    expected: ["5", String(2n ** 63n)],
  },
  "a partition in the key that is cut": {
    columns: [int(2), ROW_ID],
    key: [intDatum(5), fromHex("7e0102")],
    value: [NOT_UNIQUE],
    expected: /corrupted/,
  },
  "a partition in the key without a handle after it": {
    columns: [int(2), ROW_ID],
    key: [intDatum(5), partition(1)],
    value: [NOT_UNIQUE],
    expected: /corrupted.*no handle/,
  },
  "a handle in the key that is cut": {
    columns: [int(2), ROW_ID],
    key: [intDatum(5), fromHex("0380")],
    value: [NOT_UNIQUE],
    expected: /corrupted/,
  },
  "a unique entry of a clustered table restores only what its keys lack": {
    columns: [text(3, -28), { ...text(1, -46), tp: TYPE.string }, text(2, -255), text(4, -46)],
    primaryColumnIds: [1, 2, 4],
    key: [textDatum("key")],
    value: [
      CLUSTERED,
      commonHandle(concatBytes(...["char", "weights", "c"].map(textDatum))),
      newRow([
        [2, utf8("Ai")],
        [3, utf8("Gbk ")],
        [4, spacesCell(2)],
      ]),
    ],
    expected: ["Gbk ", "char", "Ai", "c  "],
  },
  "an element of a multi-valued index beside restored text": {
    columns: [text(2, -45), int(9, { flag: 32, collation: 63 }), ROW_ID],
    key: [textDatum("key"), fromHex("04"), handle(200n), intDatum(3)],
    value: [
      NULL,
      newRow([
        [2, utf8("Text")],
        [9, fromHex("c8")],
      ]),
    ],
    expected: ["Text", "200", "3"],
  },
  "an element of a multi-valued index": {
    columns: [text(9, -63), int(1), int(2)],
    primaryColumnIds: [1, 2],
    key: [textDatum("tag "), intDatum(1), intDatum(2)],
    value: [CLUSTERED],
    expected: ["tag ", "1", "2"],
  },
  ...Object.fromEntries(
    [0, 200, 255, 256, 300, 40_000].map((count): [string, Shape] => [
      `${count} spaces at the end of a text, in the index and in the clustered key`,
      {
        columns: [text(2, -46), text(1, -47)],
        primaryColumnIds: [1],
        key: [textDatum("a"), textDatum("b")],
        value: [
          CLUSTERED,
          newRow([
            [1, spacesCell(count)],
            [2, spacesCell(count)],
          ]),
        ],
        expected: ["a".padEnd(count + 1), "b".padEnd(count + 1)],
      },
    ]),
  ),
  "a key in utf8mb4_0900_bin is the text, whatever the value counts": {
    columns: [text(2, -309), text(1, -87)],
    primaryColumnIds: [1],
    key: [textDatum("a "), textDatum("key")],
    value: [
      CLUSTERED,
      newRow([
        [1, utf8("gbk ")],
        [2, spacesCell(1)],
      ]),
    ],
    expected: ["a ", "gbk "],
  },
  "a restored prefix does not replace the clustered key of the first form": {
    columns: [text(1, -46), text(1, -46)],
    primaryColumnIds: [1],
    key: [textDatum("ab"), textDatum("abcd")],
    value: [NULL, newRow([[1, utf8("ab")]])],
    expected: ["ab", "abcd"],
  },
  "more spaces than a column holds": {
    columns: [text(2, -46), int(1)],
    primaryColumnIds: [1],
    key: [textDatum("a"), intDatum(1)],
    value: [CLUSTERED, newRow([[2, intCell(2 ** 30)]])],
    expected: /corrupted.*1073741824 spaces/,
  },
  "a tail that is longer than the value": {
    columns: [int(2), PK],
    key: [intDatum(5)],
    value: [fromHex("40"), partition(1)],
    expected: /corrupted.*tail/,
  },
  "an unknown option": {
    columns: [int(2), PK],
    key: [intDatum(5), intDatum(1)],
    value: [NULL, partition(1), fromHex("55")],
    expected: /corrupted.*unknown option/,
  },
  "a handle that is cut": {
    columns: [int(2), int(1)],
    primaryColumnIds: [1],
    key: [intDatum(5)],
    value: [CLUSTERED, fromHex("7f0040"), intDatum(1)],
    expected: /corrupted.*handle/,
  },
  "a key with too few columns": {
    columns: [int(2), int(3)],
    key: [intDatum(5)],
    value: [NOT_UNIQUE],
    expected: /corrupted/,
  },
};

for (const [title, shape] of Object.entries(ENTRIES)) {
  test(`index: ${title}`, () => {
    const { columns, key, primaryColumnIds = [] } = shape;
    const scan = { tp: tipb.ExecType.TypeIndexScan, idxScan: { columns, primaryColumnIds } };
    check(scan, indexKey(...key), shape);
  });
}

const ROWS: Readonly<Record<string, Shape>> = {
  "the handle at several places, and the id of the partition": {
    columns: [PK, int(2), PHYSICAL_TABLE, PK],
    key: [rowKey(-4)],
    value: [newRow([[2, intCell(6)]])],
    expected: ["-4", "6", "45", "-4"],
  },
  "columns of a clustered key in another order, one of them stored in the row": {
    columns: [int(3), text(2, -45), int(1)],
    primaryColumnIds: [1, 2, 3],
    key: [clusteredKey(intDatum(1), textDatum("key"), intDatum(3))],
    value: [newRow([[2, utf8("Text")]])],
    expected: ["3", "Text", "1"],
  },
  "of a column that an old row has twice, the first counts": {
    columns: [int(2)],
    key: [rowKey(1)],
    value: [fromHex("0804080a08040812")],
    expected: ["5"],
  },
  "the commit timestamp before the handle": {
    columns: [int(-5), PK, int(2)],
    key: [rowKey(8)],
    value: [newRow([[2, intCell(6)]])],
    expected: ["5", "8", "6"],
  },
  "NULL in a row is not replaced by the default, but a missing column is": {
    columns: [2, 3].map((id) => int(id, { defaultVal: intDatum(4) })),
    key: [rowKey(1)],
    value: [fromHex("080400")],
    expected: [null, "4"],
  },
  "an old row that ends after the id of a column": {
    columns: [int(2)],
    key: [rowKey(1)],
    value: [fromHex("0804")],
    expected: /corrupted/,
  },
  "a checksum after the values of a row": {
    columns: [int(2), int(3)],
    key: [rowKey(1)],
    value: [fromHex("80020100000002010007"), fromHex("0112345678")],
    expected: ["7", null],
  },
};

for (const [title, shape] of Object.entries(ROWS)) {
  test(`table: ${title}`, () => {
    const { columns, key, primaryColumnIds = [] } = shape;
    check({ tblScan: { columns, primaryColumnIds } }, concatBytes(...key), shape);
  });
}

test("an index scan with handles that cannot be is refused", () => {
  for (const [columns, primaryColumnIds, message] of [
    [[int(2), PK], [1], /Both int handle and common handle/],
    [[int(2), PHYSICAL_TABLE], [1, 2], /number of handle columns exceeds/],
  ] as const) {
    const idxScan = { columns: [...columns], primaryColumnIds: [...primaryColumnIds] };
    assert.throws(
      () => runPlan([{ tp: tipb.ExecType.TypeIndexScan, idxScan }], [0], arraySource([])),
      (error: unknown) => error instanceof PlanError && message.test(error.message),
    );
  }
});

test.run();
