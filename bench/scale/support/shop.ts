/** The tables and transactions of a shop, on Rutile and on PostgreSQL. */
import { randomInt, randomUUID } from "node:crypto";
import { clientOf, poolOf, type Target } from "../../network/support/calls.js";

interface Row {
  readonly n: number;
  readonly note?: string;
}
interface Pair {
  readonly key: string;
  readonly value: Row;
}
interface Access {
  read(keys: string[], isForUpdate?: boolean): Promise<(Row | undefined)[]>;
  write(pairs: Pair[]): Promise<unknown>;
}
type Work = (access: Access) => Promise<unknown>;

export const MODES = {
  default: {},
  pessimistic: { pessimistic: true },
  serializable: { isolation: "serializable" },
} as const;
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
export const fresh = (key: string): Pair => ({ key, value: { n: 0, note: "n".repeat(80) } });

async function raised(access: Access, keys: string[]): Promise<Pair[]> {
  const rows = await access.read(keys, true);
  return keys.map((key, i) => ({ key, value: { ...rows[i], n: (rows[i]?.n ?? 0) + 1 } }));
}

function booking(...keys: string[]): Work {
  return async (access) =>
    access.write([...(await raised(access, keys)), fresh(`history/${randomUUID()}`)]);
}

/** Each draws one transaction. `bank` has the shape of TPC-B, and `orders` that of TPC-C's New-Order and Payment. */
export const LOADS = {
  uncontended: (): Work => booking(`user/${randomUUID()}`),
  bank(): Work {
    const teller = randomInt(ROWS.teller);
    return booking(
      `account/${randomInt(ROWS.account)}`,
      `branch/${teller % ROWS.branch}`,
      `teller/${teller}`,
    );
  },
  orders(): Work {
    const id = randomInt(ROWS.customer);
    const site = id % ROWS.warehouse;
    const [customer, district, warehouse] = [
      `customer/${id}`,
      `district/${id % ROWS.district}`,
      `warehouse/${site}`,
    ];
    if (randomInt(2) === 0) return booking(customer, district, warehouse);
    const items = [
      ...new Set(Array.from({ length: randomInt(5, 16) }, () => randomInt(ROWS.item))),
    ];
    return async (access) => {
      await access.read([warehouse, customer, ...items.map((item) => `item/${item}`)]);
      const [next] = (await raised(access, [district])) as [Pair];
      const stock = await raised(
        access,
        items.map((item) => `stock/${site * ROWS.item + item}`).sort(),
      );
      await access.write([
        next,
        ...stock,
        ...items.map((item) => fresh(`line/${district}/${next.value.n}/${item}`)),
      ]);
    };
  },
  counter: (): Work => booking("counter/0"),
};

export const UPSERT =
  "insert into kv select * from unnest($1::text[], $2::text[]) on conflict (k) do update set v = excluded.v";

type Transact = (work: Work, mode: keyof typeof MODES) => Promise<unknown>;

export async function shopOn(target: Target): Promise<Transact> {
  if (target.kind === "rutile") {
    const db = (await clientOf(target)).json;
    return (work, mode) =>
      db.transaction(
        (txn) =>
          work({
            read: (keys, isForUpdate) =>
              isForUpdate && txn.isPessimistic
                ? Promise.all(keys.map((key) => txn.getForUpdate<Row>(key)))
                : txn.batchGet<Row>(keys),
            write: (pairs) => txn.batchPut(pairs),
          }),
        MODES[mode],
      );
  }
  const pool = await poolOf(target.port, { options: "-c enable_seqscan=off" });
  return async (work) => {
    const session = await pool.connect();
    await session.query("begin");
    await work({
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
    });
    await session.query("commit");
    session.release();
  };
}
