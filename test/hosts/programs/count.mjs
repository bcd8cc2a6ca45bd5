// count.mjs DIRECTORY CONFIG [kill | exit]: adds one, and prints the sum and the engine.
import { deepEqual } from "node:assert/strict";
import { writeSync } from "node:fs";
import { inspect } from "node:util";
import { open } from "rutile";

const [directory, config, end] = process.argv.slice(2);
let engine;
const note = (...line) => (engine ??= /(lib)?rocksdb [\d.]+( \(npm\))?/.exec(inspect(line))?.[0]);
const log = { debug: note, info: note, warn: note, error: console.error };
const db = await open(directory, { config: JSON.parse(config), log });
const sum = await db.json.transaction(async (txn) => {
  const next = ((await txn.get("sum")) ?? 0) + 1;
  await txn.put("sum", next);
  await txn.put(["run", next], next);
  return next;
});
const runs = await db.json.scan({ prefix: ["run"], reverse: true }).toArray();
deepEqual(runs.map(({ value }) => value), Array.from({ length: sum }, (_, i) => sum - i));
writeSync(1, `${sum} on ${engine}\n`);
if (end === "kill") process.kill(process.pid, "SIGKILL");
if (end === "exit") process.exit(0);
await db.close();
