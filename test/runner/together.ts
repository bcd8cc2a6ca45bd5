/**
 * Runs test files in one process, one after the other: `node together.js FILE…`. After each it
 * prints "COST wall cpu", by which the runner divides the cost of the process among the files.
 */
import { basename } from "node:path";
import { pathToFileURL } from "node:url";
import { reapedSeconds } from "./cpu.js";

/** What uvu's own runner uses to collect suites: for each file, its name and then its suites. */
const uvuState = Object.assign(globalThis, {
  UVU_DEFER: 1,
  UVU_INDEX: 0,
  UVU_QUEUE: [] as unknown[][],
});
const { exec } = await import("uvu");

let last = { wall: 0, cpu: 0 };

/** Returns the cost since the last call. */
function lap() {
  const { user, system } = process.cpuUsage();
  const { wall, cpu } = last;
  last = { wall: performance.now() / 1000, cpu: (user + system) / 1e6 + reapedSeconds() };
  return { wall: last.wall - wall, cpu: last.cpu - cpu };
}

for (const file of process.argv.slice(2)) {
  const suites: unknown[] = [basename(file, ".js")];
  uvuState.UVU_INDEX = uvuState.UVU_QUEUE.push(suites) - 1;
  await import(pathToFileURL(file).href);
  const loading = lap();
  suites.push(() => {
    const { wall, cpu } = lap();
    console.log(`\nCOST ${wall + loading.wall} ${cpu + loading.cpu}`);
    // The result of a suite without cases.
    return ["", 0, 0, 0];
  });
}
await exec();
