/**
 * `[raftstore]` and `[coprocessor]`: TiKV's keys for Raft, the batch systems, splits and snapshots,
 * the defaults that follow other keys, and the relations that must hold. Not here: keys that do not
 * depend on replication (tikv.ts).
 */
import { formatDuration, formatSize, KIB, MIB } from "../index.js";
import { bool, duration, int, online, size, type Values } from "./schema.js";
import type { Problem } from "./toml.js";
import type { Validated } from "./validate.js";

const POOL_MAX = 64;
const COUNT_MAX = 1_000_000_000;
/** As in TiKV. */
const BATCH_MAX = 10_240;

export const RAFTSTORE_FIELDS = {
  "raftstore.raft-base-tick-interval": duration("1s", "1ms", "1h", "Length of a Raft tick."),
  "raftstore.raft-heartbeat-ticks": int(2, 1, 1000, "Ticks between two heartbeats of a leader."),
  "raftstore.raft-election-timeout-ticks": int(
    10,
    2,
    10_000,
    "Ticks without a leader before an election; each peer waits up to twice as long, at random.",
  ),
  "raftstore.raft-store-max-leader-lease": duration(
    "9s",
    "1ms",
    "1d",
    "How long a leader serves reads after a quorum has confirmed its leadership. The maximum is the election " +
      "timeout minus one tick; if that is shorter than the default, it becomes the default.",
  ),
  "raftstore.store-liveness-timeout": duration(
    "1500ms",
    "1ms",
    "1d",
    "Time without contact after which a store counts as failed, and the Regions that it led hold elections. If " +
      "the tick, the election timeout or the lease is set, the default is the election timeout.",
  ),
  "raftstore.raft-max-size-per-msg": size("1MiB", "1B", "3GiB", "Maximum size of the entries in one append message."),
  "raftstore.raft-max-inflight-msgs": int(256, 1, 16_384, "Maximum in-flight append messages to one peer."),
  "raftstore.raft-log-gc-tick-interval": online(duration("3s", "1ms", "1d", "How often logs are truncated.")),
  "raftstore.raft-log-gc-threshold": online(
    int(50, 1, COUNT_MAX, "Minimum number of entries to truncate, once all replicas have them."),
  ),
  "raftstore.raft-log-gc-count-limit": online(
    int(
      196_608,
      1,
      COUNT_MAX,
      "Number of applied entries above which the log is truncated even if a replica lacks some; that replica " +
        "then needs a snapshot. It grows in proportion for a Region above coprocessor.region-max-size. The default " +
        "is 3/4 of coprocessor.region-split-size in KiB.",
    ),
  ),
  "raftstore.raft-log-gc-size-limit": online(
    size(
      "192MiB",
      "1B",
      "1TiB",
      "Like raft-log-gc-count-limit, but in bytes; the default is 3/4 of coprocessor.region-split-size.",
    ),
  ),
  "raftstore.raft-log-reserve-max-ticks": int(
    6,
    1,
    COUNT_MAX,
    "Truncations to skip before fewer entries than raft-log-gc-threshold are truncated.",
  ),
  "raftstore.region-compact-check-interval": duration(
    "5s",
    "0s",
    "1d",
    "How often the store looks for deleted data whose space a compaction would free; 0s = never.",
  ),
  "raftstore.split-region-check-tick-interval": online(
    duration("10s", "1ms", "1d", "How often Regions are checked for a split."),
  ),
  "raftstore.region-split-check-diff": online(
    size(
      "16MiB",
      "1B",
      "1TiB",
      "Growth after which a Region is checked; the default is 1/16 of coprocessor.region-split-size.",
    ),
  ),
  "raftstore.right-derive-when-split": bool(
    true,
    "Whether the right-most Region of a split keeps the id; if false, the left-most Region does.",
  ),
  "raftstore.hibernate-regions": bool(true, "Whether idle Regions stop their ticks and heartbeats."),
  "raftstore.peer-stale-state-check-interval": duration(
    "5m",
    "1ms",
    "1d",
    "How often a peer checks whether its leader is missing.",
  ),
  "raftstore.abnormal-leader-missing-duration": duration(
    "10m",
    "1ms",
    "7d",
    "Time without a leader after which a peer asks the other peers whether it was removed.",
  ),
  "raftstore.max-leader-missing-duration": duration(
    "2h",
    "1ms",
    "30d",
    "Time without a leader after which a peer asks PD whether it was removed.",
  ),
  "raftstore.max-peer-down-duration": duration(
    "10m",
    "1ms",
    "30d",
    "Time without contact after which a peer is reported to PD as down.",
  ),
  "raftstore.leader-transfer-max-log-lag": int(
    128,
    1,
    COUNT_MAX,
    "Maximum log lag, in entries, of the target of a leader transfer.",
  ),
  "raftstore.merge-max-log-gap": int(
    10,
    1,
    COUNT_MAX,
    "Maximum log entries that a replica may lack when its Region is merged into a neighbour.",
  ),
  "raftstore.merge-check-tick-interval": duration(
    "2s",
    "1ms",
    "1h",
    "How often a Region that is being merged asks its neighbour to take over.",
  ),
  "raftstore.messages-per-tick": int(4096, 1, COUNT_MAX, "Maximum messages processed for one Region in one round."),
  "raftstore.notify-capacity": int(
    40_960,
    1,
    COUNT_MAX,
    "Maximum queued messages for one Region; above this limit, requests fail with ServerIsBusy.",
  ),
  "raftstore.store-pool-size": int(
    2,
    1,
    POOL_MAX,
    "Number of Raft rounds for each round of low-priority work. In TiKV, this is a number of threads.",
  ),
  "raftstore.store-max-batch-size": int(256, 1, BATCH_MAX, "Maximum Regions in one Raft batch."),
  "raftstore.store-reschedule-duration": duration(
    "5s",
    "1ms",
    "1h",
    "Time in a round after which a busy Region must wait for the others.",
  ),
  "raftstore.apply-pool-size": int(
    2,
    1,
    POOL_MAX,
    "Number of apply rounds for each round of low-priority work. In TiKV, this is a number of threads.",
  ),
  "raftstore.apply-max-batch-size": int(256, 1, BATCH_MAX, "Maximum Regions in one apply batch."),
  "raftstore.apply-reschedule-duration": duration(
    "5s",
    "1ms",
    "1h",
    "Like store-reschedule-duration, but for applying entries.",
  ),
  "raftstore.apply-yield-write-size": size(
    "32KiB",
    "1B",
    "1GiB",
    "Like apply-reschedule-duration, but in bytes written.",
  ),
  "raftstore.max-apply-unpersisted-log-limit": int(
    1024,
    0,
    COUNT_MAX,
    "Maximum log entries that a Region with one replica applies instead of writing them to its " +
      "log; 0 = none. Nothing is visible or acknowledged before it is on disk.",
  ),
  "coprocessor.region-split-size": online(
    size("256MiB", "1B", "1TiB", "Target size of the Regions that a split creates."),
  ),
  "coprocessor.region-max-size": online(
    size("384MiB", "1B", "1TiB", "Size above which a Region is split; the default is 3/2 of region-split-size."),
  ),
  "coprocessor.region-split-keys": online(
    int(
      2_560_000,
      1,
      COUNT_MAX,
      "Target key count of the Regions that a split creates; the default is 10,000 for each MiB of region-split-size.",
    ),
  ),
  "coprocessor.region-max-keys": online(
    int(3_840_000, 1, COUNT_MAX, "Key count above which a Region is split; the default is 3/2 of region-split-keys."),
  ),
  "coprocessor.open-region-max-size": online(
    size(
      "2GiB",
      "0B",
      "1TiB",
      "Replaces Region sizes and key counts once open() has written; 0B = never, the default if you set one of them.",
    ),
  ),
  "coprocessor.batch-split-limit": online(int(10, 1, 1000, "Maximum Regions that one split adds.")),
} as const;

