/**
 * The fixed sets of runs. No run is in two of them, and each command adds one to those above it:
 *
 *   quick    `npm test`
 *   gate     `.ci/run`
 *   full     `.ci/run full`: every file, and the variants pairwise
 *   matrix   `npm run soak`: every variant of every file
 *
 * Optional files are in none of them.
 */
import { coverPairwise } from "./pairwise.js";
import { firstRunOf, matches, nameOf, type Run, runsOf, TEST_FILES, type TestFile } from "./runs.js";

export const SET_NAMES = ["quick", "gate", "full", "matrix"] as const;
export type SetName = (typeof SET_NAMES)[number];

/** A newcomer should not wait for these, so `npm test` leaves them to the gate. */
const SLOW = [
  "integration/",
  "interop/",
  "sim/hosts/",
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

/** The full set has these, whatever else covers their variants. */
const ALWAYS_IN_FULL = [
  "conformance/",
  ...["memory", "server"].map((place) => `integration/open/overlap_test [${place}]`),
];

const isQuick = ({ file: { path } }: Run): boolean =>
  FIRST_STEPS.includes(path) || !SLOW.some((start) => path.startsWith(start));

const isRequired = ({ tags }: TestFile): boolean => !tags.has("optional");

const SHORT_RUNS = TEST_FILES.filter((file) => isRequired(file) && !file.tags.has("full")).map(firstRunOf);

export const allRuns = (): Run[] => TEST_FILES.flatMap(runsOf);

export const requiredRuns = (): Run[] => allRuns().filter(({ file }) => isRequired(file));

const named = (filters: readonly string[]): Run[] => allRuns().filter((run) => matches(run, filters));

const WANTED: Record<SetName, (earlier: readonly Run[]) => Run[]> = {
  quick: () => SHORT_RUNS.filter(isQuick),
  gate: () => [...SHORT_RUNS, ...named(Object.values(GATE).flat())],
  full: (earlier) => {
    const fixed = named(ALWAYS_IN_FULL);
    return [...fixed, ...coverPairwise(requiredRuns(), [...earlier, ...fixed])];
  },
  matrix: requiredRuns,
};

/** Returns the runs of all sets up to `last`, by set. */
export function setsUpTo(last: SetName): Map<SetName, Run[]> {
  const sets = new Map<SetName, Run[]>();
  const taken = new Set<string>();
  const isNew = (run: Run): boolean => taken.size < taken.add(nameOf(run)).size;
  for (const name of SET_NAMES.slice(0, SET_NAMES.indexOf(last) + 1))
    sets.set(name, WANTED[name]([...sets.values()].flat()).filter(isNew));
  return sets;
}
