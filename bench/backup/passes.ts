/**
 * The processor time of passes over all data of a server: a backup, an export and a checksum, beside a pass of the
 * engine's iterators. `--records` gives the megabytes.
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { EMPTY_BYTES, MIB } from "../../src/base/index.js";
import type { EngineBinding } from "../../src/engine/index.js";
import { type Client, open } from "../../src/open/index.js";
import { openDiskEngine } from "../../test/support/engine/harness.js";
import { ANY_PORTS, Rutile, runRutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import { positive } from "../goals/options.js";
import { type BenchContext, type Report, UsageError } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { benchBinding, mainThreadUs, usageOf } from "../server/support/processes.js";

const USUAL = { real: { megabytes: 500, rounds: 3 }, smoke: { megabytes: 1, rounds: 1 } };
/** Records of a megabyte, each with an index entry. */
const BATCH = 1000;
const VALUE_BYTES = { record: 900, index: 70 };

async function fill(db: Client, megabytes: number): Promise<void> {
  for (let batch = 0; batch < megabytes; batch++) {
    for (const [table, bytes] of Object.entries(VALUE_BYTES)) {
      const pairOf = (_: unknown, i: number) => ({
        key: `${table}/${1e8 + batch * BATCH + i}`,
        value: randomBytes(bytes / 2).toString("hex"),
      });
      await db.batchPut(Array.from({ length: BATCH }, pairOf));
    }
  }
}

/** Returns the processor time, in ms, of reading all versions and long values of a stopped store. */
async function enginePass(binding: EngineBinding, dir: string): Promise<number> {
  const engine = await openDiskEngine(binding, join(dir, "store", "db"));
  const [snapshot, before] = [engine.snapshot(), process.cpuUsage()];
  for (const cf of ["default", "write"] as const) {
    const iter = snapshot.iterate(cf, { lower: EMPTY_BYTES, upper: EMPTY_BYTES, fillCache: false });
    for (iter.seekToFirst(); iter.valid;) iter.take(BATCH, MIB);
    iter.close();
  }
  const { system, user } = process.cpuUsage(before);
  snapshot.close();
  await engine.close();
  return (system + user) / 1000;
}

async function measure(
  pid: number | undefined,
  name: string,
  rounds: number,
  pass: () => Promise<unknown>,
): Promise<Report[]> {
  const [times, shares, walls]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    const [allUs, loopUs, startMs] = [usageOf(pid).cpuUs, mainThreadUs(pid), performance.now()];
    await pass();
    const spentUs = Math.max(1, usageOf(pid).cpuUs - allUs);
    times.push(spentUs / 1000);
    shares.push((100 * (mainThreadUs(pid) - loopUs)) / spentUs);
    walls.push(performance.now() - startMs);
  }
  return [
    figure("processor time", name, times, "-", "ms", "lower"),
    figure("the event loop's share", name, shares, "-", "%", "lower"),
    figure("wall time", name, walls, "-", "ms", "lower"),
  ];
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const { binding = benchBinding() } = flags;
  if (binding !== "rocksdb" && binding !== "librocksdb") throw new UsageError("--binding is rocksdb or librocksdb");
  const rounds = positive("rounds", flags.rounds ?? USUAL[mode].rounds);
  const megabytes = positive("records", flags.records ?? USUAL[mode].megabytes);
  const dir = tmpDir("passes");
  const env = { RUTILE_ENGINE_BINDING: binding };
  const server = new Rutile(["start", "--data-dir", dir, ...ANY_PORTS], { env });
  const reports: Report[] = [];
  try {
    const { pd } = await server.ready();
    const ctl = async (...words: string[]): Promise<void> => {
      const { code, stderr } = await runRutile(["ctl", "--pd", `${pd}`, ...words]);
      if (code !== 0) throw new Error(stderr);
    };
    const db = await open(`rutile://${pd}`);
    await fill(db, megabytes);
    const passes = {
      backup: () => ctl("backup", tmpDir("backup")),
      export: () => ctl("export", "--txn", join(tmpDir("export"), "pairs.bin")),
      checksum: () => db.checksum({}),
    };
    for (const [name, pass] of Object.entries(passes))
      reports.push(...(await measure(server.child.pid, name, rounds, pass)));
    await db.close();
  } finally {
    await server.stop();
  }
  return [figure("processor time", "engine", [await enginePass(binding, dir)], "-", "ms", "lower"), ...reports];
}
