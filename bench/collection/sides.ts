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
  getByEmail(email: string): Promise<unknown>;
  batchGet(ids: readonly number[]): Promise<unknown[]>;
  insert(customer: Customer): Promise<unknown>;
  /** Adds or replaces a customer. */
  put(customer: Customer): Promise<unknown>;
  /** Counts a visit, which no index has, and returns the customer. */
  update(id: number): Promise<unknown>;
  /** Returns the first customers with a status, from a time on. */
  page(status: string, since: number, limit: number): Promise<unknown[]>;
  scan(id: number, limit: number): Promise<unknown[]>;
  count(status: string, since: number, until: number): Promise<number>;
  /** Inserts customers one after the other, adds a job and counts itself, in one transaction. */
  request(customers: readonly Customer[]): Promise<unknown>;
  delete(id: number): Promise<unknown>;
  batchDelete(ids: readonly number[]): Promise<unknown>;
  deleteRange(start: number, end: number): Promise<unknown>;
  /** Of a further index. */
  buildIndex(): Promise<unknown>;
  dropIndex(): Promise<unknown>;
  /** Counts a visit of each customer. */
  migrate(): Promise<unknown>;
}

export interface Side extends Calls {
  readonly series: string;
  /** Adds new customers in one transaction. */
  load(customers: readonly Customer[]): unknown;
  /** Called once after the load. */
  settle?(): unknown;
  close(): unknown;
}

export async function collectionSide({ json }: Client, covering: boolean): Promise<Side> {
  const indexes = { email: { on: "email", unique: true }, status: { on: ["status", "since"], covering } } as const;
  const customers = await json.collection<Customer>("customer", { key: "id", indexes });
  const [sorted, jobs] = [customers.index("status"), json.queue("mails")];
  const visited = (old: Customer): Customer => ({ ...old, visits: old.visits + 1 });
  return {
    series: "collection",
    load: (all) => customers.batchPut(all),
    get: (id) => customers.get(id),
    getByEmail: (email) => customers.index("email").get(email),
    batchGet: (ids) => customers.batchGet(ids),
    insert: (customer) => customers.insert(customer),
    put: (customer) => customers.put(customer),
    update: (id) => customers.update(id, visited),
    page: async (status, start, limit) => (await sorted.page({ equal: [status], start, limit })).records,
    scan: (start, limit) => customers.scan({ start, limit }).toArray(),
    count: (status, start, end) => sorted.count({ equal: [status], start, end }),
    request: (all) =>
      json.transaction(async (txn) => {
        for (const customer of all) await customers.insert(customer, { txn });
        await jobs.add("welcome", { txn });
        await txn.add("requests", 1);
      }),
    delete: (id) => customers.delete(id),
    batchDelete: (ids) => customers.batchDelete(ids),
    deleteRange: (start, end) => customers.deleteRange({ start, end }),
    buildIndex: () => json.collection<Customer>("customer", { key: "id", indexes: { since: { on: "since" } } }),
    dropIndex: () => customers.dropIndex("since"),
    migrate: () => customers.migrate<Customer>("visit", visited),
    close: () => json.close(),
  };
}

const TABLES = `create table customer
  (id integer primary key, email text unique, status text, since integer, visits integer, notes text);
  create index by_status on customer (status, since, id);
  create table job (id integer primary key, value text);
  create table requests (total integer);
  insert into requests values (0)`;
