/**
 * Which tests a change calls for, beyond those that the gate always runs. As a program it reads
 * changed paths, one on each line, and prints a filter for the runner on each line.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const TRANSACTIONS = ["integration/client/txn", "integration/server/txn", "interop/client_go_txn"];
const HISTORIES = ["integration/cluster/", "interop/porcupine", "interop/three_stores"];
const FEEDS = ["feed_test", "integration/watch/", "sim/gates/watch", "interop/client_java"];
const PLANTED_BUGS = ["sim/gates/teeth", "sim/gates/catchers"];

/** For the beginning of a changed path, the tests that it calls for. */
export const CALLED_FOR: readonly (readonly [RegExp, readonly string[]])[] = [
  [
    /^(assembly|src\/kernel)\//,
    ["integration/server/", "unit/mvcc/", "unit/raftstore/log/", "bench_smoke"],
  ],
  [/^bench\//, ["bench_smoke"]],
  [/^bench\/failover\//, ["integration/failover/"]],
  [/^(proto|src\/pb)\//, ["integration/compatibility/", "interop/client_", "interop/pd_client"]],
  [/^(docs\/|README\.md)/, ["integration/docs/"]],
  [/^docs\/operations\.md/, ["integration/procedures/"]],
  [/^src\/(access|grpc|tls)\//, ["integration/node/access", "tls_test"]],
  [/^src\/(base|config|node|status)\//, ["integration/node/", "integration/procedures/"]],
  [
    /^src\/(batch|raft|raftstore|region)\//,
    ["unit/raft", "integration/store/", ...HISTORIES, ...PLANTED_BUGS],
  ],
  [
    /^src\/cli\//,
    ["integration/cli/", "integration/docs/", "integration/procedures/", "sim/gates/catchers"],
  ],
  [
    /^src\/(client|grpc|pd_client)\//,
    ["integration/client/", "integration/docs/", "sim/gates/catchers"],
  ],
  [/^src\/(codec|mvcc|txn)\//, ["unit/mvcc/", "unit/txn/", ...TRANSACTIONS, ...PLANTED_BUGS]],
  [/^src\/(cdc|storage\/feed|server\/feed|client\/watch)\//, FEEDS],
  [
    /^src\/(backup|external_storage|sst|server\/backup|storage\/(backup|threads|import))\//,
    ["integration/backup/", "interop/tidb/backup", "interop/tidb/br"],
  ],
  [
    /^src\/(archive|transfer|cli\/backup|node\/process\/continuous_backup|pd\/server\/backup)/,
    ["integration/archive/", "integration/cli/backup", "integration/cli/ctl_backup"],
  ],
  [/^src\/sst\//, ["integration/engine/"]],
  [/^test\/support\/backup\//, ["integration/backup/", "interop/tidb/backup", "interop/tidb/br"]],
  [
    /^src\/(door|host|link|open)\//,
    ["integration/open/", "integration/watch/", "integration/docs/"],
  ],
  [/^src\/copr\//, ["integration/server/copr", "interop/expressions", "interop/tidb/"]],
  [
    /^src\/engine\//,
    ["conformance/", "integration/engine/", "integration/store/", "unit/raftstore/snapshot/"],
  ],
  [
    /^src\/(net|timers)\//,
    ["integration/server/guard/", "integration/client/slow_link", "integration/client/stall"],
  ],
  [/^src\/(membership|cli\/host)\//, ["integration/hosts/", "integration/procedures/hosts"]],
  [/^src\/page\//, ["integration/page/", "interop/tidb/page"]],
  [
    /^src\/pd\//,
    [
      "unit/pd/",
      "integration/pd/",
      "integration/procedures/",
      "interop/pd_",
      "interop/client_etcd",
      "sim/gates/catchers",
    ],
  ],
  [
    /^src\/(pace|raw|storage)\//,
    ["integration/server/", "integration/store/", ...TRANSACTIONS, ...HISTORIES, ...PLANTED_BUGS],
  ],
  [
    /^src\/server\//,
    ["integration/server/", "integration/compatibility/", "interop/client_", "interop/tidb/"],
  ],
  [/^src\/testing\//, ["integration/testing/"]],
  [/^test\/interop\/(go|rust)\//, ["interop/"]],
  [/^test\/sim\//, PLANTED_BUGS],
  [/^test\/support\/procedures\//, ["integration/procedures/"]],
  [/^test\/support\/tidb\//, ["interop/tidb/"]],
];

/**
 * Returns the filters of the tests that `paths` call for. A changed test calls for itself, unless it
 * needs the hosts or the applications, which only the full gate installs.
 */
export function calledFor(paths: readonly string[]): string[] {
  const filters = paths.flatMap((path) => [
    ...(/^test\/(?!hosts\/|applications\/)(.+_test)\.ts$/.exec(path)?.slice(1) ?? []),
    ...CALLED_FOR.flatMap(([changed, tests]) => (changed.test(path) ? tests : [])),
  ]);
  return [...new Set(filters)];
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const filter of calledFor(readFileSync(0, "utf8").split("\n"))) console.log(filter);
}
