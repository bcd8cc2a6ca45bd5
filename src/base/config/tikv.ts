/**
 * The configuration of a store: TiKV's keys and defaults, with the differences named in each doc.
 */

import { BACKUP_FIELDS } from "./backup.js";
import { CDC_FIELDS } from "./cdc.js";
import { LIMIT_FIELDS } from "./limits.js";
import { LOG_FIELDS } from "./log.js";
import { checkRaftstore, followDefaults, RAFTSTORE_FIELDS } from "./raftstore.js";
import {
  address,
  bool,
  directory,
  duration,
  filePath,
  int,
  intOf,
  isUnspecified,
  kept,
  labels,
  names,
  online,
  pdAddresses,
  size,
  type Values,
} from "./schema.js";
import { CA_DOC, SHARED_FIELDS } from "./shared.js";
import { SPLIT_FIELDS } from "./split.js";
import type { Problem } from "./toml.js";
import { TRANSPORT_FIELDS } from "./transport.js";
import { TXN_FIELDS } from "./txn.js";
import type { Validated } from "./validate.js";

export const TIKV_FIELDS = {
  ...LOG_FIELDS,
  ...LIMIT_FIELDS,
  ...RAFTSTORE_FIELDS,
  ...SPLIT_FIELDS,
  ...TRANSPORT_FIELDS,
  ...TXN_FIELDS,
  ...CDC_FIELDS,
  ...BACKUP_FIELDS,
  "server.addr": address("127.0.0.1:20160", "Listen address for gRPC; port 0 selects any free port."),
  "server.advertise-addr": address(
    "",
    "Address advertised to clients; empty = server.addr, with the port that was bound.",
    true,
  ),
  "server.status-addr": address(
    "127.0.0.1:20180",
    "Listen address for the status page, /metrics and /config; empty = disabled.",
    true,
  ),
  "server.advertise-status-addr": address(
    "",
    "Status address that PD reports; empty = status-addr, with the host of advertise-addr in place of 0.0.0.0.",
    true,
  ),
  "server.status-allowed-hosts": names(
    "Dotted host names by which browsers may reach the status port, in " +
      "addition to the hosts in the store's addresses.",
  ),
  "server.labels": labels('Location of this store for PD, such as { zone = "z1", host = "h1" }.'),
  "server.grpc-concurrent-stream": int(1024, 1, 1_000_000, "Maximum concurrent streams per connection."),
  "server.grpc-keepalive-time": duration("10s", "1s", "1d", "Idle time before a keepalive ping is sent."),
  "server.grpc-keepalive-timeout": duration("3s", "1ms", "1h", "Timeout of a keepalive ping."),
  "server.enable-request-batch": bool(
    true,
    "Whether requests that arrive together are served together; false = one by one, and without the link.",
  ),
  "server.graceful-shutdown-timeout": duration(
    "20s",
    "0s",
    "10m",
    "How long a graceful shutdown may take to transfer leaders and finish requests.",
  ),
  "storage.data-dir": directory("./rutile-data/store", "Data directory of the store."),
  "storage.api-version": kept(
    intOf(
      [1, 2],
      1,
      "1 = keys are stored unchanged; 2 = keyspaces, with TTL. If not set, " +
        "the value recorded in the data directory applies.",
    ),
  ),
  "storage.enable-ttl": kept(
    bool(
      false,
      "Whether raw values carry an expiry. Always on with api-version 2. If not " +
        "set, the value recorded in the data directory applies.",
    ),
  ),
  "storage.ttl-check-poll-interval": online(
    duration("12h", "1s", "365d", "How often a background pass deletes expired values."),
  ),
  "raftstore.consistency-check-interval": duration(
    "0s",
    "0s",
    "365d",
    "How often the store compares the replicas of one Region that it leads; 0s = never.",
  ),
  "gc.poll-interval": online(
    duration(
      "10s",
      "10ms",
      "365d",
      "How often the store asks PD for the safe point below which it deletes old versions.",
    ),
  ),
  "storage.reserve-space": size(
    "256MiB",
    "0B",
    "1PiB",
    "Free space to keep on the disk; writes are refused below half of it. TiKV's default is 5GB.",
  ),
  "storage.in-memory-capacity": size(
    "1GiB",
    "1MiB",
    "1PiB",
    'Data size, including old versions, above which an in-memory store (":memory:", --memory) refuses writes.',
  ),
  "storage.max-key-size": size("8KiB", "1B", "64KiB", "Longest key."),
  "storage.scheduler-pending-write-threshold": online(
    size(
      "100MiB",
      "1KiB",
      "1TiB",
      "Bytes of writes in flight above which writes fail with ServerIsBusy. If not set, at most 1/16 of the memory.",
    ),
  ),
  "storage.block-cache.capacity": size(
    "0B",
    "0B",
    "1PiB",
    "RocksDB's block cache; 0B = a sixteenth of the memory (or of a cgroup's limit), at most 256MiB.",
  ),
  "in-memory-engine.enable": bool(
    true,
    "Whether to cache the key ranges that are read in memory, in front of RocksDB. TiKV's default is false.",
  ),
  "in-memory-engine.capacity": size(
    "1GiB",
    "1MiB",
    "64GiB",
    "Maximum memory for the cached key ranges. If not set, at most 1/8 of the memory.",
  ),
  "rocksdb.defaultcf.write-buffer-size": size(
    "128MiB",
    "64KiB",
    "16GiB",
    "Size of a memtable. If not set, at most 1/32 of the memory.",
  ),
  "raftstore.capacity": size("0B", "0B", "1PiB", "Storage capacity of the store; 0B = the whole disk."),
  "raftstore.disk-stall-timeout": duration(
    "3s",
    "100ms",
    "1d",
    "Time without a completed synced write after which the store gives up its leaders.",
  ),
  "raftstore.inspect-interval": duration(
    "100ms",
    "0s",
    "1d",
    "Disk probe latency above which the store's slow score rises; 0s = no slow score.",
  ),
  "raftstore.raft-entry-max-size": size("8MiB", "1KiB", "1GiB", "Largest write."),
  "raftstore.pd-heartbeat-tick-interval": duration("1m", "10ms", "1d", "Time between region heartbeats."),
  "raftstore.pd-store-heartbeat-tick-interval": duration("10s", "10ms", "1d", "Time between store heartbeats."),
  "resolved-ts.enable": bool(true, "Whether replicas track the timestamp up to which they can serve stale reads."),
  "resolved-ts.advance-ts-interval": online(
    duration("20s", "10ms", "1d", "How often the timestamp for stale reads advances, unless a single server is idle."),
  ),
  "pd.endpoints": pdAddresses(["127.0.0.1:2379"], "PD's client addresses.", "list"),
  "pd.retry-interval": duration("300ms", "1ms", "1h", "Interval between attempts to reach PD."),
  ...SHARED_FIELDS,
  "security.ca-path": filePath(CA_DOC),
} as const;

