/** Measures all tables of docs/reference/performance.md, one bench after the other. */
import { spawnSync } from "node:child_process";
import { loadavg } from "node:os";

/** The command lines of `npm run bench`, in the order of the page. */
const LINES = [
  "network --rows server,hosts --rounds 5",
  "scale/contention --seconds 1.5 --clients 32 --rows postgres,split,directory,hosts-split",
  "scale/sums --seconds 1.5 --clients 32 --rows postgres,split,directory,hosts-split",
  "collection --records 1000000 --seconds 0.4 --rounds 5 --calls page,get,count,insert,put,update",
  "scale/growth --seconds 8",
  "embedded --quick --binding npm",
  "open/fixed_costs --rows start,idle --binding npm",
  "queue/rate --quick",
  "failover --hosts --rounds 3 --parallel 3",
  "kernel/memcomparable kernel/mvcc_scan kernel/raft_entry kernel/ready",
];

/** Runs `main` for each line in a process of its own, with a new heap. Returns whether all have passed. */
export function measureManual(main: string): boolean {
  console.log(`load of the machine: ${loadavg()[0]?.toFixed(1)}; publish only figures of an idle one`);
  const failed = LINES.filter((line) => {
    console.log(`\nnpm run bench -- ${line}`);
    const args = [main, ...line.split(" ")];
    return spawnSync(process.execPath, args, { stdio: "inherit" }).status !== 0;
  });
  for (const line of failed) console.error(`failed: npm run bench -- ${line}`);
  return failed.length === 0;
}
