/** The configuration of the placement driver: PD's keys and defaults. */
import { CONTINUOUS_FIELDS } from "./backup.js";
import { LOG_FIELDS } from "./log.js";
import { MEMBERSHIP_FIELDS } from "./membership.js";
import {
  addresses,
  bool,
  directory,
  duration,
  filePath,
  float,
  int,
  isHttps,
  isUnspecified,
  kept,
  names,
  text,
  type Values,
  withoutScheme,
} from "./schema.js";
import { CA_DOC, SHARED_FIELDS } from "./shared.js";
import type { Problem } from "./toml.js";
import type { Validated } from "./validate.js";

export const PD_FIELDS = {
  name: text(
    "pd",
    "Name of this member. If not set, the name is derived from server.host or assigned on joining a cluster.",
  ),
  "data-dir": directory("./rutile-data/pd", "Data directory of PD."),
  "client-urls": addresses(
    ["127.0.0.1:2379"],
    "Listen URL for gRPC, the etcd API and HTTP, which share one port; port 0 selects any free port.",
    "urls",
  ),
  "advertise-client-urls": addresses([], "URLs advertised to clients; empty = client-urls.", "urls"),
  ...MEMBERSHIP_FIELDS,
  lease: float(1.5, 1, 3600, "Lease of the PD leader in seconds; when it expires, another PD takes over."),
  "tso-save-interval": duration(
    "1500ms",
    "100ms",
    "1h",
    "How far ahead PD reserves timestamps with each save; slow saves stretch it, up to 5s. " +
      "After a crash, the next PD waits until that time has passed; with more than 6s it may start ahead of the " +
      "clock. In open(), the default is 1s.",
  ),
  "tso-update-physical-interval": duration(
    "50ms",
    "1ms",
    "10s",
    "How far the physical part of a timestamp may lag behind its request. If PD runs alongside " +
      "the only store, it does not lag.",
  ),
  "schedule.max-store-down-time": duration("30m", "1s", "365d", "Time without a heartbeat before a store is Down."),
  "schedule.leader-schedule-limit": int(4, 0, 1_000_000, "Maximum concurrent leader transfers."),
  "schedule.region-schedule-limit": int(2048, 0, 1_000_000, "Maximum concurrent Region moves for balancing."),
  "schedule.replica-schedule-limit": int(64, 0, 1_000_000, "Maximum concurrent replica repairs."),
  "schedule.merge-schedule-limit": int(
    8,
    0,
    1_000_000,
    "Maximum concurrent merge operators, two for each merge; 0 = Regions do not merge.",
  ),
  "schedule.max-merge-region-size": int(
    54,
    0,
    1_000_000,
    "Maximum size in MiB of a Region that is merged into a neighbour; 0 = Regions do not merge.",
  ),
  "schedule.max-merge-region-keys": int(
    0,
    0,
    10_000_000_000,
    "Maximum key count of a Region that is merged; 0 = 10,000 for each MiB of max-merge-region-size.",
  ),
  "schedule.split-merge-interval": duration(
    "1h",
    "0s",
    "365d",
    "Minimum time before a Region can merge after it is split, or after PD starts.",
  ),
  "schedule.enable-one-way-merge": bool(false, "Whether a Region can merge only into the next Region."),
  "schedule.enable-cross-table-merge": bool(true, "Whether Regions of different TiDB tables can merge."),
  "schedule.patrol-region-interval": duration(
    "10ms",
    "1ms",
    "1h",
    "Interval between batches of checked regions; a round takes at least a second.",
  ),
  "schedule.low-space-ratio": float(0.8, 0, 1, "Disk usage ratio above which a store receives no more regions."),
  "schedule.tolerant-size-ratio": float(
    0,
    0,
    1_000_000,
    "Tolerated imbalance between stores, in regions; 0 = derived from the number of regions.",
  ),
  "schedule.enable-joint-consensus": bool(
    true,
    "Whether to use joint consensus, which changes several peers in one step.",
  ),
  "schedule.max-snapshot-count": int(
    64,
    0,
    1_000_000,
    "Maximum snapshots in progress on a store chosen for scheduling.",
  ),
  "schedule.max-pending-peer-count": int(64, 0, 2 ** 31 - 1, "Maximum pending peers on a store chosen for scheduling."),
  "replication.max-replicas": int(3, 1, 64, "Number of replicas per region, once there are enough stores."),
  "replication.location-labels": names("Store labels that describe a store's location, broadest first."),
  "replication.avoid-two-voters": bool(
    false,
    "Whether a region with one voter keeps its second replica as a learner until it has a third replica.",
  ),
  "replication.isolation-level": text(
    "",
    "A location label whose value must differ between all replicas of a " +
      "region, even if that leaves a replica missing.",
  ),
  "etcd.endpoints": addresses(
    [],
    "An external etcd that holds the data of several PDs; empty = use " +
      "data-dir, and the PDs' own etcd once another PD joins.",
    "list",
  ),
  "etcd.prefix": text("/rutile", "Prefix of this cluster's keys in that etcd."),
  "etcd.ca-path": filePath(
    "CA certificate of an https:// etcd (PEM). With all three paths empty, the security settings apply.",
  ),
  "etcd.cert-path": filePath("Client certificate that PD presents to etcd (PEM)."),
  "etcd.key-path": filePath("Private key of etcd.cert-path (PEM)."),
  "etcd.username": text("", "User name for etcd authentication; empty = no authentication."),
  "etcd.password-path": filePath("File whose first line is the password of etcd.username."),
  "gc.enable": kept(
    bool(
      true,
      "Whether PD leads GC of transactional data, until a client moves a safe point. If " +
        "not set, the value recorded in the data directory applies.",
    ),
  ),
  "gc.run-interval": duration("10m", "100ms", "365d", "Interval between rounds of PD's GC leader."),
  "gc.life-time": kept(
    duration(
      "10m",
      "100ms",
      "365d",
      "How long an overwritten version can still be read, if PD leads GC. If not " +
        "set, the value recorded in the data directory applies.",
    ),
  ),
  "gc.max-wait-time": duration(
    "24h",
    "0s",
    "365d",
    "How much longer PD keeps versions for a backup or a read that runs without a barrier; 0 = not at all.",
  ),
  ...CONTINUOUS_FIELDS,
  "dashboard.enable-key-browser": bool(
    true,
    "Whether the dashboard shows keys and values, read-only, to everybody who can open it.",
  ),
  "dashboard.allowed-hosts": names(
    "Dotted host names by which browsers may reach PD's dashboard and API, in addition to the hosts in PD's URLs.",
  ),
  ...LOG_FIELDS,
  ...SHARED_FIELDS,
  "security.cacert-path": filePath(CA_DOC),
} as const;

