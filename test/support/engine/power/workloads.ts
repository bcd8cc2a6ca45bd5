/**
 * What runs while the power fails, and what must be there afterwards. As a program:
 *   node workloads.js NAME DIRECTORY SEED      binding: RUTILE_ENGINE
 * Each workload continues numbered writes, and prints a line for each that is promised to be durable.
 */

import { writeSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { KIB, MIB, Prng } from "../../../../src/base/index.js";
import { type Engine, openEngine } from "../../../../src/engine/index.js";
import type { Client } from "../../../../src/open/index.js";
import { eventually } from "../../eventually.js";
import { bindingOfEnvironment } from "../harness.js";
import { sequenceBatch, wholeBatches } from "../kill_sequence.js";

interface Workload {
  write(dir: string, prng: Prng): Promise<void>;
  /** `promised` is the last line before the cut; "" if there was none. */
  check(dir: string, promised: string): Promise<void>;
}

/** When a batch is synced. */
type Sync = "with" | "after" | "no";

const BATCHES = 70;
const TRANSACTIONS = 25;
const PATIENCE_MS = 120_000;

function promise(line: string): void {
  writeSync(1, `${line}\n`);
}

function mustHave(last: number, promised: string): void {
  assert.ok(last >= Number(promised), `write ${promised} is lost, the last one there is ${last}`);
}

/** The smallest memtable makes RocksDB change its log, flush and compact in each round. */
async function withEngine(path: string, work: (engine: Engine, last: number) => Promise<void>): Promise<void> {
  const sizes = { blockCacheBytes: MIB, writeBufferBytes: 64 * KIB };
  const engine = await openEngine({
    path,
    binding: bindingOfEnvironment(),
    onFatal: () => {},
    ...sizes,
  });
  try {
    await work(engine, wholeBatches(engine));
  } finally {
    await engine.close();
  }
}

/** Each round draws one of `periods`, and promises one batch in so many. */
function batches(isHonest: boolean, periods = [2, 6, 30], ways: readonly Sync[] = ["with", "after"]): Workload {
  const writeOne = async (engine: Engine, number: number, sync: Sync): Promise<void> => {
    const batch = engine.newWriteBatch();
    sequenceBatch(batch, number);
    await engine.write(batch, { sync: isHonest && sync === "with" });
    if (isHonest && sync === "after") await engine.sync();
    if (sync !== "no") promise(`${number}`);
  };
  return {
    write: (dir, prng) =>
      withEngine(dir, async (engine, last) => {
        // What a start has shown must stay, even if nobody had synced it.
        promise(`${last}`);
        const syncEvery = prng.pick(periods);
        for (let number = last + 1; number <= last + BATCHES; number++) {
          await writeOne(engine, number, prng.ratio(1, syncEvery) ? prng.pick(ways) : "no");
          if (prng.ratio(1, BATCHES)) await engine.compact();
        }
      }),
    check: (dir, promised) => withEngine(dir, async (_, last) => mustHave(last, promised)),
  };
}

async function withClient(
  dir: string,
  work: (db: Client, last: number) => Promise<void>,
  shared = false,
): Promise<void> {
  const { open } = await import("../../../../src/open/index.js");
  const config = { "engine.binding": bindingOfEnvironment(), "storage.reserve-space": "0KiB" };
  const db = await open(dir, {
    config,
    shared,
    timeoutMs: PATIENCE_MS,
    connectTimeoutMs: PATIENCE_MS,
  });
  try {
    await work(db, (await db.json.get<number>(["last"])) ?? 0);
  } finally {
    await db.close();
  }
}

const rowOf = (number: number): string => `${number},`.repeat((number * 731) % 3000);

const transactions: Workload = {
  write: (dir) =>
    withClient(dir, async (db, last) => {
      for (let number = last + 1; number <= last + TRANSACTIONS; number++) {
        await db.json.transaction(async (txn) => {
          await txn.put(["row", number], rowOf(number));
          await txn.put(["last"], number);
        });
        promise(`${number} ${await db.timestamp()}`);
      }
    }),
  check: (dir, promised) =>
    withClient(dir, async (db, last) => {
      const [number = "", timestamp = ""] = promised.split(" ");
      mustHave(last, number);
      assert.ok((await db.timestamp()) > BigInt(timestamp), "timestamps have gone back");
      const rows = await db.json.scan({ prefix: ["row"] }).toArray();
      assert.is(rows.length, last, "each transaction is whole");
      assert.ok(
        rows.every(({ value }, index) => value === rowOf(index + 1)),
        "a row differs",
      );
    }),
};

/** The same, with `last` and the rows in different Regions. */
const acrossRegions: Workload = {
  ...transactions,
  async write(dir, prng) {
    const { runCtl } = await import("../../client/ctl.js");
    await withClient(
      dir,
      async () => {
        const ctl = (...words: string[]) => runCtl("--data-dir", dir, "--json", ...words);
        await eventually("two Regions", async () => {
          const [first, second] = JSON.parse((await ctl("regions")).out);
          if (!second) await ctl("operator", "add", "--txn", "split-region", `${first.id}`, '["row"]');
          return second !== undefined;
        });
      },
      true,
    );
    await transactions.write(dir, prng);
  },
};

export const WORKLOADS = {
  batches: batches(true),
  "synced batches": batches(true, [1], ["with"]),
  "missing sync": batches(false),
  transactions,
  "across Regions": acrossRegions,
};
export type WorkloadName = keyof typeof WORKLOADS;
export const PROGRAM = fileURLToPath(import.meta.url);

const [, program, name, dir = "", seed = ""] = process.argv;
if (program === PROGRAM) await WORKLOADS[name as WorkloadName].write(dir, new Prng(BigInt(seed)));
