/**
 * What `rutile start --stores 3` takes off the busiest event loop. With cores enough, that loop's time for a call
 * bounds the rate, so the figure means the same on a machine with few.
 */
import { randomInt } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, open } from "../../src/open/index.js";
import { newSecret } from "../../src/rpc/tls/index.js";
import { procText, spreadOverStores, storePidOf } from "../../test/support/process/extra_stores.js";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import { BINDINGS, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { VALUE } from "../network/support/calls.js";
import { figure } from "../server/support/loads.js";

const SIZES = {
  real: { stores: [1, 3], seconds: 2, rounds: 3, threads: 512, keys: 20_000 },
  // Several stores take long to start.
  smoke: { stores: [1], seconds: 0.02, rounds: 1, threads: 2, keys: 100 },
};
/** Each lies on one store. */
const PREFIXES = ["a", "m", "x"];

type Call = (db: Client, anyKey: () => string) => Promise<unknown>;

const CALLS: Readonly<Record<string, Call>> = {
  get: ({ text }, anyKey) => text.get(anyKey()),
  put: ({ text }, anyKey) => text.put(anyKey(), VALUE),
  "transaction in one prefix": ({ text }, anyKey) =>
    text.transaction(async (txn) => {
      const [from, to] = [anyKey(), anyKey()];
      await txn.put(to, (await txn.get(from)) ?? VALUE);
    }),
};

interface Load {
  readonly ms: number;
  readonly threads: number;
  readonly keys: number;
}

/** Returns the microseconds that the busiest of the processes' main threads has run for each call. */
async function busiestUs(db: Client, pids: readonly (number | undefined)[], call: Call, load: Load): Promise<number> {
  const ranNs = (): number[] => pids.map((pid) => Number.parseInt(procText(pid, `task/${pid}/schedstat`), 10));
  const before = ranNs();
  const endMs = performance.now() + load.ms;
  let count = 0;
  const caller = async (): Promise<void> => {
    do {
      const prefix = PREFIXES[count++ % PREFIXES.length];
      await call(db, () => `${prefix}/${randomInt(load.keys)}`);
    } while (performance.now() < endMs);
  };
  await Promise.all(Array.from({ length: load.threads }, caller));
  return Math.max(...ranNs().map((ns, at) => ns - (before[at] ?? 0))) / 1000 / count;
}

async function measure(stores: number, rounds: number, load: Load): Promise<Report[]> {
  const dir = tmpDir("cores");
  const secretFile = join(dir, "secret");
  writeFileSync(secretFile, newSecret(), { mode: 0o600 });
  const flags = ["--data-dir", join(dir, "data"), "--secret-file", secretFile, "--stores", `${stores}`];
  const host = new Rutile(["start", ...ANY_PORTS, ...flags], { env: { RUTILE_ENGINE_BINDING: BINDINGS.npm } });
  try {
    const { extra_stores = [], pd } = await host.ready();
    const pids = [host.child.pid, ...extra_stores.map(({ name }) => storePidOf(host.child.pid, name))];
    if (stores > 1) await spreadOverStores(`${pd}`, secretFile, PREFIXES.slice(1));
    await using db = await open(`rutile://${pd}`, { tls: { secretFile } });
    for (const prefix of PREFIXES)
      await db.text.batchPut(Array.from({ length: load.keys }, (_, at) => ({ key: `${prefix}/${at}`, value: VALUE })));
    const reports: Report[] = [];
    for (const [name, call] of Object.entries(CALLS)) {
      const values: number[] = [];
      for (let round = 0; round <= rounds; round++) values.push(await busiestUs(db, pids, call, load));
      // V8 compiles the servers during the first round.
      reports.push(figure(name, `--stores ${stores}`, values.slice(1), "-", "µs", "lower"));
    }
    return reports;
  } finally {
    await host.stop();
  }
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  if (process.platform !== "linux") {
    console.log("SKIP cluster/many_cores, needs Linux");
    return [];
  }
  const { keys, rounds, seconds, stores, threads } = SIZES[mode];
  const ms = 1000 * positive("seconds", flags.seconds ?? seconds);
  const load = { ms, keys, threads: positive("threads", flags.threads ?? threads) };
  const reports: Report[] = [];
  for (const count of stores) reports.push(...(await measure(count, positive("rounds", flags.rounds ?? rounds), load)));
  return reports;
}
