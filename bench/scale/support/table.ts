/** The same calls on ordered text keys, for Rutile and for a table of PostgreSQL. */
import { ok } from "node:assert";
import { clientOf, poolOf, type Target } from "../../network/support/calls.js";
import { UPSERT } from "./shop.js";

export interface Pair {
  readonly key: string;
  readonly value: string;
}

export interface Table {
  get(key: string): Promise<string | undefined>;
  /** In any order. */
  batchGet(keys: string[]): Promise<(string | undefined)[]>;
  scan(prefix: string, limit: number, reverse: boolean): Promise<Pair[]>;
  batchPut(pairs: Pair[]): Promise<unknown>;
  batchDelete(keys: string[]): Promise<unknown>;
  deleteRange(start: string, end: string): Promise<unknown>;
  close(): Promise<unknown>;
}

const SQL = {
  get: "select v from kv where k = $1",
  batchGet: "select v from kv where k = any($1)",
  scan: "select k, v from kv where k >= $1 and k < $2 order by k limit $3",
  reverse: "select k, v from kv where k >= $1 and k < $2 order by k desc limit $3",
  batchPut: UPSERT,
  batchDelete: "delete from kv where k = any($1)",
  deleteRange: "delete from kv where k >= $1 and k < $2",
};

export async function tableOf(target: Target): Promise<Table> {
  if (target.kind === "postgres") return postgresTable(target.port);
  ok(target.kind === "rutile");
  const client = await clientOf(target);
  const db = client.text;
  return {
    get: (key) => db.get(key),
    batchGet: (keys) => db.batchGet(keys),
    scan: (prefix, limit, reverse) => db.scan({ prefix, limit, reverse }).toArray(),
    batchPut: (pairs) => db.batchPut(pairs),
    batchDelete: (keys) => db.batchDelete(keys),
    deleteRange: (start, end) => db.deleteRange({ start, end, timeoutMs: 600_000 }),
    close: () => client.close(),
  };
}

async function postgresTable(port: number): Promise<Table> {
  // Plans are made while the table is still small.
  const pool = await poolOf(port, { options: "-c enable_seqscan=off" });
  const ask = async (name: keyof typeof SQL, ...values: (string | string[])[]) =>
    (await pool.query({ name, text: SQL[name], values })).rows;
  return {
    get: async (key) => (await ask("get", key))[0]?.v,
    batchGet: async (keys) => (await ask("batchGet", keys)).map(({ v }) => v),
    scan: async (prefix, limit, reverse) =>
      (await ask(reverse ? "reverse" : "scan", prefix, `${prefix}~`, `${limit}`)).map(({ k, v }) => ({
        key: k,
        value: v,
      })),
    batchPut: (pairs) =>
      ask(
        "batchPut",
        pairs.map(({ key }) => key),
        pairs.map(({ value }) => value),
      ),
    batchDelete: (keys) => ask("batchDelete", keys),
    deleteRange: (start, end) => ask("deleteRange", start, end),
    close: () => pool.on("error", () => {}).end(),
  };
}
