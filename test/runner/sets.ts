/**
 * The fixed sets of runs. No run is in two of them, and each command adds one to those above it:
 *
 *   quick    `npm test`, on the installed Node
 *   gate     `.ci/run`
 *   full     `.ci/run full`: every file, and the variants pairwise
 *   matrix   `npm run soak`: every variant on every version of Node
 *
 * Optional files are in none of them.
 */
import { coverPairwise } from "./pairwise.js";
import { firstRunOf, fullNameOf, matches, type Run, runsOf, TEST_FILES, type TestFile } from "./runs.js";

export const SET_NAMES = ["quick", "gate", "full", "matrix"] as const;
export type SetName = (typeof SET_NAMES)[number];

/** Most tests run on it. It needs a quarter less CPU time than the oldest. */
const USUAL_NODE = 24;
const NEWEST_NODE = 26;
const OLDEST_NODE = 20;
export const NODES = [USUAL_NODE, NEWEST_NODE, 22, OLDEST_NODE];

/** A newcomer should not wait for these, so `npm test` leaves them to the gate. */
const SLOW = [
  "integration/",
  "interop/",
  ...["cli/data_", "rpc/ipc/", "engine/range_cache", "engine/external_storage/", "pd/schedule/shrink", "sim/"].map(
    (name) => `unit/${name}`,
  ),
];
/** Those of them that show that a server, open(), locks, queues and backups work on this machine. */
const FIRST_STEPS = [
  "tools/backup/round_trip",
  "client/rawkv",
  "locks/calls",
  "node/npm_start",
  "open/calls",
  "queue/calls",
  "store/server/batch/commands",
].map((name) => `integration/${name}_test`);

/** Programs whose calls overlap, where the order of promises and timers differs among versions of Node. */
const OVERLAPPING = [
  ...["directory", "memory", "server"].map((place) => `integration/open/overlap_test [${place}]`),
  "integration/open/overlap_many_test [directory]",
];

/** What Node itself does under its flags grows with each version. */
const UNDER_FLAGS = "integration/open/threads/node_flags_test";

/** The long runs of the gate, by what they check. */
export const GATE = {
  simulator: ["sim/gates/workloads_test", "sim/gates/backup_lives_test"],
  kills: ["integration/client/txn/lost_store_test", "integration/cluster/kill_test [librocksdb]"],
  partitions: ["integration/client/silent_test", "integration/cluster/partition_test"],
  "power cuts": ["integration/engine/power_cut_test"],
  hosts: ["integration/failover/frozen_host_test", "integration/pd/election/failover_test"],
  "backup and restore": ["integration/store/br/txn_test [rocksdb]", "integration/tools/backup/fixture_test"],
  "change feed": ["integration/cluster/feed_test [rocksdb]", "integration/watch/cluster_test"],
  open: [
    "integration/open/link_test [V1]",
    "integration/open/model_test [rocksdb]",
    "integration/open/overlap_test [directory]",
    "integration/open/sequences_test [directory]",
  ],
  "client-go and porcupine": ["interop/client_go_test [librocksdb]", "interop/porcupine_link_test"],
  "manual and protocol": ["integration/docs/programs_test", "integration/compatibility/methods_test"],
  TiDB: ["interop/tidb/sql_test [1]"],
  tarball: ["integration/package/install_test [tarball]"],
  upgrade: ["integration/procedures/upgrade_test"],
} as const;

/**
 * What another version of Node could break: WebAssembly, native bindings, threads, timers, sockets, HTTP/2,
 * signals. Rules, codecs and the simulator are the same JavaScript everywhere.
 */
export const PORTABLE = [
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
];

const isQuick = ({ file: { path } }: Run): boolean =>
  FIRST_STEPS.includes(path) || !SLOW.some((start) => path.startsWith(start));

const isRequired = ({ tags }: TestFile): boolean => !tags.has("optional");

const shortRuns = (node?: number): Run[] =>
  TEST_FILES.filter(isRequired)
    .filter(({ tags }) => !tags.has("full"))
    .map((file) => firstRunOf(file, node));

export const allRuns = (node?: number): Run[] => TEST_FILES.flatMap((file) => runsOf(file, node));

export const requiredRuns = (node?: number): Run[] => allRuns(node).filter(({ file }) => isRequired(file));

const named = (filters: readonly string[], node: number): Run[] => allRuns(node).filter((run) => matches(run, filters));

/** These bring their own runtimes, or test the tests, so one version of Node is enough. */
const isForOneNode = ({ file }: Run): boolean => /^(applications|hosts|sim|tidy)\//.test(file.path);

const matrix = (): Run[] => NODES.flatMap(requiredRuns).filter((run) => run.node === USUAL_NODE || !isForOneNode(run));

const WANTED: Record<SetName, (earlier: readonly Run[]) => Run[]> = {
  quick: () => shortRuns().filter(isQuick),
  gate: () => [
    ...shortRuns(USUAL_NODE).filter((run) => !isQuick(run)),
    ...named(Object.values(GATE).flat(), USUAL_NODE),
  ],
  full: (earlier) => {
    const fixed = [
      ...NODES.flatMap((node) => named(PORTABLE, node)),
      ...named(OVERLAPPING, OLDEST_NODE),
      ...named([UNDER_FLAGS], NEWEST_NODE),
    ];
    return [...fixed, ...coverPairwise(matrix(), [...earlier, ...fixed])];
  },
  matrix,
};

/** Returns the runs of all sets up to `last`, by set. */
export function setsUpTo(last: SetName): Map<SetName, Run[]> {
  const sets = new Map<SetName, Run[]>();
  const taken = new Set<string>();
  const isNew = (run: Run): boolean => taken.size < taken.add(fullNameOf(run)).size;
  for (const name of SET_NAMES.slice(0, SET_NAMES.indexOf(last) + 1))
    sets.set(name, WANTED[name]([...sets.values()].flat()).filter(isNew));
  return sets;
}
