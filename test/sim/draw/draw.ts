/**
 * Draws the cluster of a seed: its key mode, replicas and configuration. The seeds below DRAWN_FROM
 * keep one plain cluster (API V1, three replicas, one PD), because planted bugs have their seeds there.
 */
import { assert, MIB, type Prng } from "../../../src/base/index.js";
import type { ApiVersionName } from "../../../src/client/options/client.js";
import { withReshaping } from "../cluster/reshaping.js";
import { withFeed } from "../feed/options.js";
import { withDisaster } from "../nemesis/disaster.js";
import { forResizing } from "../nemesis/resize.js";
import { DRAWN_FROM, MERGE_WEIGHT, optionsOf, PROCEDURES, type SimOptions, shortRun, streamsOf } from "../options.js";
import { TraceHash } from "../trace.js";
import { describePlan, waitsOptions } from "../waits/draw.js";
import { retriesOptions } from "../waits/moves.js";
import { CHOICES, type Choice, type Settings } from "./choices.js";

/** What a seed has drawn. */
export interface Drawn {
  /** With "V2", raw clients and transactions run together. */
  readonly mode: ApiVersionName;
  /** The configuration of stores and PD; all other keys have their defaults. */
  readonly settings: Settings;
  /** One PD on its disk, or several that elect a leader through etcd. */
  readonly pds: number;
  /** Whether clients send BatchCommands; otherwise every request is a unary call. */
  readonly batchCommands: boolean;
}

/** What the command line asks of a run. */
export interface RunKind {
  readonly txn?: boolean;
  readonly gc?: boolean;
  readonly expiry?: boolean;
  readonly lose?: boolean;
  readonly resize?: boolean;
  readonly reshape?: boolean;
  readonly feed?: boolean;
  readonly watch?: boolean;
  readonly "raw-watch"?: boolean;
  readonly queues?: boolean;
  readonly single?: boolean;
  readonly serializable?: boolean;
  readonly sums?: boolean;
  readonly locks?: boolean;
  readonly waits?: boolean;
  readonly retries?: boolean;
  readonly once?: boolean;
  readonly late?: boolean;
  readonly link?: boolean;
}

const FLAGS = [
  "txn",
  "gc",
  "expiry",
  "lose",
  "resize",
  "reshape",
  "feed",
  "watch",
  "raw-watch",
  "queues",
  "single",
  "serializable",
  "sums",
  "locks",
  "waits",
  "retries",
  "once",
  "late",
  "link",
] as const;

/** Returns the arguments that ask for a kind of run. */
export function flagsOf(kind: RunKind): string[] {
  return FLAGS.filter((flag) => kind[flag]).map((flag) => `--${flag}`);
}

/** Returns the command that replays a run. */
export function replayCommand(seed: bigint, kind: RunKind): string {
  return ["npm run sim -- --seed", seed, ...flagsOf(kind)].join(" ");
}

/** Keys expire by the wall clocks of stores. With more skew the model could say little about expiry. */
const TTL_SKEW_MAX_MS = 500;
/** An operator of PD that cannot finish is given up after a minute; only then does the next begin. */
const LIVENESS_MAX_US = 150_000_000;
/** One seed in so many loses stores for good without being asked to. */
const LOSES_EVERY = 10;
/** One seed of sums in so many has the full length. It is prime, so that those seeds vary in all other ways. */
const LONG_SUMS_EVERY = 101n;

/** Returns the options of a run. */
export function runOptions(seed: bigint, kind: RunKind = {}): SimOptions {
  if (kind.waits === true) return waitsOptions(seed);
  if (kind.retries === true) return retriesOptions(seed);
  const options = workloadOptions(seed, kind);
  return kind.reshape === true ? withReshaping(options) : options;
}

