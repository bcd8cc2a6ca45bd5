/**
 * What a continuous backup costs the writes of `open`, and how fast its log is replayed beside `batchPut`.
 * `--rows writes,replay`; `--records` gives the megabytes to replay.
 */
import { spawn } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { MIB, utf8 } from "../../src/base/index.js";
import { backupLocation } from "../../src/engine/external_storage/index.js";
import { type Client, open } from "../../src/open/index.js";
import { packChanges, SegmentBuilder } from "../../src/tools/backup/log/segment.js";
import { LogTarget } from "../../src/tools/backup/log/target.js";
import { fillWithLog, slowDown } from "../../test/support/backup/long_log.js";
import { reaches } from "../../test/support/backup/moments.js";
import { withBucket } from "../../test/support/backup/s3_bucket.js";
import { SMALL } from "../../test/support/open/owner.js";
import { MAIN } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import { positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";

const USUAL = {
  real: { rounds: 3, seconds: 6, megabytes: 200, segments: 20_000 },
  smoke: { rounds: 1, seconds: 0.05, megabytes: 1, segments: 20 },
};
const BATCH = 1000;
const REPLAYED_VALUE_BYTES = 1000;
const SEGMENT_BYTES = 16 * MIB;
const LOADS = [
  { name: "put, one at a time", callers: 1, pairs: 1 },
  { name: "put, 64 at a time", callers: 64, pairs: 1 },
  { name: `batchPut of ${BATCH}`, callers: 1, pairs: BATCH },
];

const POOL = randomBytes(MIB);

function pairAt(index: number, bytes: number): { key: Uint8Array; value: Uint8Array } {
  const at = (index * 7919) % (MIB - bytes);
  return { key: utf8(`key/${`${index}`.padStart(10, "0")}`), value: POOL.subarray(at, at + bytes) };
}

/** Returns pairs a second. */
async function writeRate(
  db: Client,
  { callers, pairs }: (typeof LOADS)[number],
  ms: number,
  next: { index: number },
): Promise<number> {
  const [first, startMs] = [next.index, performance.now()];
  const call = async (): Promise<void> => {
    while (performance.now() - startMs < ms) {
      const batch = Array.from({ length: pairs }, () => pairAt(next.index++, 100));
      const [one] = batch;
      await (one !== undefined && pairs === 1 ? db.put(one.key, one.value) : db.batchPut(batch));
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  return ((next.index - first) * 1000) / (performance.now() - startMs);
}

/** The two sides take turns. Each turn ends when the backup has all of it. */
async function writes(rounds: number, ms: number): Promise<Report[]> {
  const target = tmpDir("continuous");
  const sides = await Promise.all(
    ["", target].map(async (to) => {
      const db = await open(tmpDir("writes"), { config: { ...SMALL, "backup.continuous": to } });
      return { db, series: to === "" ? "without" : "with a backup", next: { index: 0 } };
    }),
  );
  await reaches(target);
  const reports: Report[] = [];
  for (const load of LOADS) {
    const rates = sides.map((): number[] => []);
    for (let round = -1; round < rounds; round++) {
      for (const [at, { db, next }] of sides.entries()) {
        const rate = await writeRate(db, load, round < 0 ? ms / 2 : ms, next);
        if (round >= 0) rates[at]?.push(rate);
        await sleep(ms / 10);
      }
    }
    reports.push(...sides.map(({ series }, at) => figure(load.name, series, rates[at] ?? [], "-", "pairs/s")));
  }
  await Promise.all(sides.map(({ db }) => db.close()));
  return reports;
}

/** Returns a backup with an empty base, and a log of so many pairs. */
async function logOf(count: number): Promise<string> {
  const folder = tmpDir("continuous");
  await (await open(tmpDir("empty"), { config: { ...SMALL, "backup.continuous": folder } })).close();
  const target = new LogTarget(backupLocation(folder));
  const part = { kind: "txn", cf: "", keyspace: "" } as const;
  let last = await target.head((await target.numbers()).at(-1) ?? 0);
  for (let index = 0; index < count;) {
    const builder = new SegmentBuilder();
    const toTs = last.toTs + 1n;
    for (; index < count && builder.bytes < SEGMENT_BYTES; index++)
      builder.add(part, packChanges([{ ts: toTs, expiresTs: 0n, ...pairAt(index, REPLAYED_VALUE_BYTES) }]));
    const links = { number: last.number + 1, id: randomUUID(), previousId: last.id };
    last = { ...last, ...links, fromTs: last.toTs, toTs, logBytes: last.logBytes + builder.bytes };
    await target.append(last, await builder.finish(last));
  }
  return folder;
}

/** Runs the command to its end, and returns its seconds and its greatest memory. */
async function restore(folder: string): Promise<{ seconds: number; peakMb: number }> {
  const dir = join(tmpDir("restored"), "data");
  const startMs = performance.now();
  const child = spawn(process.execPath, [MAIN, "ctl", "--data-dir", dir, "restore", folder], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  let peakMb = 0;
  const look = setInterval(() => {
    const status = readFileSync(`/proc/${child.pid}/status`, "utf8");
    peakMb = Math.max(peakMb, Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? 0) / 1000);
  }, 100);
  const [code] = await once(child, "exit").finally(() => clearInterval(look));
  if (code !== 0) throw new Error(`the restore has ended with ${code}`);
  const seconds = (performance.now() - startMs) / 1000;
  rmSync(dir, { recursive: true });
  return { seconds, peakMb };
}

async function replay(megabytes: number): Promise<Report[]> {
  const count = Math.ceil((megabytes * 1e6) / REPLAYED_VALUE_BYTES);
  const dir = tmpDir("batches");
  const startMs = performance.now();
  const db = await open(dir, { config: SMALL });
  for (let from = 0; from < count; from += BATCH)
    await db.batchPut(Array.from({ length: BATCH }, (_, i) => pairAt(from + i, REPLAYED_VALUE_BYTES)));
  await db.close();
  const ofBatches = (performance.now() - startMs) / 1000;
  rmSync(dir, { recursive: true });
  const { peakMb, seconds } = await restore(await logOf(count));
  const name = `${megabytes} MB`;
  return [
    figure(name, "batchPut", [megabytes / ofBatches], "-", "MB/s"),
    figure(name, "restore", [megabytes / seconds], "-", "MB/s"),
    figure(`${name}: memory`, "restore", [peakMb], "-", "MB", "lower"),
  ];
}

/** The log of a store that writes a little all the time, in a bucket that is 25 ms away. */
async function smallSegments(count: number): Promise<Report[]> {
  let seconds = 0;
  await withBucket(async (bucket, { url }) => {
    bucket.pageKeys = 1000;
    await fillWithLog(bucket, count);
    slowDown(bucket, 25);
    ({ seconds } = await restore(url));
  });
  return [figure(`${count} small segments at 25 ms`, "restore", [seconds], "-", "s", "lower")];
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const usual = USUAL[mode];
  const rows = flags.rows ?? "writes,replay,segments";
  const ms = positive("seconds", flags.seconds ?? usual.seconds) * 1000;
  return [
    ...(rows.includes("writes") ? await writes(positive("rounds", flags.rounds ?? usual.rounds), ms) : []),
    ...(rows.includes("replay") ? await replay(positive("records", flags.records ?? usual.megabytes)) : []),
    ...(rows.includes("segments") ? await smallSegments(usual.segments) : []),
  ];
}
