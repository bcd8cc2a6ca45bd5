/**
 * Orders and payments as in TPC-C: clients run transactions over several tables, and the sums of the
 * tables have to agree whatever fails on the way.
 */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import { eventually } from "../eventually.js";
import type { SqlClient, SqlRow } from "./client.js";
import type { Tidb } from "./server.js";

const WAREHOUSES = 2;
const DISTRICTS = 3;
const ITEMS = 30;
const LINES_MAX = 5;
const CLIENTS = 4;

const SCHEMA = [
  "create table warehouse (w int primary key, ytd decimal(12, 2))",
  `create table district (w int, d int, next_order int, ytd decimal(12, 2), primary key (w, d)
    clustered)`,
  `create table stock (w int, i int, quantity int, ytd int, orders int, primary key (w, i)
    clustered)`,
  "create table orders (w int, d int, o int, line_count int, primary key (w, d, o) clustered)",
  `create table order_line (w int, d int, o int, n int, i int, amount int, primary key (w, d,
    o, n) nonclustered, key (i))`,
  `create table history (id varchar(20) primary key, w int, d int, amount decimal(6, 2), key
    (w, d))`,
];

/** Queries that find what does not agree; each has to find nothing. */
const DISAGREE = [
  `select w, ytd from warehouse where ytd <> (select sum(ytd) from district d where d.w =
    warehouse.w)`,
  `select w, d from district where ytd <> (select ifnull(sum(amount), 0) from history h where
    h.w = district.w and h.d = district.d)`,
  `select w, d from district where next_order - 1 <> (select ifnull(max(o), 0) from orders o
    where o.w = district.w and o.d = district.d)`,
  `select w, d from district where next_order - 1 <> (select count(*) from orders o where o.w =
    district.w and o.d = district.d)`,
  `select w, d, o from orders where line_count <> (select count(*) from order_line l where l.w
    = orders.w and l.d = orders.d and l.o = orders.o)`,
  `select w, i from stock where ytd <> (select ifnull(sum(amount), 0) from order_line l where
    l.w = stock.w and l.i = stock.i)`,
  "select w, i from stock where quantity + ytd <> 100000",
];

/** Checks that the tables of the database that a client uses agree with each other. */
export async function checkOrders(client: SqlClient): Promise<void> {
  for (const query of DISAGREE) assert.equal(await client.rows(query), [], query);
}

export class OrderLoad {
  /** Transactions whose commit was acknowledged. */
  committed = 0;
  /** Transactions that ended with an error, and may have happened or not. */
  failed = 0;
  /** Those of them whose connection TiDB closed. */
  hungUp = 0;
  private readonly paid: string[] = [];
  private isOver = false;
  private running: Promise<void>[] = [];
  /** What ended a client; `finish` throws it. */
  private fault: unknown;

  constructor(
    private readonly tidb: Tidb,
    private readonly seed: number,
    /** Wait of a client between two transactions. */
    private readonly thinkMs = 0,
  ) {}

  async start(): Promise<void> {
    const client = await this.tidb.connect();
    await client.run("create database shop", "use shop", ...SCHEMA);
    for (let w = 1; w <= WAREHOUSES; w++) {
      await client.run(`insert into warehouse values (${w}, 0)`);
      for (let d = 1; d <= DISTRICTS; d++) {
        await client.run(`insert into district values (${w}, ${d}, 1, 0)`);
      }
      const items = Array.from({ length: ITEMS }, (_, i) => `(${w}, ${i}, 100000, 0, 0)`);
      await client.run(`insert into stock values ${items.join(", ")}`);
    }
    this.running = Array.from({ length: CLIENTS }, (_, i) =>
      this.work(i).catch((error: unknown) => {
        this.fault ??= error;
      }),
    );
  }

  /** Ends the clients after their last transaction, and checks all tables. */
  async finish(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.running);
    if (this.fault !== undefined) throw this.fault;
    const client = await this.tidb.connect("root", "", "shop");
    await checkOrders(client);
    const rows: readonly SqlRow[] = await client.rows("select id from history");
    const found = new Set(rows.map(([id]) => id));
    const lost = this.paid.filter((id) => !found.has(id));
    assert.equal(lost, [], "payments that were acknowledged");
    const isExplained = this.hungUp <= this.tidb.hangUpsAtCommit();
    assert.ok(isExplained, `TiDB hangs up only on commits that it cannot finish: ${this.tidb.log()}`);
  }

  private async work(number: number): Promise<void> {
    const prng = new Prng(BigInt(this.seed * CLIENTS + number));
    let client = await this.tidb.connect("root", "", "shop");
    for (let i = 0; !this.isOver; i++) {
      try {
        await client.run("begin");
        if (prng.ratio(1, 2)) await this.order(client, prng);
        else await this.pay(client, prng, `${number}-${i}`);
        this.committed++;
        if (this.thinkMs > 0) await sleep(this.thinkMs);
      } catch (error) {
        // TiDB gave up on a store. It says so, or hangs up if that store may have committed.
        const { code, errno } = error as { code?: string; errno?: number };
        if (code === "PROTOCOL_CONNECTION_LOST") this.hungUp++;
        else if (errno === undefined) throw error;
        this.failed++;
        client.close();
        const login = () => this.tidb.connect("root", "", "shop").catch(() => undefined);
        client = await eventually("a new connection", login);
      }
    }
  }

  private async order(client: SqlClient, prng: Prng): Promise<void> {
    const place = `w = ${prng.range(1, WAREHOUSES + 1)} and d = ${prng.range(1, DISTRICTS + 1)}`;
    const [row] = await client.rows(`select w, d, next_order from district where ${place} for update`);
    const [w, d, order] = row as SqlRow;
    const lines = prng.range(1, LINES_MAX + 1);
    await client.run(
      `update district set next_order = next_order + 1 where ${place}`,
      `insert into orders values (${w}, ${d}, ${order}, ${lines})`,
    );
    // In the order of the items, so that few transactions wait for each other in a cycle.
    const first = prng.below(ITEMS - LINES_MAX);
    for (let n = 0; n < lines; n++) {
      const [item, amount] = [first + n, prng.range(1, 10)];
      await client.run(
        `update stock set quantity = quantity - ${amount}, ytd = ytd + ${amount}, orders =
          orders + 1 where w = ${w} and i = ${item}`,
        `insert into order_line values (${w}, ${d}, ${order}, ${n}, ${item}, ${amount})`,
      );
    }
    await client.run("commit");
  }

  private async pay(client: SqlClient, prng: Prng, id: string): Promise<void> {
    const [w, d] = [prng.range(1, WAREHOUSES + 1), prng.range(1, DISTRICTS + 1)];
    const amount = prng.range(1, 100_000) / 100;
    await client.run(
      `update district set ytd = ytd + ${amount} where w = ${w} and d = ${d}`,
      `update warehouse set ytd = ytd + ${amount} where w = ${w}`,
      `insert into history values ('${id}', ${w}, ${d}, ${amount})`,
      "commit",
    );
    this.paid.push(id);
  }
}
