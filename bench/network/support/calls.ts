/** The calls that the bench compares, as each store's usual client for Node makes them. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Client, open } from "../../../src/open/index.js";

export const PEERS = fileURLToPath(new URL("../../../../../bench/network/peers/", import.meta.url));
export const VALUE = "v".repeat(100);
export const SCANNED = 20;
const END = "user0";

export type Target =
  | {
      readonly kind: "rutile";
      readonly build: string;
      readonly place: string;
      readonly options?: object;
    }
  | { readonly kind: "postgres" | "etcd"; readonly port: number };

export interface Calls {
  get(key: string): Promise<unknown>;
  put(key: string): Promise<unknown>;
  increment(key: string): Promise<unknown>;
  /** Returns the number of pairs. */
  scan(start: string): Promise<number>;
  /** Swaps the values of two keys. */
  transaction?(a: string, b: string): Promise<unknown>;
  swap?(key: string): Promise<unknown>;
  add?(): Promise<unknown>;
  onLoaded?(): Promise<unknown>;
}

type OwnTarget = Extract<Target, { kind: "rutile" }>;

export async function clientOf({ build, options = {}, place }: OwnTarget): Promise<Client> {
  const url = pathToFileURL(join(build, "build/app/src/open/index.js")).href;
  const library = (await import(url)) as { open: typeof open };
  return library.open(place, options);
}

async function rutile(target: OwnTarget): Promise<Calls> {
  const db = (await clientOf(target)).text;
  const queue = db.queue("jobs");
  return {
    get: (key) => db.get(key),
    put: (key) => db.put(key, VALUE),
    increment: (key) => db.increment(key),
    scan: async (start) => (await db.scan({ start, end: END, limit: SCANNED }).toArray()).length,
    transaction: (a, b) =>
      db.transaction(async (txn) => {
        const [x = "", y = ""] = await txn.batchGet([a, b]);
        await txn.put(a, y);
        await txn.put(b, x);
      }),
    swap: (key) => db.compareAndSwap(key, VALUE, VALUE),
    add: () => queue.add(VALUE),
  };
}

interface Row {
  readonly k: string;
  readonly v: string;
}

interface Session {
  query(query: string | { name: string; text: string; values: unknown[] }): Promise<{ rows: Row[] }>;
}

interface Pool extends Session {
  connect(): Promise<Session & { release(): void }>;
  on(event: "error", listener: () => void): this;
  end(): Promise<void>;
}

interface Pg {
  Pool: new (options: object) => Pool;
}

const SQL = {
  get: "select v from kv where k = $1",
  put: "insert into kv values ($1, $2) on conflict (k) do update set v = $2",
  add: "insert into kv values ($1, '1') on conflict (k) do update set v = kv.v::int + 1 returning v",
  scan: `select k, v from kv where k >= $1 and k < '${END}' order by k limit ${SCANNED}`,
  lock: "select k, v from kv where k in ($1, $2) order by k for update",
  swap: "update kv set v = case k when $1 then $4 else $2 end where k in ($1, $3)",
};

export async function poolOf(port: number, settings = {}): Promise<Pool> {
  const { Pool } = createRequire(PEERS)("pg") as Pg;
  const place = { host: "127.0.0.1", port, user: "bench", database: "postgres" };
  const pool = new Pool({ ...place, ...settings, idleTimeoutMillis: 0 });
  await pool.query("create table if not exists kv (k text primary key, v text)");
  return pool;
}

async function postgres(port: number): Promise<Calls> {
  const pool = await poolOf(port);
  const ask = async (on: Session, name: keyof typeof SQL, ...values: string[]): Promise<Row[]> =>
    (await on.query({ name, text: SQL[name], values })).rows;
  return {
    get: async (key) => (await ask(pool, "get", key))[0]?.v,
    put: (key) => ask(pool, "put", key, VALUE),
    increment: (key) => ask(pool, "add", key),
    scan: async (start) => (await ask(pool, "scan", start)).length,
    async transaction(a, b) {
      const one = await pool.connect();
      await one.query("begin");
      const [x, y] = (await ask(one, "lock", a, b)) as [Row, Row];
      await ask(one, "swap", x.k, x.v, y.k, y.v);
      await one.query("commit");
      one.release();
    },
    onLoaded: () => pool.query("analyze"),
  };
}

interface EtcdKeys {
  get(key: string): { string(): Promise<string | null> };
  put(key: string): {
    value(value: string | number): PromiseLike<unknown> & { exec(): Promise<unknown> };
  };
}

interface Etcd3 extends EtcdKeys {
  getAll(): {
    inRange(range: object): { limit(count: number): { exec(): Promise<{ kvs: unknown[] }> } };
  };
  stm(options: object): { transact(work: (txn: EtcdKeys) => Promise<unknown>): Promise<unknown> };
}

function etcd(port: number): Calls {
  const library = createRequire(PEERS)("etcd3") as { Etcd3: new (options: object) => Etcd3 };
  const db = new library.Etcd3({ hosts: `127.0.0.1:${port}` });
  return {
    get: (key) => db.get(key).string(),
    put: (key) => db.put(key).value(VALUE).exec(),
    increment: (key) =>
      db.stm({ retries: 100 }).transact(async (txn) => txn.put(key).value(Number(await txn.get(key).string()) + 1)),
    scan: async (start) => (await db.getAll().inRange({ start, end: END }).limit(SCANNED).exec()).kvs.length,
  };
}

export async function callsOn(target: Target): Promise<Calls> {
  if (target.kind === "rutile") return rutile(target);
  return target.kind === "postgres" ? postgres(target.port) : etcd(target.port);
}
