/**
 * What a seed draws. A crowd would give every wait some cause, so a run has few programs, few keys and only some
 * kinds of calls. Stores and clients have production's timers, since those are what the rules are about.
 */
import type { Prng } from "../../../src/base/index.js";
import { optionsOf, type SimOptions, streamsOf } from "../options.js";

/** Regions split at each first letter. Plain keys always have a value. */
export const PLAIN_KEYS = ["a1", "b1", "c1", "a2", "b2"] as const;
export const LEASE = "b-lease";
export const COUNTER = "c-count";
/** Functions write it through their client. It is the last key, so a batch that holds it waits for no other key. */
export const INNER_KEY = "cz";
export const SPLIT_KEYS = ["b", "c"] as const;

const LAYOUTS = {
  directory: { stores: 1, replicas: 1 },
  "one store": { stores: 1, replicas: 1 },
  "three stores": { stores: 3, replicas: 1 },
  "replicas with one leader": { stores: 3, replicas: 3 },
  "replicas with three leaders": { stores: 3, replicas: 3 },
} as const;
export type Layout = keyof typeof LAYOUTS;

const KINDS = ["read", "put", "batch", "increment", "lease", "transaction", "lock", "job"] as const;
export type CallKind = (typeof KINDS)[number] | "hold";

export type Move = "late calls" | "gc" | "gc and cuts" | "one client" | "inner calls" | "blocking functions" | "expire";
export type LinkFault = "late" | "cut";

export interface Mode {
  readonly pessimistic: boolean;
  readonly isolation: "snapshot" | "serializable";
}

export const MODES: readonly Mode[] = [false, true].flatMap((pessimistic) =>
  (["snapshot", "serializable"] as const).map((isolation) => ({ pessimistic, isolation })),
);

export interface WaitsPlan {
  readonly layout: Layout;
  readonly isSplit: boolean;
  readonly keys: readonly string[];
  /** A kind that is listed twice is twice as likely. */
  readonly kinds: readonly CallKind[];
  readonly modes: readonly Mode[];
  /** Whether all transactions read the first key, and write keys of their own. */
  readonly sharesReads: boolean;
  /** The programs, which share the clients. Each makes one call after the other. */
  readonly programs: number;
  readonly callsEach: number;
  readonly functionMaxMs: number;
  readonly thinkMeanMs: number;
  readonly ttlMs: number;
  /** The share of calls with a short deadline or a signal. */
  readonly hastyPercent: number;
  /** Whether the first client dies in one of its calls. */
  readonly hasDeath: boolean;
  /** Whether a time of faults comes first. */
  readonly hasFaults: boolean;
  /** Only --retries sets the fields from here on; see moves.ts. */
  readonly move?: Move;
  readonly clients?: number;
  readonly hasGc?: boolean;
  /** It lasts for the whole run, so only what the calls have written is judged. */
  readonly link?: LinkFault;
}

/** One seed in so many has faults, which cost as much as several seeds without. */
const FAULTS_EVERY = 16n;
const FAULTS_US = 4_000_000;

export function some<T>(prng: Prng, all: readonly T[]): T[] {
  const chosen = all.filter(() => prng.ratio(1, 2));
  return chosen.length > 0 ? chosen : [prng.pick(all)];
}

function planOf(seed: bigint, prng: Prng): WaitsPlan {
  const hasFaults = seed % FAULTS_EVERY === FAULTS_EVERY - 1n;
  const layouts = Object.keys(LAYOUTS) as Layout[];
  const layout = prng.pick(hasFaults ? layouts.slice(1) : layouts);
  const functionMaxMs = prng.pick([0, 20, 400, 400, 1_500, 1_500, 4_000, 15_000]);
  return {
    layout,
    isSplit: LAYOUTS[layout].stores > 1 || prng.ratio(1, 2),
    keys: PLAIN_KEYS.slice(0, prng.range(2, PLAIN_KEYS.length + 1)),
    kinds: [...some(prng, KINDS), "read", prng.pick(["put", "batch"]), "transaction", "transaction"],
    modes: some(prng, MODES),
    sharesReads: prng.ratio(1, 5),
    programs: prng.range(3, 8),
    callsEach: prng.range(4, 9),
    functionMaxMs,
    thinkMeanMs: functionMaxMs / prng.pick([3, 8, 30]),
    ttlMs: Math.max(500, functionMaxMs / prng.pick([1, 2, 4])),
    hastyPercent: prng.pick([0, 0, 15, 40]),
    hasDeath: prng.ratio(1, 5),
    hasFaults,
  };
}

export function waitsOptions(seed: bigint, drawPlan = planOf): SimOptions {
  const prng = streamsOf(seed).cluster;
  // The first numbers hardly depend on a small seed.
  for (let i = 0; i < 4; i++) prng.nextU32();
  const waits = drawPlan(seed, prng);
  const { replicas, stores } = LAYOUTS[waits.layout];
  const plain = optionsOf(seed);
  const mode = prng.pick(["V1", "V1", "V2"] as const);
  const noLoss = { lossPerMille: 0, duplicatePerMille: 0, reorderPerMille: 0 };
  return {
    ...plain,
    waits,
    stores,
    replicas,
    hasGc: waits.hasGc ?? false,
    clients: waits.clients ?? prng.range(2, 5),
    isTxn: true,
    usesLink: true,
    hibernates: false,
    safetyUs: FAULTS_US,
    network: { delayMinUs: prng.range(20, 300), delayMeanUs: prng.range(20, 300), ...noLoss },
    disk: { writeMeanUs: prng.range(20, 200), syncMeanUs: prng.range(100, 1_000) },
    cold: undefined,
    // Clocks that are set wrong stay so after the heal.
    faults: { ...plain.faults, clockSkew: 0, lowDisk: 0, cutFromPd: 0 },
    sickens: false,
    drawn: {
      mode,
      pds: 1,
      batchCommands: true,
      settings: {
        "storage.api-version": mode === "V2" ? 2 : 1,
        "storage.enable-ttl": mode === "V2",
        "replication.max-replicas": replicas,
        // A change of leader would be a fault.
        "schedule.leader-schedule-limit": 0,
        "schedule.region-schedule-limit": 0,
        "schedule.merge-schedule-limit": 0,
        "schedule.patrol-region-interval": 200,
        ...(waits.hasGc && { "gc.poll-interval": 1_000 }),
      },
    },
  };
}

export function describePlan(plan: WaitsPlan): string {
  return [
    plan.layout,
    ...(plan.move ? [plan.move] : []),
    `functions up to ${plan.functionMaxMs} ms`,
    ...(plan.hasDeath ? ["a death"] : []),
    ...(plan.hasFaults ? ["faults"] : []),
  ].join(", ");
}
