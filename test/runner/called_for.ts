/** Which tests a change calls for, beyond those that the gate always runs (gate.ts). Pure. */

/** Returns filters for files or folders of test/integration. */
const within = (folder: string, ...names: string[]): string[] =>
  names.map((name) => `integration/${folder}/${name}`);
const sim = (...names: string[]): string[] => names.map((name) => `sim/gates/${name}`);

const TRANSACTIONS = [
  "integration/client/txn",
  "integration/store/server/txn",
  "interop/client_go_txn",
];
const HISTORIES = ["integration/cluster/", "interop/porcupine", "interop/three_stores"];
const FEEDS = ["feed_test", "integration/watch/", ...sim("watch"), "interop/client_java"];
const PLANTED_BUGS = sim("teeth", "catchers");
const RULES_OF_KEYS = ["unit/store/mvcc/", "unit/store/txn/", ...TRANSACTIONS, ...PLANTED_BUGS];
/** Backups in TiKV's format, and ours. */
const BR = ["integration/store/br/", "interop/tidb/backup", "interop/tidb/br"];
const ARCHIVE = [
  "integration/tools/backup/",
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
    /^(assembly|src\/base\/kernel)\//,
    ["integration/store/server/", "unit/store/mvcc/", "unit/store/raftstore/log/", "bench_smoke"],
  ],
  [/^bench\/failover\//, ["bench_smoke", "integration/failover/"]],
  [/^bench\//, ["bench_smoke"]],
  [/^proto\/(pdpb|rutilepb)\./, ["integration/compatibility/", ...PD_CALLS]],
  [
    /^(proto|src\/format\/pb)\//,
    ["integration/compatibility/", "interop/client_", "interop/pd_client"],
  ],

  [
    /^src\/(tools\/backup\/(continuous|log|restore)|node\/continuous_backup|pd\/server\/backup)\//,
    [...ARCHIVE, ...sim("backup_lives")],
  ],
  [
    /^src\/(tools|cli)\/backup\/|^src\/(base\/config\/backup|open\/backup|client\/backup_status)/,
    ARCHIVE,
  ],
  [/^src\/node\/restore\//, ARCHIVE],
  [/^src\/open\/last_words/, [...within("tools/backup", "silence"), ...EMBEDDING]],
  [
    /^src\/tools\/import_export\/sides\./,
    [...TRANSFER, ...within("tools/backup", "round_trip", "server", "undo")],
  ],
  // How tools ask PD, and the list of exports. These read and write no pairs.
  [
    /^src\/tools\/import_export\/(index|patience|pd_http)\.|^src\/cli\/data\/store_limits\./,
    [
      ...TRANSFER,
      ...within("cli", "ctl_backup"),
      ...within("tools/backup", "round_trip", "server"),
    ],
  ],
  [/^src\/(tools\/import_export|cli\/data)\//, [...TRANSFER, ...ARCHIVE]],
  [/^src\/engine\/external_storage\//, ["integration/store/br/", ...ARCHIVE]],
  [/^src\/store\/(br|server\/br|storage\/(br|import))\//, BR],
  [/^src\/store\/storage\/threads\//, [...BR, ...within("store/server", "long_reads")]],
  [/^src\/format\/sst\//, [...BR, "integration/engine/"]],

  [
    /^src\/pd\/membership\/meetings\./,
    [...within("hosts", "meetings", "network"), "integration/failover/"],
  ],
  [
    /^src\/(pd\/membership|cli\/host)\//,
    [...HOSTS, "integration/failover/", ...sim("hosts_lives")],
  ],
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
    [...QUEUES, ...within("cli", "ctl_work"), ...within("tools/backup", "undo")],
  ],
  [/^src\/client\/locks\//, LOCKS],
  [/^src\/client\/queue\//, QUEUES],
  [/^src\/client\/watch\//, [...within("watch", ""), ...sim("watch"), ...LOCKS, ...QUEUES]],
  [
    /^src\/client\/txn\//,
    [
      "integration/client/txn",
      ...within("open", "link", "model", "overlap", "sequences_test"),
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
  [/^src\/(open|rpc\/ipc|node\/thread)\/|^src\/node\/(door|embedded)\./, [...EMBEDDING, ...MANUAL]],
  [
    /^src\/rpc\/link\//,
    [...within("open", "overlap_test", "shared/", "way"), ...within("watch", ""), "link_test"],
  ],
  [/^src\/base\/os\//, [...EMBEDDING, ...within("node", "failure", "online/diagnostics")]],

  [
    /^src\/rpc\/(access|tls)\/|^src\/(base\/config|node)\/(access|certificate|tls)/,
    ["integration/node/access", "tls_test"],
  ],
  [
    /^src\/rpc\/grpc\//,
    [
      "integration/client/",
      "integration/store/server/guard/",
      "integration/node/access",
      "tls_test",
    ],
  ],
  [
    /^src\/(rpc\/net|base\/timers)\//,
    [...within("store/server", "guard/"), ...within("client", "slow_link", "stall")],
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
    /^src\/(store\/status|node\/(diagnostics|log|metrics|online))\//,
    within("node", "online/", "txn_metrics", "start"),
  ],
  // It holds only texts.
  [/^src\/base\/error_codes\./, ["unit/base/error_codes", ...MANUAL]],
  [
    /^src\/(base|node)\//,
    [...STARTS, ...within("node", "roles"), ...within("procedures", "routine")],
  ],
  [/^src\/pd\/dashboard\//, ["integration/pd/dashboard/", "interop/tidb/page"]],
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
    /^src\/(store\/(batch|raft|raftstore)|format\/region)\//,
    [
      "unit/store/raft",
      "integration/store/raftstore/",
      "integration/failover/",
      ...HISTORIES,
      ...PLANTED_BUGS,
    ],
  ],
  [/^src\/format\/codec\/timestamp\./, ["integration/client/txn", ...PD_GC]],
  [/^src\/(format\/codec|store\/(mvcc|txn))\//, RULES_OF_KEYS],
  [
    /^src\/store\/(cdc|storage\/feed|server\/feed)\//,
    [...FEEDS, ...within("store/server", "feed/")],
  ],
  [
    /^src\/store\/(copr|server\/copr|storage\/query)\//,
    ["integration/store/server/copr", "interop/expressions", "interop/tidb/"],
  ],
  [
    /^src\/store\/storage\/dead\//,
    ["unit/store/storage/dead/", ...within("store/raftstore", "space"), ...QUEUES],
  ],
  [
    /^src\/store\/storage\/(read\/run|flow\/key_load)\./,
    ["unit/store/storage/", "integration/store/server/", "integration/pd/dashboard/"],
  ],
  [
    /^src\/store\/(jobs|raw|storage)\//,
    [
      "unit/store/storage/",
      "integration/store/server/",
      "integration/store/raftstore/",
      ...TRANSACTIONS,
      ...HISTORIES,
      ...PLANTED_BUGS,
    ],
  ],
  [/^src\/store\/server\/link\//, [...within("open", "overlap_test", "shared/"), "link_test"]],
  [
    /^src\/store\/server\/raw_handlers\./,
    [...within("store/server", "raw/"), ...within("cluster", "raw_once"), "interop/client_go_test"],
  ],
  [
    /^src\/store\/server\//,
    ["integration/store/server/", "integration/compatibility/", "interop/client_", "interop/tidb/"],
  ],
  [
    /^src\/engine\/check\//,
    within("engine", "cross_open", "damage", "full_", "kill", "power_cut", "torn_log"),
  ],
  [/^src\/engine\/index\./, ["conformance/engine_suite"]],
  [
    /^src\/engine\//,
    [
      "conformance/",
      "integration/engine/",
      "integration/store/raftstore/",
      "unit/store/raftstore/snapshot/",
    ],
  ],

  [/^test\/interop\/go\/history\//, ["interop/porcupine"]],
  [/^test\/interop\/(go|rust)\//, ["interop/"]],
  [/^test\/sim\/(lives|plant)\./, sim("backup_lives", "hosts_lives")],
  [/^test\/sim\/backup\//, sim("backup_lives")],
  [/^test\/sim\/hosts\//, sim("hosts_lives")],
  [/^test\/sim\/(bugs|checkers|draw|machine|txn)\//, PLANTED_BUGS],
  [/^test\/sim\/(?!.*_test\.ts$)/, sim("feed", "locks", "queue", "watch")],
  [/^test\/support\/backup\//, ["integration/store/br/", ...ARCHIVE]],
  [/^test\/support\/docs\//, ["integration/docs/"]],
  [/^test\/support\/engine\//, ["integration/engine/"]],
  [/^test\/support\/hosts\//, HOSTS],
  [/^test\/support\/page\//, ["integration/pd/dashboard/"]],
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