type RaftValues = Values<typeof RAFTSTORE_FIELDS>;

/** Milliseconds without a leader after which a peer may campaign at the earliest. */
function electionTimeoutMs(values: RaftValues): number {
  const ticks = values["raftstore.raft-election-timeout-ticks"];
  return ticks * values["raftstore.raft-base-tick-interval"];
}

function leaseMaxMs(values: RaftValues): number {
  return electionTimeoutMs(values) - values["raftstore.raft-base-tick-interval"];
}

const LIVENESS = "raftstore.store-liveness-timeout";
const ELECTION_TIMERS: readonly (keyof RaftValues)[] = [
  "raftstore.raft-base-tick-interval",
  "raftstore.raft-election-timeout-ticks",
  "raftstore.raft-store-max-leader-lease",
];

const KEYS_PER_MIB = 10_000;

/** Defaults that follow another key, which is filled in before them. */
const FOLLOWING: Partial<Record<keyof RaftValues, (values: RaftValues) => number>> = {
  "raftstore.raft-store-max-leader-lease": (v) => Math.min(v["raftstore.raft-store-max-leader-lease"], leaseMaxMs(v)),
  "raftstore.raft-log-gc-count-limit": (v) =>
    Math.max(1, Math.floor((v["coprocessor.region-split-size"] * 3) / 4 / KIB)),
  "raftstore.raft-log-gc-size-limit": (v) => Math.max(1, Math.floor((v["coprocessor.region-split-size"] * 3) / 4)),
  "raftstore.region-split-check-diff": (v) => Math.max(1, Math.floor(v["coprocessor.region-split-size"] / 16)),
  "coprocessor.region-max-size": (v) => Math.floor((v["coprocessor.region-split-size"] * 3) / 2),
  "coprocessor.region-split-keys": (v) =>
    Math.max(1, Math.floor((v["coprocessor.region-split-size"] / MIB) * KEYS_PER_MIB)),
  "coprocessor.region-max-keys": (v) => Math.floor((v["coprocessor.region-split-keys"] * 3) / 2),
};

