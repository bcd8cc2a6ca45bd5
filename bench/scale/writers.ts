/** One client and three that write the same three keys, of three Regions with three replicas. They take turns. */
import type { Client } from "../../src/open/index.js";
import { BINDINGS, type Binding, goalOptions } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { clientOf } from "../network/support/calls.js";
import * as servers from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import { splitByTable } from "./support/shoppers.js";
import { timesOf } from "./support/timing.js";

const KEYS = ["account/0", "branch/0", "counter/0"];
const PAIRS = KEYS.map((key) => ({ key, value: "1" }));
const TEAMS = { "one writer": 1, "three writers": 3 };

const WRITES: Readonly<Record<string, (db: Client) => Promise<unknown>>> = {
  batch: (db) => db.batchPut(PAIRS),
  transaction: (db) =>
    db.transaction(async (txn) => {
      await txn.batchGet(KEYS);
      await txn.batchPut(PAIRS);
    }),
};

async function rateOf(
  clients: readonly Client[],
  ms: number,
  write: (db: Client) => Promise<unknown>,
): Promise<number> {
  const beganMs = performance.now();
  const times = await Promise.all(clients.map((db) => timesOf(1, ms, () => write(db))));
  return (1000 * times.flat().length) / (performance.now() - beganMs);
}

async function measure(clients: readonly Client[], context: BenchContext): Promise<Report[]> {
  const { rounds, seconds } = goalOptions(context);
  const reports: Report[] = [];
  for (const [row, write] of Object.entries(WRITES)) {
    // Each client learns the Regions, and V8 compiles the path.
    for (const db of clients) await rateOf([db], 500 * seconds, write);
    const teams = Object.entries(TEAMS).map(([name, size]) => ({
      name,
      size,
      rates: [] as number[],
    }));
    for (let round = 0; round < rounds; round++)
      for (const { rates, size } of teams) rates.push(await rateOf(clients.slice(0, size), 1000 * seconds, write));
    reports.push(...teams.map(({ name, rates }) => figure(`${row} of three keys`, name, rates, "-")));
  }
  return reports;
}

export async function run(context: BenchContext): Promise<Report[]> {
  const own = {
    build: goalOptions(context).builds[0] as string,
    binding: BINDINGS[(context.flags?.binding ?? "npm") as Binding],
  };
  // Three hosts take long to start.
  const served = await (context.mode === "smoke" ? servers.server(own) : servers.hosts(own, 0));
  if (served?.target.kind !== "rutile") return [];
  const clients: Client[] = [];
  try {
    await splitByTable(served.target.place);
    while (clients.length < TEAMS["three writers"]) clients.push(await clientOf(served.target));
    return await measure(clients, context);
  } finally {
    await Promise.all(clients.map((db) => db.close()));
    await served.stop();
  }
}
