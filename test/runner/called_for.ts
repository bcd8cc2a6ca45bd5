/** Which tests a change calls for, beyond those that the gate always runs (gate.ts). Pure. */

/** Returns filters for files or folders of test/integration. */
const within = (folder: string, ...names: string[]): string[] =>
  names.map((name) => `integration/${folder}/${name}`);
const sim = (...names: string[]): string[] => names.map((name) => `sim/gates/${name}`);

const TRANSACTIONS = ["integration/client/txn", "integration/server/txn", "interop/client_go_txn"];
const HISTORIES = ["integration/cluster/", "interop/porcupine", "interop/three_stores"];
const FEEDS = ["feed_test", "integration/watch/", ...sim("watch"), "interop/client_java"];
const PLANTED_BUGS = sim("teeth", "catchers");
const RULES_OF_KEYS = ["unit/mvcc/", "unit/txn/", ...TRANSACTIONS, ...PLANTED_BUGS];
/** Backups in TiKV's format, and ours. */
const BR = ["integration/backup/", "interop/tidb/backup", "interop/tidb/br"];
const ARCHIVE = [
  "integration/archive/",
  ...within("cli", "backup_", "ctl_backup"),
  ...within("open", "shared/backup"),
];
const TRANSFER = [
  ...within("cli", "ctl_data", "ctl_import", "ctl_kinds"),
  ...within("open", "keys"),
];
const HOSTS = ["integration/hosts/", "integration/procedures/hosts"];
const MANUAL = within("docs", "commands", "programs");
const LOCKS = ["integration/locks/", ...sim("locks")];
const QUEUES = ["integration/queue/", ...within("cluster", "queue"), ...sim("queue")];
/** What open() does to a process and a directory, as against what its calls return. */
const EMBEDDING = within(
  "open",
  "directory",
  "host_program",
  "preload",
  "process",
  "shared/",
  "stray",
);
const STARTS = within(
  "node",
  "bad_host",
  "failure",
  "fixture",
  "full_disk",
  "restart",
  "start",
  "stop",
);
const PD_GC = [...within("pd", "gc_"), ...within("client", "txn/gc")];
const PD_CALLS = [...within("pd", "failure", "restart", "wire"), "interop/pd_client"];
const ELECTION = ["integration/pd/election/", "interop/pd_leader"];
const CLIENT_CALLS = within("client", "call_options", "connect", "key_modes", "values", "views");

/**
 * The first row that matches a changed path says what it calls for, so finer paths come first. A row names
 * the tests that cover its code, and not all that run it.
 */