function workloadOptions(seed: bigint, kind: RunKind): SimOptions {
  if (kind.link === true) {
    const options = workloadOptions(seed, { ...kind, link: false });
    assert(options.drawn !== undefined, `the plain cluster serves no link: take a seed from ${DRAWN_FROM} on`);
    return { ...options, usesLink: true };
  }
  if (kind.late === true) return { ...workloadOptions(seed, { ...kind, late: false }), deliversLate: true };
  if (kind.once === true) {
    const plain = { ...optionsOf(seed), namesWrites: true, deliversLate: true };
    const modes = (["V1TTL", "V1", "V2"] as const).filter((_, at) => BigInt(at) === seed % 3n);
    return drawCluster(plain, kind.lose === true, streamsOf(seed).cluster, modes);
  }
  if (kind.locks === true) {
    const own = { isTxn: true, hasLocks: true, deliversLate: true, hasGc: seed % 2n === 1n };
    return withFeed(drawCluster({ ...optionsOf(seed), ...own }, kind.lose === true, streamsOf(seed).cluster));
  }
  if (kind.serializable === true || kind.sums === true) {
    const hasGc = kind.gc === true || seed % 2n === 1n;
    const own = {
      isTxn: true,
      deliversLate: true,
      hasGc,
      ...(kind.sums ? { hasSums: true } : { isSerializable: true }),
    };
    const options = drawCluster({ ...optionsOf(seed), ...own }, kind.lose === true, streamsOf(seed).cluster, [
      seed % 3n === 1n ? "V2" : "V1",
    ]);
    return kind.sums && !kind.reshape && seed % LONG_SUMS_EVERY !== 0n ? shortRun(options) : options;
  }
  if (kind.queues === true) {
    const own = { isTxn: true, hasQueues: true, deliversLate: true, hasGc: seed % 4n >= 2n };
    const plain = { ...optionsOf(seed), ...own };
    const mode = seed % 3n === 1n ? "V2" : "V1";
    return withFeed(drawCluster(plain, kind.lose === true, streamsOf(seed).cluster, [mode]));
  }
  if (kind.single === true || kind["raw-watch"] === true) {
    const isOdd = seed % 2n === 1n;
    const draw = (mode: ApiVersionName, more: Partial<SimOptions>): SimOptions => {
      const plain = { ...optionsOf(seed), isTxn: true, deliversLate: true, ...more };
      return drawCluster(plain, kind.lose === true, streamsOf(seed).cluster, [mode]);
    };
    if (kind.single === true) return draw(isOdd ? "V2" : "V1", { isSingle: true });
    return withFeed(draw("V2", { hasGc: isOdd, watched: "raw" }));
  }
  if (kind.watch === true) {
    const expiry = kind.expiry === true || seed % 2n === 1n;
    return {
      ...workloadOptions(seed, { ...kind, expiry, feed: true, watch: false }),
      watched: "txn",
    };
  }
  if (kind.feed === true) {
    // Such a run has transactions, and GC if its seed is odd.
    const gc = kind.gc === true || seed % 2n === 1n;
    return withFeed(workloadOptions(seed, { ...kind, txn: true, gc, feed: false }));
  }
  const { expiry = false, gc = false, lose = false, txn = false } = kind;
  const hasGc = gc || expiry;
  const plain = { ...optionsOf(seed), isTxn: txn || hasGc, hasGc, hasExpiry: expiry };
  if (kind.resize === true) return drawCluster({ ...plain, resizes: true }, false, streamsOf(seed).cluster);
  if (seed < DRAWN_FROM) return lose ? withDisaster(plain) : plain;
  return drawCluster(plain, lose, streamsOf(seed).cluster);
}

/** Each choice is drawn from the seed and its own name, so that a new choice changes no other. */
function pick(choice: Choice, seed: bigint): Settings {
  const hash = new TraceHash();
  hash.text(`${seed} ${Object.keys(choice.at(-1) as Settings)}`);
  return choice[hash.integer() % choice.length] as Settings;
}

function drawCluster(
  plain: SimOptions,
  mustLose: boolean,
  prng: Prng,
  modes: readonly ApiVersionName[] = plain.isTxn ? ["V1", "V2"] : ["V1", "V1TTL", "V2"],
): SimOptions {
  const mode = prng.pick(modes);
  const chosen: Settings = Object.assign({}, ...CHOICES.map((choice) => pick(choice, plain.seed)));
  const replicas = prng.pick([1, 3, 3, 3, 5]);
  const shaped: SimOptions = {
    ...plain,
    livenessMaxUs: LIVENESS_MAX_US,
    replicas,
    stores: replicas + prng.pick([0, 0, 1, replicas === 5 ? 0 : 2]),
    isTxn: plain.isTxn || mode === "V2",
    hibernates: chosen["raftstore.hibernate-regions"] === true,
    skewMaxMs: mode === "V1" ? plain.skewMaxMs : TTL_SKEW_MAX_MS,
    faults: {
      ...plain.faults,
      merge: prng.ratio(1, 3) ? MERGE_WEIGHT / 2 : 0,
      ...Object.fromEntries(PROCEDURES.map((name) => [name, prng.pick([0, 0, 2, 4])])),
    },
  };
  const loses = prng.ratio(1, LOSES_EVERY) || mustLose;
  // A disaster needs stores that survive it, so none may have left before.
  const faults = { ...shaped.faults, removeStore: 0 };
  const options = plain.resizes
    ? forResizing(shaped)
    : loses
      ? withDisaster({ ...shaped, faults, stores: plain.stores })
      : shaped;
  const settings: Settings = {
    ...chosen,
    // At a low rate, the regions of a queue do not arrive within the time that a simulated stream has.
    ...(plain.hasQueues && { "server.snap-io-max-bytes-per-sec": 100 * MIB }),
    "storage.api-version": mode === "V2" ? 2 : 1,
    "storage.enable-ttl": mode !== "V1",
    "raftstore.hibernate-regions": options.hibernates,
    ...(plain.resizes && { "replication.avoid-two-voters": true }),
    "replication.max-replicas": Math.min(options.replicas, options.stores),
  };
  return {
    ...options,
    replicas: Math.min(options.replicas, options.stores),
    drawn: { mode, settings, pds: prng.pick([1, 1, 1, 2, 3]), batchCommands: prng.ratio(4, 5) },
  };
}

/** Returns the cluster of a run in a few words. */
export function describeCluster(options: SimOptions): string {
  const { disaster, drawn, hibernates, replicas, stores } = options;
  if (drawn === undefined) return "plain";
  if (options.waits !== undefined) return `${drawn.mode}, ${describePlan(options.waits)}`;
  return [
    drawn.mode,
    `${replicas} of ${stores} stores`,
    ...(drawn.settings["server.enable-request-batch"] && drawn.batchCommands ? ["fast paths"] : []),
    ...(hibernates ? ["hibernation"] : []),
    ...(drawn.pds > 1 ? [`${drawn.pds} PDs`] : []),
    ...(disaster === undefined ? [] : [`${disaster} disaster`]),
  ].join(", ");
}