export type PdConfig = Values<typeof PD_FIELDS>;

/** Relations between the keys of PD. Returns all that do not hold. */
export function checkPd(checked: Validated<typeof PD_FIELDS>): Problem[] {
  const { values, where } = checked;
  const problems: Problem[] = [];
  const advertised = values["advertise-client-urls"];
  const key = advertised.length === 0 ? "client-urls" : "advertise-client-urls";
  for (const address of values[key]) {
    if (!isUnspecified(withoutScheme(address))) continue;
    const text =
      `${key}: given "${isHttps(address) ? "" : "http://"}${address}", which no client can connect to; set ` +
      "advertise-client-urls (--advertise-client-urls) to this host's name or IP";
    problems.push({ where: where(key), text });
  }
  const level = values["replication.isolation-level"];
  if (level !== "" && !values["replication.location-labels"].includes(level)) {
    const text = `replication.isolation-level: given "${level}", which is not a location label`;
    problems.push({ where: where("replication.isolation-level"), text });
  }
  if (values["client-urls"].length > 1) {
    const text = `client-urls: given ${values["client-urls"].length} URLs, expected one`;
    problems.push({ where: where("client-urls"), text });
  }
  const etcd = values["etcd.endpoints"];
  const wantsTls = etcd.some(isHttps) || values["etcd.ca-path"] + values["etcd.cert-path"] !== "";
  const plain = etcd.find((endpoint) => !isHttps(endpoint));
  if (wantsTls && plain !== undefined) {
    const text = `etcd.endpoints: given "${plain}", but TLS is configured; write https://${plain}`;
    problems.push({ where: where("etcd.endpoints"), text });
  }
  if ((values["etcd.username"] === "") !== (values["etcd.password-path"] === "")) {
    const key = values["etcd.username"] === "" ? "etcd.password-path" : "etcd.username";
    const text = `${key}: given alone; set both etcd.username and etcd.password-path, or neither`;
    problems.push({ where: where(key), text });
  }
  if (values["backup.restore-if-empty"] && values["backup.continuous"].trim() === "") {
    const text = "backup.restore-if-empty: given alone; specify the backup in backup.continuous";
    problems.push({ where: where("backup.restore-if-empty"), text });
  }
  return problems;
}
