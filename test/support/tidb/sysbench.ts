/** The table of sysbench's OLTP loads, and the statements of their transactions. */
import { type KvPair, rowKey } from "../copr/plans.js";
import { intCell, newRow } from "../copr/rows.js";

export const CREATE_TABLE =
  "create table sbtest (id int primary key, k int not null, c char(120) not null, pad char(60) not null, key (k))";

const C_BYTES = 119;
const PAD_BYTES = 59;
const INSERT_ROWS = 1000;
/** Rows that a range reads. */
const RANGE_ROWS = 100;
/** A prime: its multiples scatter `k` over the table. */
const STRIDE = 611_953;

const textOf = (seed: number, length: number): string => "".padEnd(length, String(seed));

function rowOf(id: number, rows: number) {
  const k = (id * STRIDE) % rows;
  return { k, c: textOf(k, C_BYTES), pad: textOf(k, PAD_BYTES) };
}

/** Returns the statements that fill the table; ids begin with 1. */
export function* insertsOf(rows: number): Generator<string> {
  for (let from = 1; from <= rows; from += INSERT_ROWS) {
    const values = Array.from({ length: Math.min(INSERT_ROWS, rows + 1 - from) }, (_, i) => {
      const { c, k, pad } = rowOf(from + i, rows);
      return `(${from + i},${k},'${c}','${pad}')`;
    });
    yield `insert into sbtest values ${values.join(",")}`;
  }
}

/** Returns the rows that those statements leave in a store. */
export function* storedRows(rows: number): Generator<KvPair> {
  // All rows have the same head and sizes; building each anew would double the time of a load.
  const empty = newRow([
    [2, intCell(0)],
    [3, new Uint8Array(C_BYTES)],
    [4, new Uint8Array(PAD_BYTES)],
  ]);
  const textsAt = empty.length - C_BYTES - PAD_BYTES;
  for (let id = 1; id <= rows; id++) {
    const { c, k, pad } = rowOf(id, rows);
    const value = Buffer.from(empty);
    value.writeInt32LE(k, textsAt - 4);
    value.write(c + pad, textsAt, "latin1");
    yield { key: rowKey(id), value };
  }
}

/** Returns the statements of one transaction; `id` draws the id of a row. */
export type Transaction = (id: () => number) => string[];

const pointSelect: Transaction = (id) => [`select c from sbtest where id = ${id()}`];

function between(id: () => number): string {
  const from = id();
  return `from sbtest where id between ${from} and ${from + RANGE_ROWS - 1}`;
}

const ranges: Transaction = (id) => [
  `select c ${between(id)}`,
  `select sum(k) ${between(id)}`,
  `select c ${between(id)} order by c`,
  `select distinct c ${between(id)} order by c`,
];

const reads: Transaction = (id) => [...Array.from({ length: 10 }, () => pointSelect(id)).flat(), ...ranges(id)];

const updateIndex: Transaction = (id) => [`update sbtest set k = k + 1 where id = ${id()}`];

const writes: Transaction = (id) => {
  const replaced = id();
  return [
    ...updateIndex(id),
    `update sbtest set c = '${textOf(id(), C_BYTES)}' where id = ${id()}`,
    `delete from sbtest where id = ${replaced}`,
    `insert into sbtest values (${replaced}, ${id()}, '${textOf(id(), C_BYTES)}', '${textOf(id(), PAD_BYTES)}')`,
  ];
};

/** By sysbench's names without "oltp_"; `ranges` is the four queries of `read_only` that are pushed down. */
export const TRANSACTIONS = {
  point_select: pointSelect,
  ranges,
  read_only: (id) => ["begin", ...reads(id), "commit"],
  update_index: updateIndex,
  read_write: (id) => ["begin", ...reads(id), ...writes(id), "commit"],
} as const satisfies Record<string, Transaction>;
