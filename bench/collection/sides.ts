/** Customers with a unique and a sorted index, in each store that the bench compares. All sync every write. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "../../src/open/index.js";
import { tmpDir } from "../../test/support/tmp.js";
import { PEERS_FOLDER, peer } from "../embedded/stores.js";
import { poolOf } from "../network/support/calls.js";
import { postgres } from "../network/support/servers.js";

export interface Customer {
  readonly id: number;
  readonly email: string;
  readonly status: string;
  readonly since: number;
  readonly visits: number;
  readonly notes: string;
}

interface Calls {
  get(id: number): Promise<unknown>;
  insert(customer: Customer): Promise<unknown>;
  /** Adds or replaces a customer. */
  put(customer: Customer): Promise<unknown>;
  /** Counts a visit, which no index has, and returns the customer. */
  update(id: number): Promise<unknown>;
  /** Returns the first customers with a status, from a time on. */
  page(status: string, since: number, limit: number): Promise<unknown[]>;
  count(status: string, since: number, until: number): Promise<number>;
}

export interface Side extends Calls {
  readonly series: string;
  /** Adds new customers in one transaction. */
  load(customers: readonly Customer[]): unknown;
  /** Called once after the load. */
  settle?(): unknown;
  close(): unknown;
}

export async function collectionSide(db: Client, covering: boolean): Promise<Side> {
  const indexes = { email: { on: "email", unique: true }, status: { on: ["status", "since"], covering } } as const;
  const customers = await db.json.collection<Customer>("customer", { key: "id", indexes });
  const sorted = customers.index("status");
  return {
    series: "collection",
    load: (all) => customers.batchPut(all),
    get: (id) => customers.get(id),
    insert: (customer) => customers.insert(customer),
    put: (customer) => customers.put(customer),
    update: (id) => customers.update(id, (old) => ({ ...old, visits: old.visits + 1 })),
    page: async (status, start, limit) => (await sorted.page({ equal: [status], start, limit })).records,
    count: (status, start, end) => sorted.count({ equal: [status], start, end }),
    close: () => db.close(),
  };
}

const TABLE = `create table customer
  (id integer primary key, email text unique, status text, since integer, visits integer, notes text);
  create index by_status on customer (status, since, id)`;
const INSERT = "insert into customer values ($1, $2, $3, $4, $5, $6)";
const SQL = {
  get: "select * from customer where id = $1",
  insert: INSERT,
  put: `${INSERT} on conflict (id) do update set email = excluded.email, status = excluded.status,
    since = excluded.since, visits = excluded.visits, notes = excluded.notes`,
  update: "update customer set visits = visits + 1 where id = $1 returning *",
  page: "select * from customer where status = $1 and since >= $2 order by since, id limit $3",
  count: "select count(*) as count from customer where status = $1 and since >= $2 and since < $3",
};

function cellsOf({ email, id, notes, since, status, visits }: Customer): unknown[] {
  return [id, email, status, since, visits, notes];
}

/** `ask` runs a statement, and returns its rows. */
function sqlCalls(ask: (name: keyof typeof SQL, values: unknown[]) => Promise<unknown[]>): Calls {
  return {
    get: async (id) => (await ask("get", [id]))[0],
    insert: (customer) => ask("insert", cellsOf(customer)),
    put: (customer) => ask("put", cellsOf(customer)),
    update: async (id) => (await ask("update", [id]))[0],
    page: (...values) => ask("page", values),
    count: async (...values) => Number(Object((await ask("count", values))[0]).count),
  };
}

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
    settle: () => pool.query("vacuum analyze customer"),
    ...sqlCalls((name, values) => ask(name, SQL[name], values)),
    close: () => pool.end().finally(served.stop),
  };
}

interface Statement {
  /** Whether it returns rows. */
  readonly reader: boolean;
  run(values: unknown[]): unknown;
  all(values: unknown[]): unknown[];
}

interface Sqlite {
  exec(sql: string): void;
  prepare(sql: string): Statement;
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
  const prepared = new Map<string, Statement>();
  const ask = (name: keyof typeof SQL, values: unknown[]): unknown[] => {
    const statement = prepared.getOrInsertComputed(name, () => db.prepare(SQL[name].replaceAll(/\$\d/g, "?")));
    return statement.reader ? statement.all(values) : [statement.run(values)];
  };
  return {
    series: "better-sqlite3",
    load: db.transaction((all: readonly Customer[]) => {
      for (const customer of all) ask("insert", cellsOf(customer));
    }),
    ...sqlCalls(async (name, values) => ask(name, values)),
    close: () => db.close(),
  };
}
