/**
 * The processor time of single calls of open(), in all threads, for each checkout of `--server`. The programs take
 * turns after a few calls each, so a machine whose speed changes slows all of them alike.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { tmpDir } from "../../test/support/tmp.js";
import { buildsOf } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { Child } from "../server/support/processes.js";
import { ROWS } from "./way.js";

const SIZES = {
  real: { calls: 100, turns: 40, starts: 15 },
  smoke: { calls: 1, turns: 1, starts: 1 },
};
/** V8 compiles in the first stage, and is nearly done in the last. */
const STAGES = ["first", "second", "third"];

/** The program prints its processor time when it has opened and read, and after the calls that each line asks for. */
function start(build: string, dir: string, call: string): { child: Child; end(): Promise<unknown> } {
  const program = `import { createInterface } from "node:readline";
    let last = process.cpuUsage();
    const tell = () => {
      const { system, user } = process.cpuUsage(last);
      last = process.cpuUsage();
      console.log(String(system + user));
    };
    const { open } = await import("${pathToFileURL(join(build, "build/app/src/open/index.js"))}");
    const db = await open(${JSON.stringify(dir)}, { config: { "engine.binding": "rocksdb" } });
    await db.get("a");
    tell();
    await db.put("a", "1");
    await db.put("b", "2");
    let i = 0;
    for await (const calls of createInterface({ input: process.stdin })) {
      for (const end = i + Number(calls); i < end; i++) await ${call};
      tell();
    }
    await db.close();`;
  const running = spawn(process.execPath, ["--input-type=module", "-e", program], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const closed = once(running, "close");
  return {
    child: new Child(running),
    end: () => {
      running.stdin.end();
      return closed;
    },
  };
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const { calls, starts, turns } = SIZES[mode];
  const builds = buildsOf(flags);
  const reports: Report[] = [];
  for (const [name, { call }] of Object.entries(ROWS).filter(([, row]) => !row.connect)) {
    const sides = builds.map((build) => ({ build, us: 0, ...start(build, tmpDir("cost"), call) }));
    for (const { child } of sides) await child.read();
    for (const stage of STAGES) {
      for (const side of sides) side.us = 0;
      for (let turn = 0; turn < turns; turn++) {
        for (const side of sides) side.us += await side.child.ask<number>(String(calls));
      }
      const count = calls * turns;
      for (const { build, us } of sides)
        reports.push(figure(`${name}: the ${stage} ${count}`, build, [us / count], "-", "us", "lower"));
    }
    for (const side of sides) await side.end();
  }
  const sides = builds.map((build) => ({ build, dir: tmpDir("cost"), ms: [] as number[] }));
  // The first start makes the directory and V8's cache.
  for (let round = 0; round <= starts; round++) {
    for (const { build, dir, ms } of sides) {
      const { child, end } = start(build, dir, "0");
      const us = await child.read<number>();
      if (round > 0) ms.push(us / 1000);
      await end();
    }
  }
  return [...reports, ...sides.map(({ build, ms }) => figure("import, open, get", build, ms, "-", "ms", "lower"))];
}
