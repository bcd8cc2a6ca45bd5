/** The tables and transactions of a shop, on Rutile and on PostgreSQL. */
import { randomInt, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { clientOf, poolOf, type Target } from "../../network/support/calls.js";

interface Row {
  readonly n: number;
  readonly note?: string;
}
interface Pair {
  readonly key: string;
  readonly value: Row | number;
}
interface Access {
  read(keys: string[], isForUpdate?: boolean): Promise<(Row | undefined)[]>;
  write(pairs: Pair[]): Promise<unknown>;
}
type Work = (access: Access) => Promise<unknown>;
/** Adds 1 to each key, writes an event, and needs no result. */
interface Sums {
  readonly keys: readonly string[];
  readonly event: Pair;
}

export const MODES = {
  default: {},
  snapshot: { isolation: "snapshot" },
  pessimistic: { pessimistic: true },
  serializable: { isolation: "serializable" },
} as const;
/** By default PostgreSQL reads committed rows, which with row locks is its fastest way. */
const BEGIN: Readonly<Record<keyof typeof MODES, string>> = {
  default: "begin",
  snapshot: "begin isolation level repeatable read",
  pessimistic: "begin",
  serializable: "begin isolation level serializable",
};
/** PostgreSQL's codes for a failure to serialize and for a deadlock. */
const RETRIED = ["40001", "40P01"];
const OUTSIDE_CALL_MS = 20;
const PRICE = "item/0";

export const ROWS = {
  account: 20_000,
  branch: 4,
  counter: 1,
  customer: 6000,
  district: 20,
  history: 0,
  item: 10_000,
  line: 0,
  stock: 20_000,
  teller: 40,
  user: 0,
  warehouse: 2,
};
export const fresh = (key: string) => ({ key, value: { n: 0, note: "n".repeat(80) } });
/** The key of the number that goes with a row. */
export const sumOf = (row: string): string => `${row}/sum`;

async function raised(access: Access, keys: string[]): Promise<{ key: string; value: Row }[]> {
  const rows = await access.read(keys, true);
  return keys.map((key, i) => ({ key, value: { ...rows[i], n: (rows[i]?.n ?? 0) + 1 } }));
}

function booking(...keys: string[]): Work {
  return async (access) => access.write([...(await raised(access, keys)), fresh(`history/${randomUUID()}`)]);
}

function bankRows(): string[] {
  const teller = randomInt(ROWS.teller);
  return [`account/${randomInt(ROWS.account)}`, `branch/${teller % ROWS.branch}`, `teller/${teller}`];
}

const adding = (rows: readonly string[]): Sums => ({ keys: rows.map(sumOf), event: fresh(`history/${randomUUID()}`) });

/** `counter` and `bank` of LOADS, as `txn.add`, and as one statement in PostgreSQL. */
export const SUM_LOADS = {
  "counter by add": (): Sums => adding(["counter/0"]),
  "bank by add": (): Sums => adding(bankRows()),
};
export const SUMMED_TABLES = ["account", "branch", "counter", "teller"];

/** Each draws one transaction. `bank` has the shape of TPC-B, and `orders` that of TPC-C's New-Order and Payment. */
export const LOADS = {
  uncontended: (): Work => booking(`user/${randomUUID()}`),
  bank: (): Work => booking(...bankRows()),
  orders(): Work {
    const id = randomInt(ROWS.customer);
    const site = id % ROWS.warehouse;
    const [customer, district, warehouse] = [`customer/${id}`, `district/${id % ROWS.district}`, `warehouse/${site}`];
    if (randomInt(2) === 0) return booking(customer, district, warehouse);
    const items = [...new Set(Array.from({ length: randomInt(5, 16) }, () => randomInt(ROWS.item)))];
    return async (access) => {
      await access.read([warehouse, customer, ...items.map((item) => `item/${item}`)]);
      const [next] = (await raised(access, [district])) as [{ key: string; value: Row }];
      const stock = await raised(access, items.map((item) => `stock/${site * ROWS.item + item}`).sort());
      await access.write([next, ...stock, ...items.map((item) => fresh(`line/${district}/${next.value.n}/${item}`))]);
    };
  },
  counter: (): Work => booking("counter/0"),
};

/** Reads the price, awaits an outside call and writes a row of its own. One in ten also raises a hot counter. */
export function awaiting(): Work {
  const isHot = randomInt(10) === 0;
  return async (access) => {
    await access.read([PRICE]);
    const hot = isHot ? await raised(access, ["counter/0"]) : [];
    await sleep(OUTSIDE_CALL_MS);
    await access.write([...hot, fresh(`history/${randomUUID()}`)]);
  };
}

export const newPrice: Work = (access) => access.write([{ key: PRICE, value: { n: randomInt(1e9) } }]);

export const UPSERT =
  "insert into kv select * from unnest($1::text[], $2::text[]) on conflict (k) do update set v = excluded.v";

const ADD = "with added as (update kv set v = (v::int + 1)::text where k = any($1)) insert into kv values ($2, $3)";

type Transact = (work: Work | Sums, mode: keyof typeof MODES) => Promise<unknown>;

export async function shopOn(target: Target, sessions = 10): Promise<Transact> {
  if (target.kind === "rutile") {
    const db = (await clientOf(target)).json;
    return (work, mode) =>
      db.transaction(
        (txn) =>
          "keys" in work
            ? Promise.all([...work.keys.map((key) => txn.add(key, 1)), txn.put(work.event.key, work.event.value)])
            : work({
                read: (keys, isForUpdate) =>
                  isForUpdate && txn.isPessimistic
                    ? Promise.all(keys.map((key) => txn.getForUpdate<Row>(key)))
                    : txn.batchGet<Row>(keys),
                write: (pairs) => txn.batchPut(pairs),
              }),
        MODES[mode],
      );
  }
  // An index scan locks rows in key order. A bitmap scan would deadlock.
  const pool = await poolOf(target.port, { max: sessions, options: "-c enable_seqscan=off -c enable_bitmapscan=off" });
  return async (work, mode) => {
    if ("keys" in work)
      return pool.query({
        name: "add",
        text: ADD,
        values: [work.keys, work.event.key, JSON.stringify(work.event.value)],
      });
    const session = await pool.connect();
    const access: Access = {
      async read(keys, isForUpdate) {
        const text = `select k, v from kv where k = any($1) order by k ${isForUpdate ? "for update" : ""}`;
        const { rows } = await session.query({ name: `read ${isForUpdate}`, text, values: [keys] });
        const found = new Map(rows.map(({ k, v }) => [k, JSON.parse(v) as Row]));
        return keys.map((key) => found.get(key));
      },
      write: (pairs) =>
        session.query({
          name: "write",
          text: UPSERT,
          values: [pairs.map(({ key }) => key), pairs.map(({ value }) => JSON.stringify(value))],
        }),
    };
    for (;;) {
      try {
        await session.query(BEGIN[mode]);
        await work(access);
        await session.query("commit");
        return session.release();
      } catch (error) {
        if (!RETRIED.includes((error as { code?: string }).code ?? "")) throw error;
        await session.query("rollback");
      }
    }
  };
}
