/**
 * What the gate (.ci/run) runs beside `npm test` and the slower tests. As a program it prints filters for the
 * runner, one on each line:
 *
 *   node gate.js always | overlapping | portable
 *   node gate.js portable-for | called-for     for the changed paths on standard input, one on each line
 *   node gate.js differing BASE                those of these paths that work differently from that commit
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { calledFor } from "./called_for.js";
import { workingDifferently } from "./changes.js";
import { jobsFor } from "./jobs.js";

export const SETS = {
  /**
   * Fixed seeds over all modes, kills and partitions of real processes, hosts and their failover, power cuts,
   * models of `open`, backups, feeds, client-go, SQL against TiDB's embedded store, and the package.
   */
  always: [
    ...["raw", "txn", "gc", "expiry", "drawn", "hibernate", "recovery", "client"].map(
      (name) => `sim/gates/${name}_test`,
    ),
    "unit/engine/range_cache_teeth",
    "integration/store/br/faults_test [librocksdb]",
    "integration/store/br/raw_test [librocksdb]",
    "integration/store/br/txn_test [rocksdb]",
    "integration/client/silent_test",
    "integration/client/txn/lost_store_test",
    "integration/cluster/feed_test [rocksdb]",
    "integration/cluster/handover_test",
    "integration/cluster/kernels_test",
    "integration/cluster/kill_test",
    "integration/cluster/partition_test",
    "integration/cluster/txn_test [rocksdb]",
    "integration/engine/power_cut",
    "integration/failover/frozen_host_test",
    "integration/hosts/kills_test [system]",
    "integration/node/container",
    "integration/open/model_test [rocksdb]",
    "integration/open/search_index_test",
    "integration/open/sequences_test [directory]",
    "integration/open/tools_test",
    "integration/package/",
    "integration/pd/election/failover_test",
    "integration/watch/cluster_test",
    "interop/client_go_test [rocksdb]",
    "interop/client_go_txn_test [rocksdb]",
    "interop/tidb/sql_test [1]",
  ],
  /** Programs whose calls overlap. Every change runs them on the installed Node and on 24. */
  overlapping: [
    ...["directory", "memory", "server"].map((place) => `integration/open/overlap_test [${place}]`),
    "integration/open/overlap_many_test [directory]",
  ],
  /**
   * What another Node version could break: WebAssembly, native bindings, threads, timers, sockets, HTTP/2,
   * signals. Rules, codecs and the simulator are the same JavaScript everywhere. These run on the installed Node,
   * on 22 and on 24.
   */
  portable: [
    "diff/",
    "unit/base/os/thread_files",
    "unit/base/kernel",
    "unit/rpc/net",
    "unit/base/timers",
    "integration/client/rawkv",
    "integration/engine/rocksdb_bridge",
    "integration/rpc/net",
    "integration/node/start",
    "integration/store/server/batch/commands",
    "integration/store/server/guard/http2_attack",
    "integration/store/server/guard/wire",
    "integration/store/server/raft/",
  ],
} as const;

const PORTABLE_PATHS = [
  /^(assembly\/|package(-lock)?\.json)/,
  /^src\/(base\/(kernel|os|timers)|engine(?!\/external)|node|rpc\/(grpc|net|tls)|store\/server)\//,
];

function portableFor(paths: readonly string[]): readonly string[] {
  const isPortable = (path: string): boolean => PORTABLE_PATHS.some((each) => each.test(path));
  return paths.some(isPortable) ? SETS.portable : [];
}

/** Returns the names of the runs that `paths` call for, and that no other step of the gate has. */
export function runsCalledFor(paths: readonly string[]): string[] {
  const called = calledFor(paths);
  if (called.length === 0) return [];
  const done = [...SETS.always, ...SETS.overlapping, ...portableFor(paths)];
  const filters = [...called, ...done.map((filter) => `!${filter}`)];
  return jobsFor({ filters, title: undefined, part: "rest", stallMaxMs: 0 }).map(
    ({ name }) => name,
  );
}

function filtersOf([what, base = "HEAD"]: readonly string[]): readonly string[] {
  const paths = (): string[] => readFileSync(0, "utf8").split("\n");
  if (what === "differing") return workingDifferently(process.cwd(), base, paths());
  if (what === "called-for") return runsCalledFor(paths());
  if (what === "portable-for") return portableFor(paths());
  if (what === "always" || what === "overlapping" || what === "portable") return SETS[what];
  throw new Error(`the gate has no set ${what}`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const filter of filtersOf(process.argv.slice(2))) console.log(filter);
}
