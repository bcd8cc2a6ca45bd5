/** The stores that are compared, behind one interface. Each syncs a write before it acknowledges it. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const PEERS_FOLDER = fileURLToPath(new URL("../../../../bench/embedded/peers", import.meta.url));
export const PREFIX = "user/";
const END = "user0";

type Pair = { readonly key: string; readonly value: string };

export interface ComparedStore {
  get(key: string): unknown;
  put(key: string, value: string): unknown;
  batch(pairs: readonly Pair[]): unknown;
  /** Returns the length of all values under PREFIX. */
  scan(): number | Promise<number>;
  /** Exchanges the values of two keys in a transaction. */
  swap(a: string, b: string): unknown;
  close(): unknown;
}

export function peer<T>(name: string): T {
  return createRequire(join(PEERS_FOLDER, "package.json"))(name) as T;
}

/** `build` is a built checkout. */
export async function openRutile(dir: string, build: string, binding: string): Promise<ComparedStore> {
  const main = pathToFileURL(join(build, "build/app/src/open/index.js")).href;
  const { open } = (await import(main)) as typeof import("../../src/open/index.js");
  const db = (await open(dir, { config: { "engine.binding": binding } })).text;
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value),
    batch: (pairs) => db.batchPut(pairs),
    async scan() {
      let length = 0;
      for await (const { value } of db.scan({ prefix: PREFIX })) length += value.length;
      return length;
    },
    swap: (a, b) =>
      db.transaction(async (txn) => {
        const [x = "", y = ""] = await txn.batchGet([a, b]);
        await txn.put(a, y);
        await txn.put(b, x);
      }),
    close: () => db.close(),
  };
}

interface Level extends Pick<ComparedStore, "get" | "close"> {
  put(key: string, value: string, options: object): unknown;
  batch(operations: object[], options: object): unknown;
  getMany(keys: string[]): Promise<[string, string]>;
  iterator(range: object): AsyncIterable<[string, string]>;
}

function openLevel(dir: string): ComparedStore {
  const db = new (peer<{ ClassicLevel: new (dir: string) => Level }>("classic-level").ClassicLevel)(dir);
  const batch = (pairs: readonly Pair[]) =>
    db.batch(
      pairs.map((pair) => ({ type: "put", ...pair })),
      { sync: true },
    );
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value, { sync: true }),
    batch,
    async scan() {
      let length = 0;
      for await (const [, value] of db.iterator({ gte: PREFIX, lt: END })) length += value.length;
      return length;
    },
    // It has no transactions: a read and an atomic batch, without isolation.
    async swap(a, b) {
      const [x, y] = await db.getMany([a, b]);
      await batch([
        { key: a, value: y },
        { key: b, value: x },
      ]);
    },
    close: () => db.close(),
  };
}

/** A store whose reads, and whose writes within a transaction, are synchronous. */
interface Synchronous extends Pick<ComparedStore, "put" | "close"> {
  get(key: string): string;
  getRange(range: { start: string; end: string }): Iterable<Pair>;
  transaction(work: () => void): unknown;
}

function overSynchronous(db: Synchronous): ComparedStore {
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value),
    batch: (pairs) =>
      db.transaction(() => {
        for (const { key, value } of pairs) db.put(key, value);
      }),
    scan() {
      let length = 0;
      for (const { value } of db.getRange({ start: PREFIX, end: END })) length += value.length;
      return length;
    },
    swap: (a, b) =>
      db.transaction(() => {
        const [x, y] = [db.get(a), db.get(b)];
        db.put(a, y);
        db.put(b, x);
      }),
    close: () => db.close(),
  };
}

function openLmdb(path: string): ComparedStore {
  const { open } = peer<{ open(options: object): Synchronous }>("lmdb");
  return overSynchronous(open({ path, noSubdir: false, encoding: "string", overlappingSync: false }));
}

interface Sqlite {
  exec(sql: string): void;
  prepare(sql: string): {
    pluck(): Pick<Synchronous, "get">;
    run(key: string, value: string): void;
    iterate(start: string, end: string): Iterable<Pair>;
  };
  transaction(run: Synchronous["transaction"]): Synchronous["transaction"];
  close(): void;
}

function openSqlite(dir: string): ComparedStore {
  const db = new (peer<new (file: string) => Sqlite>("better-sqlite3"))(join(dir, "kv.db"));
  db.exec(`pragma journal_mode = wal; pragma synchronous = full;
    create table if not exists kv (key text primary key, value text) without rowid`);
  const select = db.prepare("select value from kv where key = ?").pluck();
  const insert = db.prepare("insert or replace into kv values (?, ?)");
  const range = db.prepare("select key, value from kv where key >= ? and key < ?");
  return overSynchronous({
    get: (key) => select.get(key),
    put: (key, value) => insert.run(key, value),
    getRange: ({ end, start }) => range.iterate(start, end),
    transaction: db.transaction((work) => work()),
    close: () => db.close(),
  });
}

export const PEER_STORES = {
  "classic-level": openLevel,
  lmdb: openLmdb,
  "better-sqlite3": openSqlite,
};
