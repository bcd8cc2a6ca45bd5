/**
 * Derives the options of a run from its seed: the size of the cluster, the weights of faults, the
 * properties of network and disk. Swarm testing: a seed switches whole kinds of faults off and
 * makes others frequent, so that runs differ in kind and not only in order. Separate random streams
 * keep the parts of a run independent of each other.
 */

import { Prng } from "../../src/base/index.js";
import type { RangeCacheLimits } from "../../src/engine/cache/limits.js";
import type { FeedOptions } from "../../src/store/storage/options/feed.js";
import type { Reshaping } from "./cluster/reshaping.js";
import type { Drawn } from "./draw/draw.js";
import type { WaitsPlan } from "./waits/draw.js";

export const FAULT_KINDS = [
  "crash",
  "pause",
  "pauseInTurn",
  "partitionOneWay",
  "partitionHalf",
  "partitionRing",
  "isolateLeader",
  "clog",
  "clockSkew",
  "clockRate",
  "slowDisk",
  "failSync",
  "diskFull",
  "cutSnapshots",
  "split",
  "replicaCount",
  "moveReplica",
  "transferLeader",
  "pdLoss",
  "merge",
  "hungDisk",
  "longSlowDisk",
  "pauseNearTimeout",
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** What the nemesis does as an operator (nemesis/operator.ts), in drawn clusters only. */
export const PROCEDURES = ["addStore", "removeStore", "drainStore", "pdFromCopy", "pdRecover"] as const;
export type Procedure = (typeof PROCEDURES)[number];

/** The faults of nemesis/sickness.ts, from SICKENS_FROM on. */
export const SICKNESSES = ["lowDisk", "cutFromPd"] as const;
export type Sickness = (typeof SICKNESSES)[number];

export const ACTS = [...FAULT_KINDS, ...PROCEDURES, ...SICKNESSES, "smallDisk"] as const;
export type Act = (typeof ACTS)[number];

export interface NetworkWeights {
  readonly delayMinUs: number;
  /** Mean of the exponentially distributed delay that is added to the minimum. */
  readonly delayMeanUs: number;
  readonly lossPerMille: number;
  readonly duplicatePerMille: number;
  /** Share of messages that may arrive out of order. */
  readonly reorderPerMille: number;
}

export interface DiskWeights {
  readonly writeMeanUs: number;
  readonly syncMeanUs: number;
}

export interface SimOptions {
  readonly seed: bigint;
  readonly stores: number;
  readonly replicas: number;
  readonly clients: number;
  readonly keys: number;
  /** Share of operations on the hottest key, percent. */
  readonly hotPercent: number;
  /** Mean time that a client waits between operations. */
  readonly thinkMeanUs: number;
  readonly requestTimeoutUs: number;
  readonly safetyUs: number;
  readonly livenessMaxUs: number;
  /** Whether the run is one of a few seconds; see `shortRun`. */
  readonly isShort?: boolean;
  readonly network: NetworkWeights;
  readonly disk: DiskWeights;
  /** Of the stores' engines; absent: they have none. Without `cold` it changes no event of a run. */
  readonly rangeCache?: RangeCacheLimits | undefined;
  /** Absent: reads never miss. */
  readonly cold?: ColdWeights | undefined;
  /** Mean time between faults. */
  readonly faultMeanUs: number;
  /** Relative weights; 0 = never in this seed. */
  readonly faults: Readonly<Record<FaultKind, number> & Partial<Record<Act, number>>>;
  /** Whether stores look for their ailments, which costs calls to PD. If not, they behave as those of version 0.7. */
  readonly sickens: boolean;
  /** Whether limits inside production code are tiny. */
  readonly tiny: boolean;
  /** Whether clients run transactions instead of raw operations. */
  readonly isTxn: boolean;
  /** With transactions: whether GC runs, a few seconds behind. */
  readonly hasGc: boolean;
  /** Whether the transactions are those on keys that expire. */
  readonly hasExpiry?: boolean;
  /** With transactions: whether some clients die or stall during their commits. */
  readonly hasFrail: boolean;
  /** With transactions: whether clients wait between taking a commit_ts and committing. */
  readonly commitsLate: boolean;
  /** Whether idle regions hibernate; clients and nemesis then leave them lulls. */
  readonly hibernates: boolean;
  /** Stores are lost for good at the end of the safety phase; see nemesis/disaster.ts. */
  readonly disaster?: "lossless" | "lossy";
  /** Whether the operator shrinks the cluster to one store and lets it grow again; see nemesis/resize.ts. */
  readonly resizes?: boolean;
  /** Set if stores and PD split Regions by load and for space, and rejoin them. */
  readonly reshaping?: Reshaping;
  /** Largest deviation of a wall clock. */
  readonly skewMaxMs: number;
  /** The options of the change feed, in a run that has readers of it. */
  readonly feed?: FeedOptions;
  /** If those readers are users of the client's `watch`: the keys that they follow. */
  readonly watched?: "txn" | "raw";
  /** Whether the clients are the users of a queue. */
  readonly hasQueues?: boolean;
  /** Whether the transactions are the single calls of open(). */
  readonly isSingle?: boolean;
  /** Whether the transactions are the serializable ones of serial/. */
  readonly isSerializable?: boolean;
  /** Whether the transactions are those of sums/. */
  readonly hasSums?: boolean;
  /** Whether the clients are the users of locks/. */
  readonly hasLocks?: boolean;
  /** Whether some requests of production's clients arrive after their repeats; see calls/late_rpc.ts. */
  readonly deliversLate?: boolean;
  /** Whether raw clients give ids to their writes, which then must take effect once. */
  readonly namesWrites?: boolean;
  /** Whether the clients of transactions make direct calls, of which some are late too. */
  readonly usesLink?: boolean;
  /** Set in a run that checks waiting. None of its direct calls is late. */
  readonly waits?: WaitsPlan;
  /** Undefined for the plain cluster; see draw/draw.ts. */
  readonly drawn?: Drawn;
}

/** Kinds of faults that the gate requires in every run. */
const ALWAYS: ReadonlySet<FaultKind> = new Set(["crash", "partitionHalf", "split", "transferLeader"]);

/** The random streams of a run. */
export interface SimStreams {
  readonly net: Prng;
  readonly disk: Prng;
  readonly workload: Prng;
  readonly nemesis: Prng;
  /** For the random numbers of production code. */
  readonly stores: Prng;
  /** For what a seed draws of its cluster. */
  readonly cluster: Prng;
}

/** One seed in so many has frail clients, which delay the others. */
const FRAIL_EVERY = 8n;
/** From this seed on, one in COMMITS_LATE_EVERY has late commits. */
const COMMITS_LATE_FROM = 1000n;
const COMMITS_LATE_EVERY = 3n;
/** One seed in so many merges regions, as often as the weight says. */
const MERGES_EVERY = 5n;
export const MERGE_WEIGHT = 32;
/** Two seeds in seven have the faults that aim at the watchdog of disks and at the liveness of stores. */
const STALLS = { hungDisk: 6, longSlowDisk: 1, pauseNearTimeout: 8 } as const;
const NO_STALLS = { hungDisk: 0, longSlowDisk: 0, pauseNearTimeout: 0 } as const;
/** The seeds below keep their regions busy and awake; so does one in AWAKE_EVERY of the others. */
export const HIBERNATES_FROM = 100;
const AWAKE_EVERY = 11n;
/** A lull begins at intervals. The nemesis returns first, so that its faults hit sleeping regions. */
const LULL_EVERY_US = 25_000_000;
const LULL_US = { nemesis: 10_000_000, client: 12_000_000 } as const;
/** From this seed on, a seed draws its cluster; see draw/draw.ts. */
export const DRAWN_FROM = 2000;
/** From this seed on, some pauses of stores and PDs are suspensions. */
export const SUSPENDS_FROM = 3000;
/** From this seed on, stores fall sick: in every other seed at random, and in each at the end of the run. */
export const SICKENS_FROM = 4000;
const SICK_WEIGHTS = { lowDisk: 2, cutFromPd: 3 } as const;
const SHORT_SAFETY_US = 3_000_000;
const SHORT_SCALE = 4;
/** The first number of a Prng depends only on the high half of its seed, so seeds are spread. */
const SEED_SPREAD = 0xbf58_476d_1ce4_e5b9n;
const STREAM_STEP = 0x9e37_79b9_7f4a_7c15n;

/** Returns random stream `index` of a seed. */
export function stream(seed: bigint, index: bigint): Prng {
  const start = seed < DRAWN_FROM ? seed : seed * SEED_SPREAD;
  return new Prng(BigInt.asUintN(64, start + index * STREAM_STEP));
}

export function streamsOf(seed: bigint): SimStreams {
  return {
    net: stream(seed, 1n),
    disk: stream(seed, 2n),
    workload: stream(seed, 3n),
    nemesis: stream(seed, 4n),
    stores: stream(seed, 5n),
    cluster: stream(seed, 6n),
  };
}

/**
 * Returns an exponentially distributed integer with mean `mean`, at most about 22 times the mean.
 */
export function exponential(prng: Prng, mean: number): number {
  return Math.floor(-Math.log((prng.nextU32() + 1) / 0x1_0000_0001) * mean);
}

/** Returns a time that must fit several times into a run. */
export function scaled({ isShort }: SimOptions, time: number): number {
  return isShort ? Math.ceil(time / SHORT_SCALE) : time;
}

/**
 * Returns the options for a run of a few seconds. Heartbeats cost by the second, so calls and faults come faster.
 * Disks keep their pace: commits meet while they wait for a sync.
 */
export function shortRun(long: SimOptions): SimOptions {
  const options = { ...long, isShort: true };
  const { network } = options;
  return {
    ...options,
    safetyUs: SHORT_SAFETY_US,
    faultMeanUs: options.faultMeanUs / 2,
    thinkMeanUs: scaled(options, options.thinkMeanUs),
    network: {
      ...network,
      delayMinUs: scaled(options, network.delayMinUs),
      delayMeanUs: scaled(options, network.delayMeanUs),
    },
  };
}

/** Returns how long the current lull goes on; 0 outside of one. */
export function lullUs(options: SimOptions, who: keyof typeof LULL_US, nowUs: number): number {
  return options.hibernates && !options.isShort ? Math.max(0, LULL_US[who] - (nowUs % LULL_EVERY_US)) : 0;
}

/** Returns how long a client waits before its next operation. */
export function thinkUs(options: SimOptions, prng: Prng, nowUs: number): number {
  return lullUs(options, "client", nowUs) + exponential(prng, options.thinkMeanUs);
}

function faultsOf(prng: Prng): Record<FaultKind, number> {
  const weights: Partial<Record<FaultKind, number>> = {};
  for (const kind of FAULT_KINDS) {
    if (kind === "merge" || kind in NO_STALLS) continue;
    const weight = prng.pick([1, 2, 4, 8]);
    weights[kind] = ALWAYS.has(kind) || prng.ratio(2, 3) ? weight : 0;
  }
  return weights as Record<FaultKind, number>;
}

/** How the reads of a store miss; see ColdDiskOptions. */
export interface ColdWeights {
  readonly hitPercent: number;
  readonly cutsShort: boolean;
  readonly readMeanUs: number;
  /** Of the few fetches that take long enough for a lease to end, or a Region to split. */
  readonly stallMeanUs: number;
}

/** Two seeds in eight have a cold disk, an odd and an even one. */
function coldOf(seed: bigint): ColdWeights | undefined {
  if (seed % 8n !== 5n && seed % 8n !== 6n) return undefined;
  const prng = stream(seed, 41n);
  prng.nextU32();
  return {
    hitPercent: prng.pick([0, 50, 90]),
    cutsShort: prng.ratio(1, 2),
    readMeanUs: prng.pick([100, 1000, 4000]),
    stallMeanUs: prng.pick([20_000, 200_000]),
  };
}

/** Two seeds in three have a range cache, most of them one that splits and evicts all the time. */
function rangeCacheOf(prng: Prng): RangeCacheLimits | undefined {
  // The first number hardly depends on a small seed.
  prng.nextU32();
  if (prng.ratio(1, 3)) return undefined;
  const capacityBytes = prng.pick([16, 64, 1024]) * 1024;
  return {
    capacityBytes,
    pageBytes: prng.pick([128, 512, 4096]),
    missesPerLoad: prng.pick([1, 8]),
  };
}

/** Returns the options of a seed with the plain cluster. The same seed gives the same options. */
export function optionsOf(seed: bigint): SimOptions {
  const prng = stream(seed, 0n);
  const calm = prng.ratio(1, 4);
  const stores = prng.pick([3, 3, 4, 5]);
  return {
    seed,
    stores,
    replicas: 3,
    clients: prng.range(5, 9),
    keys: prng.pick([4, 6, 8, 12]),
    hotPercent: prng.pick([50, 60, 70]),
    thinkMeanUs: prng.pick([100_000, 150_000, 200_000]),
    requestTimeoutUs: prng.pick([300_000, 600_000, 1_000_000]),
    safetyUs: 60_000_000,
    livenessMaxUs: 60_000_000,
    network: {
      delayMinUs: prng.range(100, 3_000),
      delayMeanUs: prng.range(200, 10_000),
      lossPerMille: calm ? 0 : prng.pick([0, 0, 10, 50]),
      duplicatePerMille: calm ? 0 : prng.pick([0, 0, 20, 100]),
      reorderPerMille: calm ? 0 : prng.pick([0, 0, 100, 500]),
    },
    disk: { writeMeanUs: prng.range(20, 500), syncMeanUs: prng.range(200, 6_000) },
    cold: coldOf(seed),
    rangeCache: rangeCacheOf(stream(seed, 40n)),
    faultMeanUs: prng.pick([600_000, 1_000_000, 2_000_000]),
    faults: {
      ...faultsOf(prng),
      ...(seed % 7n >= 5n ? STALLS : NO_STALLS),
      merge: seed % MERGES_EVERY === MERGES_EVERY - 1n ? MERGE_WEIGHT : 0,
      ...(seed >= SICKENS_FROM && seed % 2n === 0n && SICK_WEIGHTS),
    },
    sickens: seed >= SICKENS_FROM,
    tiny: prng.ratio(1, 4),
    isTxn: false,
    hasGc: false,
    hasFrail: seed % FRAIL_EVERY === FRAIL_EVERY - 1n,
    commitsLate: seed >= COMMITS_LATE_FROM && seed % COMMITS_LATE_EVERY === 0n,
    hibernates: seed >= HIBERNATES_FROM && seed % AWAKE_EVERY !== 0n,
    skewMaxMs: Number.POSITIVE_INFINITY,
  };
}

/** Returns the address under which the store of a machine registers. */
export function storeAddress(machineNumber: number): string {
  return `s${machineNumber}:20160`;
}
