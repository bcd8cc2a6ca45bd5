/** Each way of a commit (src/client/txn/commit/README.md) beside the way that takes over when it is switched off. */
import { BYTES } from "../../src/client/coding.js";
import { TXN_CLIENT_DEFAULTS } from "../../src/client/options/txn.js";
import { Transactions } from "../../src/client/txn/transactions.js";
import { connectParts } from "../../test/support/client/ports.js";
import { chosen } from "../failover/support/options.js";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import { ROWS } from "./support/shop.js";
import { splitByTable } from "./support/shoppers.js";

interface Switches {
  readonly onePc: boolean;
  readonly asyncCommit: boolean;
}

interface Way {
  /** How many Regions the three keys of a transaction are in. */
  readonly regions: 1 | 3;
  readonly on: Switches;
  readonly off: keyof Switches;
}

const WAYS: Readonly<Record<string, Way>> = {
  "one phase": { regions: 1, on: { onePc: true, asyncCommit: true }, off: "onePc" },
  async: { regions: 3, on: { onePc: false, asyncCommit: true }, off: "asyncCommit" },
};

const TARGETS = { server: servers.server, hosts: (own: servers.Own) => servers.hosts(own, 0) };
const TABLES = Object.keys(ROWS);
const VALUE = new Uint8Array(100);

/** Returns how many transactions commit in a second. No two of them share a key. */
type Load = (regions: number, callers: number, ms: number) => Promise<number>;

let keysCount = 0;

async function withLoad<T>(place: string, modes: Switches, use: (load: Load) => Promise<T>): Promise<T> {
  const options = { ...TXN_CLIENT_DEFAULTS, ...modes, pdEndpoints: place.replace("rutile://", "").split(",") };
  const parts = await connectParts(options, "txn");
  const transactions = new Transactions(parts, options);
  const load: Load = async (regions, callers, ms) => {
    const beganMs = performance.now();
    let done = 0;
    const caller = async (): Promise<void> => {
      do {
        const keys = [0, 1, 2].map((i) => `${TABLES[i % regions]}/${keysCount++}`);
        await transactions.run(BYTES, (txn) => Promise.all(keys.map((key) => txn.put(key, VALUE))), {});
        done++;
      } while (performance.now() - beganMs < ms);
    };
    await Promise.all(Array.from({ length: callers }, caller));
    return (1000 * done) / (performance.now() - beganMs);
  };
  try {
    return await use(load);
  } finally {
    await transactions.close();
    parts.rpc.close();
    parts.pd.close();
  }
}

async function compare(row: string, regions: number, loads: Record<string, Load>, context: BenchContext) {
  const isSmoke = context.mode === "smoke";
  const ms = isSmoke ? 0 : 1000 * positive("seconds", context.flags?.seconds ?? 0.5);
  const rounds = isSmoke ? 1 : positive("rounds", context.flags?.rounds ?? 5);
  for (const load of Object.values(loads)) await load(regions, 32, 6 * ms);
  const reports: Report[] = [];
  for (const callers of [1, 32]) {
    const sides = Object.entries(loads).map(([series, load]) => ({ series, load, rates: [] as number[] }));
    for (let i = 0; i < rounds; i++) for (const { load, rates } of sides) rates.push(await load(regions, callers, ms));
    reports.push(...sides.map(({ rates, series }) => figure(`${row}, ${callers} at a time`, series, rates, "-")));
  }
  return reports;
}

export async function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const own = {
    build: goalOptions(context).builds[0] as string,
    binding: BINDINGS[(flags.binding ?? "npm") as Binding],
  };
  const reports: Report[] = [];
  for (const name of chosen("rows", flags.rows ?? (mode === "smoke" ? "server" : "all"), TARGETS)) {
    const served = await TARGETS[name as keyof typeof TARGETS](own);
    if (served?.target.kind !== "rutile") continue;
    const { place } = served.target;
    try {
      await splitByTable(place);
      for (const [way, { off, on, regions }] of Object.entries(WAYS)) {
        const figures = await withLoad(place, { ...on, [off]: false }, (without) =>
          withLoad(place, on, (load) => compare(`${name}: ${way}`, regions, { off: without, on: load }, context)),
        );
        reports.push(...figures);
      }
    } finally {
      await served.stop();
    }
  }
  return reports;
}
