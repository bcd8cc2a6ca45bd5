/** Measures all tables of docs/reference/performance.md, one bench after the other. */
import { spawnSync } from "node:child_process";
import { loadavg } from "node:os";

/** The command lines of `npm run bench`, in the order of the page. */
const LINES = [
  "network",
  "cluster/light_costs",
  "scale/contention --seconds 2",
  "scale/sums --seconds 2 --rows postgres,split,directory,hosts-split",
  "scale/awaiting",
  "scale/writers",
  "scale/growth --hosts",
  "scale/reads --seconds 3",
  "backup/passes --records 150 --rounds 2 --binding rocksdb",
  "backup/passes --records 150 --rounds 2 --binding librocksdb",
  "embedded --binding npm",
  "open/fixed_costs",
  "client --quick --seconds 2 --binding npm --rows raw_get,txn_get,raw_insert,txn_insert,raw_replicated,txn_replicated",
  "steady --quick --rounds 1 --binding npm --rows far_put,new_replica,beyond_caches,large_store",
  "sql --quick --records 20000 --binding npm",
  "queue/rate --quick",
  "backup/continuous --seconds 1 --rows writes,replay",
  "failover --hosts --rounds 3 --parallel 3",
  "failover --rounds 3 --parallel 3",
  "kernel/memcomparable kernel/mvcc_scan kernel/raft_entry kernel/ready kernel/txn",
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
