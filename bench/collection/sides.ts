/** Customers with a unique and a sorted index, in each store that the bench compares. All sync every write. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { JsonForm, open, Transaction } from "../../src/open/index.js";
import { tmpDir } from "../../test/support/tmp.js";
import { PEERS_FOLDER, peer } from "../embedded/stores.js";
import { poolOf } from "../network/support/calls.js";
import { postgres } from "../network/support/servers.js";

export interface Customer {
  readonly id: number;
  readonly email: string;
  readonly status: string;
  readonly since: number;
  readonly notes: string;
}

export interface Side {
  readonly series: string;
  /** Adds new customers in one transaction. */
  load(customers: readonly Customer[]): unknown;
  /** Adds or replaces a customer. */
  put(customer: Customer): unknown;
  /** Returns the first customers with a status, from a time on. */
  page(status: string, since: number, limit: number): Promise<unknown[]>;
  close(): unknown;
}

type Open = () => ReturnType<typeof open>;

export async function collectionSide(openDb: Open): Promise<Side> {
  const db = await openDb();
  const indexes = { email: { on: "email", unique: true }, status: { on: ["status", "since"] } } as const;
  const customers = await db.json.collection<Customer>("customer", { key: "id", indexes });
  return {
    series: "collection",
    load: (all) => customers.batchPut(all),
    put: (customer) => customers.put(customer),
    page: async (status, start, limit) =>
      (await customers.index("status").page({ equal: [status], start, limit })).records,
    close: () => db.close(),
  };
}

/** The same keys, as a program writes them by hand. */
export async function recipeSide(openDb: Open): Promise<Side> {
  const db = (await openDb()).json;
  const add = async (txn: Transaction<JsonForm>, customer: Customer): Promise<void> => {
    const { email, id, since, status } = customer;
    await txn.insert(["email", email], id);
    await txn.put(["status", status, since, id], id);
    await txn.put(["user", id], customer);
  };
  return {
    series: "by hand",
    load: (all) => db.transaction((txn) => Promise.all(all.map((customer) => add(txn, customer)))),
    put: (customer) =>
      db.transaction(async (txn) => {
        const old = await txn.get<Customer>(["user", customer.id]);
        if (old)
          await txn.batchDelete([
            ["email", old.email],
            ["status", old.status, old.since, old.id],
          ]);
        await add(txn, customer);
      }),
    page: (status, since, limit) =>
      db.transaction(async (txn) => {
        const hits = await txn
          .scan<number>({ prefix: ["status", status], start: ["status", status, since], limit })
          .toArray();
        return txn.batchGet(hits.map(({ value: id }) => ["user", id]));
      }),
    close: () => db.close(),
  };
}

const TABLE = `create table customer
  (id integer primary key, email text unique, status text, since integer, notes text);
  create index by_status on customer (status, since, id)`;
const REPLACING = `on conflict (id) do update
  set email = excluded.email, status = excluded.status, since = excluded.since, notes = excluded.notes`;
const pageSql = (...[status, since, limit]: string[]): string =>
  `select * from customer where status = ${status} and since >= ${since} order by since, id limit ${limit}`;
const cellsOf = ({ email, id, notes, since, status }: Customer): unknown[] => [id, email, status, since, notes];

export async function postgresSide(): Promise<Side | undefined> {
  const served = await postgres();
  if (served?.target.kind !== "postgres") return undefined;
  const pool = await poolOf(served.target.port);
  await pool.query(TABLE);
  const ask = async (name: string, text: string, values: unknown[]) => (await pool.query({ name, text, values })).rows;
  return {
    series: "PostgreSQL",
    load: (all) =>
      ask("load", "insert into customer select * from json_populate_recordset(null::customer, $1)", [
        JSON.stringify(all),
      ]),
    put: (customer) => ask("put", `insert into customer values ($1, $2, $3, $4, $5) ${REPLACING}`, cellsOf(customer)),
    page: (...values) => ask("page", pageSql("$1", "$2", "$3"), values),
    close: () => pool.end().finally(served.stop),
  };
}

interface Sqlite {
  exec(sql: string): void;
  prepare(sql: string): { run(values: unknown[]): unknown; all(values: unknown[]): unknown[] };
  transaction<A>(run: (argument: A) => void): (argument: A) => void;
  close(): void;
}

export function sqliteSide(): Side | undefined {
  if (!existsSync(join(PEERS_FOLDER, "node_modules/better-sqlite3"))) {
    console.log(`SKIP better-sqlite3, needs npm install --prefix ${PEERS_FOLDER}`);
    return undefined;
  }
  const db = new (peer<new (file: string) => Sqlite>("better-sqlite3"))(join(tmpDir("sqlite"), "customers.db"));
  db.exec(`pragma journal_mode = wal; pragma synchronous = full; ${TABLE}`);
  const insert = db.prepare(`insert into customer values (?, ?, ?, ?, ?) ${REPLACING}`);
  const select = db.prepare(pageSql("?", "?", "?"));
  return {
    series: "better-sqlite3",
    load: db.transaction((all: readonly Customer[]) => {
      for (const customer of all) insert.run(cellsOf(customer));
    }),
    put: (customer) => insert.run(cellsOf(customer)),
    page: async (...values) => select.all(values),
    close: () => db.close(),
  };
}