export type TikvConfig = Values<typeof TIKV_FIELDS>;

/** Relations between the keys of a store. Returns all that do not hold. */
export function checkTikv(checked: Validated<typeof TIKV_FIELDS>): Problem[] {
  const { where } = checked;
  const values = followDefaults(checked.values, checked.given);
  const problems = checkRaftstore(values, where);
  const advertise = values["server.advertise-addr"];
  const key = advertise === "" ? "server.addr" : "server.advertise-addr";
  if (isUnspecified(values[key])) {
    const text =
      `${key}: given "${values[key]}", which no client can connect to; set ` +
      "server.advertise-addr (--advertise-addr) to this host's name or IP";
    problems.push({ where: where(key), text });
  }
  const receiveMax = values["limits.receive-message-size"];
  if (receiveMax !== 0 && receiveMax < values["server.max-grpc-send-msg-len"]) {
    const text =
      "limits.receive-message-size: must not be smaller than server.max-grpc-send-msg-len, " +
      "or this store refuses messages of other stores";
    problems.push({ where: where("limits.receive-message-size"), text });
  }
  const refusesTtl = checked.given.has("storage.enable-ttl") && !values["storage.enable-ttl"];
  if (values["storage.api-version"] === 2 && refusesTtl) {
    const text = "storage.enable-ttl: given false, but storage.api-version 2 always has TTLs; remove the setting";
    problems.push({ where: where("storage.enable-ttl"), text });
  }
  if (values["storage.max-key-size"] >= values["raftstore.raft-entry-max-size"]) {
    const text = "storage.max-key-size: must be smaller than raftstore.raft-entry-max-size";
    problems.push({ where: where("storage.max-key-size"), text });
  }
  const soft = "storage.flow-control.soft-pending-compaction-bytes-limit";
  if (values[soft] > values["storage.flow-control.hard-pending-compaction-bytes-limit"]) {
    const text = `${soft}: must not be greater than hard-pending-compaction-bytes-limit in the same section`;
    problems.push({ where: where(soft), text });
  }
  if (values["server.addr"] === values["server.status-addr"] && !/:0$/.test(values["server.addr"])) {
    const text = `server.status-addr: given "${values["server.addr"]}", which is the same as server.addr`;
    problems.push({ where: where("server.status-addr"), text });
  }
  return problems;
}

/** Returns the name of the key mode of `config`, as clients call it. */
export function keyModeName(
  config: Pick<TikvConfig, "storage.api-version" | "storage.enable-ttl">,
): "V1" | "V1TTL" | "V2" {
  if (config["storage.api-version"] === 2) return "V2";
  return config["storage.enable-ttl"] ? "V1TTL" : "V1";
}
