/**
 * The Regions of `open()` with default settings. `spread`: how soon a table that is read evenly has a leader on each of
 * three hosts. `copy`: a second host gets a replica of 2 GiB under writes, and each host has 512 MiB.
 */
import { randomBytes, randomInt } from "node:crypto";
import { MIB } from "../../src/base/index.js";
import { sleep } from "../../src/base/timers/index.js";
import { open } from "../../src/open/index.js";
import { etcdPresent, Machines, sameLine, startLine } from "../../test/support/hosts/machines.js";
import { regionsAt } from "../../test/support/hosts/regions.js";
import { containerEnv, peakBytes } from "../../test/support/process/container.js";
import { BINDINGS, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { VALUE } from "../network/support/calls.js";
import { figure } from "../server/support/loads.js";

const [KEYS, READERS, WRITERS] = [100_000, 512, 32];
const VALUE_BYTES = 4096;
const BATCH = 500;
const LIMITS_MS = { spread: 180_000, copy: 1_800_000 };
const ENGINE = { RUTILE_ENGINE_BINDING: BINDINGS.npm };

interface Outcome {
  /** Infinity if the limit has passed. */
  readonly seconds: number;
  readonly rate: number;
  readonly slowestMs: number;
}

/** Runs callers until `isDone`, or for `limitMs`. A busy PD may fail to answer it. */
async function until(
  isDone: () => Promise<boolean>,
  limitMs: number,
  callers: number,
  call: () => Promise<unknown>,
): Promise<Outcome> {
  const beganMs = performance.now();
  let [count, slowestMs, runs, done] = [0, 0, true, false];
  const caller = async (): Promise<void> => {
    for (; runs; count++) {
      const calledMs = performance.now();
      await call();
      slowestMs = Math.max(slowestMs, performance.now() - calledMs);
    }
  };
  const watcher = async (): Promise<void> => {
    for (; !done && performance.now() - beganMs < limitMs; await sleep(500)) done = await isDone().catch(() => false);
    runs = false;
  };
  await Promise.all([watcher(), ...Array.from({ length: callers }, caller)]);
  const seconds = (performance.now() - beganMs) / 1000;
  return { seconds: done ? seconds : Infinity, rate: count / seconds, slowestMs };
}

async function spread(machines: Machines): Promise<Report[]> {
  const hosts = [1, 2, 3].map((number) => Object.assign(machines.at(number), { env: ENGINE }));
  await Promise.all(hosts.map((host, at) => host.start(sameLine(at + 1))));
  await machines.tolerant();
  await using db = await open(machines.local("rutile://10.0.0.1"));
  await db.text.batchPut(Array.from({ length: KEYS }, (_, at) => ({ key: `row/${at}`, value: VALUE })));
  const isSpread = async (): Promise<boolean> =>
    new Set((await regionsAt(machines.at(1))).map(({ leader }) => leader)).size === hosts.length;
  const { seconds } = await until(isSpread, LIMITS_MS.spread, READERS, () => db.text.get(`row/${randomInt(KEYS)}`));
  return [figure("spread", "until three hosts lead", [seconds], "-", "s", "lower")];
}

async function copy(machines: Machines, sizeMiB: number): Promise<Report[]> {
  // Otherwise the writes would make it split during the copy.
  const env = { ...ENGINE, ...containerEnv(512 * MIB, 2), RUTILE_COPROCESSOR_OPEN_REGION_MAX_SIZE: "4GiB" };
  const hosts = [1, 2].map((number) => Object.assign(machines.at(number), { env }));
  const first = await machines.at(1).start(startLine(1));
  await using db = await open(machines.local("rutile://10.0.0.1"), { timeoutMs: 60_000 });
  const keys = (sizeMiB * MIB) / VALUE_BYTES;
  const keyAt = (at: number): string => `row/${`${at}`.padStart(9, "0")}`;
  for (let from = 0; from < keys; from += BATCH)
    await db.batchPut(
      Array.from({ length: BATCH }, (_, at) => ({ key: keyAt(from + at), value: randomBytes(VALUE_BYTES) })),
    );
  await machines.at(2).start(startLine(2));
  const isCopied = async (): Promise<boolean> => (await regionsAt(first)).every(({ copies }) => copies === 2);
  const outcome = await until(isCopied, LIMITS_MS.copy, WRITERS, () => db.text.put(keyAt(randomInt(keys)), VALUE));
  const peaks = hosts.map(({ process }) => peakBytes(process.child.pid) / MIB);
  const metrics = await (await fetch(`http://${first.address}:20180/metrics`)).text();
  const snapshots = Number(/^tikv_server_send_snapshot_duration_seconds_count (\d+)/m.exec(metrics)?.[1]);
  const row = `copy of ${(await regionsAt(first)).map((it) => it.sizeMiB)} MiB`;
  return [
    figure(row, "until it has caught up", [outcome.seconds], "-", "s", "lower"),
    figure(row, "snapshots", [snapshots], "-", "", "lower"),
    figure(row, "puts meanwhile", [outcome.rate], "-", "1/s", "higher"),
    figure(row, "slowest put", [outcome.slowestMs], "-", "ms", "lower"),
    ...peaks.map((peak, at) => figure(row, `peak of host ${at + 1}`, [peak], "-", "MiB", "lower")),
  ];
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  if (process.platform !== "linux" || !etcdPresent()) {
    console.log("SKIP cluster/regions, needs Linux and etcd");
    return [];
  }
  // A spread needs half a minute of load.
  const rows = `${flags.rows ?? (mode === "smoke" ? "copy" : "spread,copy")}`.split(",");
  const sizeMiB = positive("records", flags.records ?? (mode === "smoke" ? 1 : 2048));
  const reports: Report[] = [];
  for (const [name, measure] of Object.entries({ spread, copy })) {
    if (rows.includes(name)) await Machines.during(async (it) => void reports.push(...(await measure(it, sizeMiB))));
  }
  return reports;
}