const OPEN_SIZE = "coprocessor.open-region-max-size";
const REGION_SIZES: readonly (keyof RaftValues)[] = [
  "coprocessor.region-split-size",
  "coprocessor.region-max-size",
  "coprocessor.region-split-keys",
  "coprocessor.region-max-keys",
];

/**
 * Returns `values` with the defaults that follow other keys filled in. A key that the file or a flag
 * set stays as it is.
 */
export function followDefaults<V extends RaftValues>(values: V, given: ReadonlySet<string>): V {
  const filled: Record<string, unknown> = { ...values };
  for (const [key, follow] of Object.entries(FOLLOWING)) {
    if (!given.has(key)) filled[key] = follow(filled as RaftValues);
  }
  // A user who sets a timer of elections has chosen how long a leader may be silent.
  if (!given.has(LIVENESS) && ELECTION_TIMERS.some((key) => given.has(key)))
    filled[LIVENESS] = electionTimeoutMs(values);
  if (!given.has(OPEN_SIZE) && REGION_SIZES.some((key) => given.has(key))) filled[OPEN_SIZE] = 0;
  return filled as V;
}

interface Relation {
  /** The key that the problem names. */
  readonly key: keyof RaftValues;
  readonly holds: (values: RaftValues) => boolean;
  readonly expected: (values: RaftValues) => string;
}

/** `key` is at most `bound`. */
function atMost(key: keyof RaftValues, bound: keyof RaftValues): Relation {
  return {
    key,
    holds: (v) => Number(v[key]) <= Number(v[bound]),
    expected: (v) => `at most ${bound}, which is ${show(bound, v)}`,
  };
}

function show(key: keyof RaftValues, values: RaftValues): string {
  const value = values[key];
  if (/-(interval|duration|lease)$/.test(key)) return formatDuration(Number(value));
  return /-(size|size-limit|check-diff)$/.test(key) ? formatSize(Number(value)) : String(value);
}

const TICKS = "raftstore.raft-election-timeout-ticks";

const RELATIONS: readonly Relation[] = [
  {
    key: TICKS,
    holds: (v) => v[TICKS] > v["raftstore.raft-heartbeat-ticks"],
    expected: (v) => `more than raftstore.raft-heartbeat-ticks, which is ${v["raftstore.raft-heartbeat-ticks"]}`,
  },
  {
    key: "raftstore.raft-store-max-leader-lease",
    holds: (v) => v["raftstore.raft-store-max-leader-lease"] <= leaseMaxMs(v),
    expected: (v) =>
      `at most ${formatDuration(leaseMaxMs(v))}: ${TICKS} minus one, times raftstore.raft-base-tick-interval`,
  },
  {
    key: "raftstore.peer-stale-state-check-interval",
    holds: (v) => v["raftstore.peer-stale-state-check-interval"] >= 2 * electionTimeoutMs(v),
    expected: (v) => `at least twice the election timeout, ${formatDuration(2 * electionTimeoutMs(v))}`,
  },
  atMost("raftstore.peer-stale-state-check-interval", "raftstore.abnormal-leader-missing-duration"),
  atMost("raftstore.abnormal-leader-missing-duration", "raftstore.max-leader-missing-duration"),
  atMost("raftstore.region-split-check-diff", "coprocessor.region-split-size"),
  atMost("coprocessor.region-split-size", "coprocessor.region-max-size"),
  atMost("coprocessor.region-split-keys", "coprocessor.region-max-keys"),
  {
    key: OPEN_SIZE,
    holds: (v) => v[OPEN_SIZE] === 0 || REGION_SIZES.every((key) => v[key] === RAFTSTORE_FIELDS[key].defaultValue),
    expected: () => "0B, because it would replace the size or key count of Regions that is set too",
  },
];

/** Returns every relation that `values`, with its defaults filled in, does not keep. */
export function checkRaftstore(values: RaftValues, where: Validated<typeof RAFTSTORE_FIELDS>["where"]): Problem[] {
  return RELATIONS.filter(({ holds }) => !holds(values)).map(({ expected, key }) => ({
    where: where(key),
    text: `${key}: given ${show(key, values)}, expected ${expected(values)}`,
  }));
}