export const CALLED_FOR: readonly (readonly [RegExp, readonly string[]])[] = [
  [
    /^docs\/operate\/(cluster|recovery)\.md/,
    [...MANUAL, ...within("procedures", "growth", "hosts"), ...within("hosts", "pd_flags")],
  ],
  [/^docs\/guide\/example\.md/, [...MANUAL, ...within("docs", "example")]],
  [/^docs\/(deploy\/|operate\/deploy\.md)/, [...MANUAL, ...within("docs", "unit")]],
  [/^(README\.md|docs\/)/, MANUAL],
  // Tidy tests read these.
  [/\/README\.md$/, []],
  [
    /^(assembly|src\/kernel)\//,
    ["integration/server/", "unit/mvcc/", "unit/raftstore/log/", "bench_smoke"],
  ],
  [/^bench\/failover\//, ["bench_smoke", "integration/failover/"]],
  [/^bench\//, ["bench_smoke"]],
  [/^proto\/(pdpb|rutilepb)\./, ["integration/compatibility/", ...PD_CALLS]],
  [/^(proto|src\/pb)\//, ["integration/compatibility/", "interop/client_", "interop/pd_client"]],

  [
    /^src\/(archive\/(continuous|log|restore)|node\/continuous_backup|pd\/server\/backup)\//,
    [...ARCHIVE, ...sim("backup_lives")],
  ],
  [
    /^src\/(archive|cli\/backup)\/|^src\/(config\/backup|open\/backup|client\/backup_status)/,
    ARCHIVE,
  ],
  [/^src\/node\/restore\//, ARCHIVE],
  [/^src\/open\/last_words/, [...within("archive", "silence"), ...EMBEDDING]],
  [/^src\/transfer\/sides\./, [...TRANSFER, ...within("archive", "round_trip", "server", "undo")]],
  [/^src\/(transfer|cli\/data)\//, [...TRANSFER, ...ARCHIVE]],
  [/^src\/external_storage\//, ["integration/backup/", ...ARCHIVE]],
  [/^src\/(backup|server\/backup|storage\/(backup|import))\//, BR],
  [/^src\/storage\/threads\//, [...BR, ...within("server", "long_reads")]],
  [/^src\/sst\//, [...BR, "integration/engine/"]],

  [
    /^src\/membership\/meetings\./,
    [...within("hosts", "meetings", "network"), "integration/failover/"],
  ],
  [/^src\/(membership|cli\/host)\//, [...HOSTS, "integration/failover/", ...sim("hosts_lives")]],
  [/^src\/cli\/work\//, within("cli", "ctl_work")],
  [/^src\/cli\/recover\//, within("cli", "repair", "unsafe")],
  [/^src\/cli\/directory\//, [...within("open", "keys", "shared/ctl", "tools"), ...TRANSFER]],
  [/^src\/cli\/ctl\/(status\/|outage)/, within("cli", "status")],
  [
    /^src\/cli\/ctl\/(cluster|drain|member|operator|raft|replicas|scheduler|store|unsafe)\./,
    ["integration/cli/", ...within("procedures", "losses", "pd", "routine", "shrink")],
  ],
  [/^src\/cli\/ctl\//, [...within("cli", "ctl_"), ...within("open", "keys"), ...MANUAL]],
  [/^src\/cli\/(up|ready_block)\./, within("cli", "up")],
  [/^src\/cli\//, [...STARTS, ...within("cli", "demands"), ...within("node", "roles"), ...MANUAL]],

  [/^src\/(client\/records|open)\/presence\./, [...LOCKS, ...QUEUES, ...within("docs", "example")]],
  [
    /^src\/client\/records\//,
    [...QUEUES, ...within("cli", "ctl_work"), ...within("archive", "undo")],
  ],
  [/^src\/client\/locks\//, LOCKS],
  [/^src\/client\/queue\//, QUEUES],
  [/^src\/client\/watch\//, [...within("watch", ""), ...sim("watch"), ...LOCKS, ...QUEUES]],
  [
    /^src\/client\/txn\//,
    [
      "integration/client/txn",
      ...within("open", "model", "overlap", "sequences_test"),
      ...LOCKS,
      ...QUEUES,
    ],
  ],
  [
    /^src\/client\/(raw|region|rpc)\//,
    [
      "integration/client/",
      "integration/failover/",
      ...within("cluster", "raw_once"),
      ...sim("catchers"),
    ],
  ],
  [/^src\/client\//, [...CLIENT_CALLS, ...MANUAL]],
  [/^src\/pd_client\//, [...within("client", "connect", "cut_off", "stall"), ...PD_GC]],
  [/^src\/open\/(keyv|level|unstorage)/, ["integration/adapters/"]],
  [/^src\/(open|door|node\/thread)\/|^src\/node\/(door|embedded)\./, [...EMBEDDING, ...MANUAL]],
  [/^src\/link\//, [...within("open", "overlap_test", "shared/", "way"), ...within("watch", "")]],
  [/^src\/host\//, [...EMBEDDING, ...within("node", "failure", "online/diagnostics")]],

  [
    /^src\/(access|tls)\/|^src\/(config|node)\/(access|certificate|tls)/,
    ["integration/node/access", "tls_test"],
  ],
  [
    /^src\/grpc\//,
    ["integration/client/", "integration/server/guard/", "integration/node/access", "tls_test"],
  ],
  [
    /^src\/(net|timers)\//,
    [...within("server", "guard/"), ...within("client", "slow_link", "stall")],
  ],
  [/^src\/node\/pd_move/, HOSTS],
  [/^src\/node\/host_/, [...within("hosts", "pd_flags"), ...within("node", "roles")]],
  [
    /^src\/node\/(layout|key_mode)\./,
    [...within("node", "directories"), ...within("procedures", "growth")],
  ],
  [/^src\/node\/gc_leader/, PD_GC],
  [
    /^src\/(base\/capabilities|node\/old_locks)/,
    [...within("procedures", "upgrade"), "expiry_upgrade"],
  ],
  [
    /^src\/(status|node\/(diagnostics|log|metrics|online))\//,
    within("node", "online/", "txn_metrics", "start"),
  ],
  // It holds only texts.
  [/^src\/base\/error_codes\./, ["unit/base/error_codes", ...MANUAL]],
  [
    /^src\/(base|config|node)\//,
    [...STARTS, ...within("node", "roles"), ...within("procedures", "routine")],
  ],
  [/^src\/page\//, ["integration/page/", "interop/tidb/page"]],
  [/^src\/testing\//, ["integration/testing/"]],

  [/^src\/pd\/(gc\/|.*\/gc(_\w+)?\.ts$)/, PD_GC],
  [/^src\/pd\/(server\/)?tolerance\//, [...within("cli", "status"), ...sim("hosts_lives")]],
  [/^src\/pd\/server\/election\//, ELECTION],
  [/^src\/pd\/server\/etcd\//, ["integration/pd/etcd/", "interop/client_etcd"]],
  [
    /^src\/pd\/(recovery\/|server\/recovery)/,
    [...within("cli", "unsafe"), ...within("procedures", "losses")],
  ],
  [
    /^src\/pd\/(core|placement|schedule|server\/(rules|scheduling))\//,
    [
      "unit/pd/",
      "integration/pd/scheduling/",
      ...within("procedures", "losses", "shrink"),
      ...sim("catchers"),
    ],
  ],
  [
    /^src\/pd\//,
    [
      ...PD_CALLS,
      ...within("pd", "election/election", "old_copy", "resource_groups"),
      ...within("procedures", "pd"),
    ],
  ],

  [
    /^src\/(batch|raft|raftstore|region)\//,
    ["unit/raft", "integration/store/", "integration/failover/", ...HISTORIES, ...PLANTED_BUGS],
  ],
  [/^src\/codec\/timestamp\./, ["integration/client/txn", ...PD_GC]],
  [/^src\/(codec|mvcc|txn)\//, RULES_OF_KEYS],
  [/^src\/(cdc|storage\/feed|server\/feed)\//, [...FEEDS, ...within("server", "feed/")]],
  [
    /^src\/(copr|server\/copr|storage\/query)\//,
    ["integration/server/copr", "interop/expressions", "interop/tidb/"],
  ],
  [/^src\/storage\/dead\//, ["unit/storage/dead/", ...within("store", "space"), ...QUEUES]],
  [
    /^src\/(pace|raw|storage)\//,
    [
      "unit/storage/",
      "integration/server/",
      "integration/store/",
      ...TRANSACTIONS,
      ...HISTORIES,
      ...PLANTED_BUGS,
    ],
  ],
  [
    /^src\/server\/raw_handlers\./,
    [...within("server", "raw/"), ...within("cluster", "raw_once"), "interop/client_go_test"],
  ],
  [
    /^src\/server\//,
    ["integration/server/", "integration/compatibility/", "interop/client_", "interop/tidb/"],
  ],
  [
    /^src\/engine\/check\//,
    within("engine", "cross_open", "damage", "full_", "kill", "power_cut", "torn_log"),
  ],
  [/^src\/engine\/index\./, ["conformance/engine_suite"]],
  [
    /^src\/engine\//,
    ["conformance/", "integration/engine/", "integration/store/", "unit/raftstore/snapshot/"],
  ],

  [/^test\/interop\/(go|rust)\//, ["interop/"]],
  [/^test\/sim\/(lives|plant)\./, sim("backup_lives", "hosts_lives")],
  [/^test\/sim\/backup\//, sim("backup_lives")],
  [/^test\/sim\/hosts\//, sim("hosts_lives")],
  [/^test\/sim\/(bugs|checkers|draw|machine|txn)\//, PLANTED_BUGS],
  [/^test\/sim\/(?!.*_test\.ts$)/, sim("feed", "locks", "queue", "watch")],
  [/^test\/support\/backup\//, ["integration/backup/", ...ARCHIVE]],
  [/^test\/support\/docs\//, ["integration/docs/"]],
  [/^test\/support\/engine\//, ["integration/engine/"]],
  [/^test\/support\/hosts\//, HOSTS],
  [/^test\/support\/page\//, ["integration/page/"]],
  [/^test\/support\/procedures\//, ["integration/procedures/"]],
  [/^test\/support\/tidb\/server\./, ["interop/tidb/config", "interop/tidb/kill"]],
  [/^test\/support\/tidb\//, ["interop/tidb/"]],
];

/**
 * Returns the filters of the tests that `paths` call for. A changed test calls for itself, unless it
 * needs the hosts or the applications, which only the full gate installs.
 */
export function calledFor(paths: readonly string[]): string[] {
  const filters = paths.flatMap((path) => [
    ...(/^test\/(?!hosts\/|applications\/)(.+_test)\.ts$/.exec(path)?.slice(1) ?? []),
    ...(CALLED_FOR.find(([changed]) => changed.test(path))?.[1] ?? []),
  ]);
  return [...new Set(filters)];
}
