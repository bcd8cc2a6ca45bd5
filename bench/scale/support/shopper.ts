/** A program of the shop. It answers each Round on its input with the times of its transactions; a failure ends it. */
import { createInterface } from "node:readline";
import { awaiting, fresh, LOADS, type MODES, newPrice, ROWS, SUM_LOADS, SUMMED_TABLES, shopOn, sumOf } from "./shop.js";
import { timesOf } from "./timing.js";

const ALL_LOADS = { ...LOADS, ...SUM_LOADS, awaiting };
const PRICE_EVERY_MS = 1000;

export interface Round {
  readonly load: keyof typeof ALL_LOADS;
  /** Whether the price changes every second meanwhile. */
  readonly changesPrice?: boolean;
  readonly mode: keyof typeof MODES;
  readonly callers: number;
  readonly ms: number;
}

const { hasSums, rowsMax, sessions, target } = JSON.parse(process.argv[2] as string);
const transact = await shopOn(target, sessions);
for (const [table, rows] of Object.entries(ROWS)) {
  const pairs = Array.from({ length: Math.min(rows, rowsMax) }, (_, i) => fresh(`${table}/${i}`));
  await transact((access) => access.write(pairs), "default");
  if (hasSums && SUMMED_TABLES.includes(table))
    await transact((access) => access.write(pairs.map(({ key }) => ({ key: sumOf(key), value: 0 }))), "default");
}
console.log("{}");
for await (const line of createInterface({ input: process.stdin })) {
  const { callers, changesPrice, load, mode, ms } = JSON.parse(line) as Round;
  const changes: Promise<unknown>[] = [];
  const change = () => changesPrice && changes.push(transact(newPrice, mode));
  const timer = setInterval(change, PRICE_EVERY_MS);
  const times = await timesOf(callers, ms, () => transact(ALL_LOADS[load](), mode));
  clearInterval(timer);
  await Promise.all(changes);
  console.log(JSON.stringify(times));
}
process.exit();
