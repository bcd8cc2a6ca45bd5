/** A program of the shop. It answers each Round on its input with the times of its transactions; a failure ends it. */
import { createInterface } from "node:readline";
import { fresh, LOADS, type MODES, ROWS, shopOn } from "./shop.js";
import { timesOf } from "./timing.js";

export interface Round {
  readonly load: keyof typeof LOADS;
  readonly mode: keyof typeof MODES;
  readonly callers: number;
  readonly ms: number;
}

const { rowsMax, target } = JSON.parse(process.argv[2] as string);
const transact = await shopOn(target);
for (const [table, rows] of Object.entries(ROWS)) {
  const pairs = Array.from({ length: Math.min(rows, rowsMax) }, (_, i) => fresh(`${table}/${i}`));
  await transact((access) => access.write(pairs), "default");
}
console.log("{}");
for await (const line of createInterface({ input: process.stdin })) {
  const { callers, load, mode, ms } = JSON.parse(line) as Round;
  console.log(JSON.stringify(await timesOf(callers, ms, () => transact(LOADS[load](), mode))));
}
process.exit();
