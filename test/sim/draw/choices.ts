/**
 * The configuration keys that a seed draws, with their values, in the units of the parsed
 * configuration (milliseconds, bytes). Intervals are short, so that a minute of virtual time has many
 * of them. draw.ts chooses the key mode and the number of replicas; fixed.ts lists all other keys.
 */
import type { PdConfig, TikvConfig } from "../../../src/base/config/index.js";

export type Settings = Partial<TikvConfig & PdConfig>;

/** A seed takes one alternative of each choice. An alternative that is listed twice is twice as likely. */
export type Choice = readonly Settings[];

const KIB = 1024;
const MIB = 1024 * KIB;

function oneOf<K extends keyof Settings>(key: K, ...values: NonNullable<Settings[K]>[]): Choice {
  return values.map((value) => ({ [key]: value }));
}

/** A lease is shorter than the election timeout less a tick, with a margin for the drift of clocks. */
function pace(tickMs: number, heartbeatTicks: number, electionTicks: number): Settings {
  const electionMs = tickMs * electionTicks;
  return {
    "raftstore.raft-base-tick-interval": tickMs,
    "raftstore.raft-heartbeat-ticks": heartbeatTicks,
    "raftstore.raft-election-timeout-ticks": electionTicks,
    "raftstore.raft-store-max-leader-lease": electionMs - 2 * tickMs,
    // Below the lease, as by default, so that leases depend on the support of stores.
    "raftstore.store-liveness-timeout": electionMs / 2,
    "raftstore.peer-stale-state-check-interval": 2 * electionMs,
    "raftstore.abnormal-leader-missing-duration": 4 * electionMs,
    "raftstore.max-leader-missing-duration": 10 * electionMs,
    "raftstore.max-peer-down-duration": 5 * electionMs,
    "raftstore.disk-stall-timeout": electionMs,
    "raftstore.inspect-interval": tickMs / 5,
  };
}

const RAFT: readonly Choice[] = [
  [pace(100, 2, 10), pace(150, 2, 6), pace(120, 3, 9)],
  oneOf("raftstore.hibernate-regions", true, true, false),
  oneOf("raftstore.raft-max-size-per-msg", 1, 64 * KIB, MIB),
  oneOf("raftstore.raft-max-inflight-msgs", 2, 32, 256),
  oneOf("raftstore.raft-log-gc-tick-interval", 500, 1_000, 3_000),
  oneOf("raftstore.raft-log-gc-threshold", 1, 10, 50),
  oneOf("raftstore.raft-log-gc-count-limit", 20, 50, 200),
  oneOf("raftstore.raft-log-gc-size-limit", 4 * KIB, 192 * MIB, 192 * MIB),
  oneOf("raftstore.raft-log-reserve-max-ticks", 1, 3, 6),
  oneOf("raftstore.leader-transfer-max-log-lag", 4, 128),
  oneOf("raftstore.right-derive-when-split", true, false),
  oneOf("raftstore.merge-max-log-gap", 10, 200, 200),
  oneOf("raftstore.merge-check-tick-interval", 300, 1_000),
  oneOf("raftstore.split-region-check-tick-interval", 1_000, 2_000),
  oneOf("raftstore.consistency-check-interval", 0, 0, 5_000),
  oneOf("raftstore.pd-heartbeat-tick-interval", 1_000, 2_000),
  oneOf("raftstore.pd-store-heartbeat-tick-interval", 1_000, 2_000),
  oneOf("server.concurrent-send-snap-limit", 1, 4),
  oneOf("server.concurrent-recv-snap-limit", 1, 4),
  oneOf("server.snap-io-max-bytes-per-sec", 64 * KIB, 0),
];

const BATCHES: readonly Choice[] = [
  oneOf("server.enable-request-batch", true, true, false),
  oneOf("limits.batch-stream-inflight-max", 2, 16_384, 16_384),
  oneOf("limits.batch-total-inflight-max", 8, 131_072, 131_072),
  oneOf("raftstore.messages-per-tick", 1, 4, 4096, 4096),
  oneOf("raftstore.notify-capacity", 64, 40_960, 40_960),
  oneOf("raftstore.store-pool-size", 1, 2),
  oneOf("raftstore.apply-pool-size", 1, 2),
  oneOf("raftstore.store-max-batch-size", 1, 256, 256),
  oneOf("raftstore.apply-max-batch-size", 1, 256, 256),
  oneOf("raftstore.store-reschedule-duration", 1, 5_000),
  oneOf("raftstore.apply-reschedule-duration", 1, 5_000),
  oneOf("raftstore.apply-yield-write-size", 1, KIB, 32 * KIB),
  oneOf("raftstore.max-apply-unpersisted-log-limit", 0, 1, 1024, 1024),
];

const STORAGE: readonly Choice[] = [
  oneOf("storage.ttl-check-poll-interval", 1_000, 5_000, 43_200_000),
  oneOf("storage.scheduler-pending-write-threshold", KIB, 100 * MIB, 100 * MIB, 100 * MIB),
  oneOf("storage.enable-async-apply-prewrite", false, true),
  oneOf("storage.txn-status-cache-capacity", 0, 4, 100_000),
  oneOf("storage.max-ts.cache-sync-interval", 3_000, 15_000),
  oneOf("pessimistic-txn.pipelined", true, false),
  oneOf("pessimistic-txn.in-memory", true, true, false),
  oneOf("pessimistic-txn.in-memory-peer-size-limit", 100, 512 * KIB, 512 * KIB),
  oneOf("pessimistic-txn.in-memory-instance-size-limit", 200, 100 * MIB, 100 * MIB),
  oneOf("pessimistic-txn.wait-for-lock-timeout", 100, 1_000),
  oneOf("pessimistic-txn.wake-up-delay-duration", 0, 20),
  oneOf("resolved-ts.enable", true, true, true, false),
  oneOf("resolved-ts.advance-ts-interval", 1_000, 2_000),
  oneOf("gc.poll-interval", 500, 2_000),
];

/** Who changes the regions besides the nemesis. Stores and PD would undo each other's work. */
const REGIONS: Choice = [
  {},
  {},
  {
    "coprocessor.region-split-size": 16 * KIB,
    "coprocessor.region-max-size": 24 * KIB,
    "raftstore.region-split-check-diff": KIB,
    "coprocessor.batch-split-limit": 1,
  },
  {
    "coprocessor.region-split-keys": 200,
    "coprocessor.region-max-keys": 300,
    "raftstore.region-split-check-diff": KIB,
  },
  { "schedule.split-merge-interval": 6_000, "schedule.merge-schedule-limit": 2 },
  { "schedule.split-merge-interval": 10_000, "schedule.enable-one-way-merge": true },
];

const PD: readonly Choice[] = [
  oneOf("schedule.enable-joint-consensus", true, true, false),
  oneOf("schedule.max-store-down-time", 5_000, 1_800_000),
  oneOf("pd.retry-interval", 100, 300),
  oneOf("lease", 1, 2),
  oneOf("tso-save-interval", 1_000, 5_000),
  oneOf("tso-update-physical-interval", 50, 200),
];

export const CHOICES: readonly Choice[] = [...RAFT, ...BATCHES, ...STORAGE, REGIONS, ...PD];