const INSERT = "insert into customer values ($1, $2, $3, $4, $5, $6)";
const SQL = {
  get: "select * from customer where id = $1",
  getByEmail: "select * from customer where email = $1",
  batchGet: "select * from customer where id = any($1)",
  insert: INSERT,
  put: `${INSERT} on conflict (id) do update set email = excluded.email, status = excluded.status,
    since = excluded.since, visits = excluded.visits, notes = excluded.notes`,
  update: "update customer set visits = visits + 1 where id = $1 returning *",
  page: "select * from customer where status = $1 and since >= $2 order by since, id limit $3",
  scan: "select * from customer where id >= $1 order by id limit $2",
  count: "select count(*) as count from customer where status = $1 and since >= $2 and since < $3",
  job: "insert into job values ($1, 'welcome')",
  add: "update requests set total = total + 1",
  delete: "delete from customer where id = $1",
  batchDelete: "delete from customer where id = any($1)",
  deleteRange: "delete from customer where id >= $1 and id < $2",
  buildIndex: "create index by_since on customer (since, id)",
  dropIndex: "drop index by_since",
  migrate: "update customer set visits = visits + 1",
};

type Query = readonly [name: keyof typeof SQL, ...values: unknown[]];

function cellsOf({ email, id, notes, since, status, visits }: Customer): unknown[] {
  return [id, email, status, since, visits, notes];
}

/** `ask` runs a statement, and returns its rows. */
function sqlCalls(ask: (...query: Query) => Promise<unknown[]>, transact: (queries: Query[]) => Promise<void>): Calls {
  return {
    get: async (id) => (await ask("get", id))[0],
    getByEmail: async (email) => (await ask("getByEmail", email))[0],
    batchGet: (ids) => ask("batchGet", ids),
    insert: (customer) => ask("insert", ...cellsOf(customer)),
    put: (customer) => ask("put", ...cellsOf(customer)),
    update: async (id) => (await ask("update", id))[0],
    page: (...values) => ask("page", ...values),
    scan: (...values) => ask("scan", ...values),
    count: async (...values) => Number(Object((await ask("count", ...values))[0]).count),
    request: (all) => transact([...all.map((it): Query => ["insert", ...cellsOf(it)]), ["job", all[0]?.id], ["add"]]),
    delete: (id) => ask("delete", id),
    batchDelete: (ids) => ask("batchDelete", ids),
    deleteRange: (...values) => ask("deleteRange", ...values),
    buildIndex: () => ask("buildIndex"),
    dropIndex: () => ask("dropIndex"),
    migrate: () => ask("migrate"),
  };
}

export async function postgresSide(): Promise<Side | undefined> {
  const served = await postgres();
  if (served?.target.kind !== "postgres") return undefined;
  const pool = await poolOf(served.target.port);
  await pool.query(TABLES);
  const named = ([name, ...values]: Query) => ({ name, text: SQL[name], values });
  const transact = async (queries: Query[]): Promise<void> => {
    const session = await pool.connect();
    await session.query("begin");
    for (const query of queries) await session.query(named(query));
    await session.query("commit");
    session.release();
  };
  return {
    series: "PostgreSQL",
    load: (all) =>
      pool.query({
        name: "load",
        text: "insert into customer select * from json_populate_recordset(null::customer, $1)",
        values: [JSON.stringify(all)],
      }),
    settle: () => pool.query("vacuum analyze customer"),
    ...sqlCalls(async (...query) => (await pool.query(named(query))).rows, transact),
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
  db.exec(`pragma journal_mode = wal; pragma synchronous = full; ${TABLES}`);
  const prepared = new Map<string, Statement>();
  const ask = (...[name, ...given]: Query): unknown[] => {
    const statement = prepared.getOrInsertComputed(name, () =>
      db.prepare(SQL[name].replace("= any($1)", "in (select value from json_each($1))").replaceAll(/\$\d/g, "?")),
    );
    const values = Array.isArray(given[0]) ? [JSON.stringify(given[0])] : given;
    return statement.reader ? statement.all(values) : [statement.run(values)];
  };
  const transact = db.transaction((queries: readonly Query[]) => {
    for (const query of queries) ask(...query);
  });
  return {
    series: "better-sqlite3",
    load: (all) => transact(all.map((it) => ["insert", ...cellsOf(it)])),
    ...sqlCalls(
      async (...query) => ask(...query),
      async (queries) => transact(queries),
    ),
    close: () => db.close(),
  };
}
