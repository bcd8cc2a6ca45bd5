/**
 * The rows of the table of goals, and how they are measured. A row names loads, the figures that it takes
 * from them, and the goals for those figures. Every load runs on each side in turn, round after round, so
 * that a disturbance of the machine affects all sides alike.
 */
import { UsageError } from "../harness.js";
import type { Binding, GoalOptions } from "./options.js";

/** What Rutile is compared with: etcd, a store that does nothing, and TiDB's embedded store. */
export type Peer = "etcd" | "floor" | "embedded";

/** A server under load. */
export type Side =
  { readonly name: Binding; readonly build: string } | { readonly name: Peer; readonly build?: undefined };

/** The result of one round. Processor times are for one operation. */
export interface Sample {
  readonly perSecond: number;
  readonly serverUs: number;
  /** The part of `serverUs` that the event loop takes, which further cores cannot take over. */
  readonly loopUs?: number;
  /** Of the load generator, or of TiDB. */
  readonly clientUs: number;
  readonly p50Us?: number;
  readonly p99Us?: number;
  readonly failedShare?: number;
  /** What a load measures that is none of the above; see `figureIn`. */
  readonly figure?: number;
}

export interface Load {
  readonly name: string;
  readonly peers: readonly Peer[];
  /** Whether it runs once for each number of connections. */
  readonly hasConnections?: boolean;
  /** Whether it changes the data so that it can run only once. */
  readonly isOnce?: boolean;
  measure(side: Side, connections: number, isWarmUp?: boolean): Promise<Sample>;
}

export interface Metric {
  readonly unit: string;
  readonly better: "lower" | "higher";
  of(sample: Sample): number;
}

export const RATE: Metric = { unit: "ops/s", better: "higher", of: (it) => it.perSecond };
export const SERVER_TIME: Metric = { unit: "us", better: "lower", of: (it) => it.serverUs };
export const BOTH_TIMES: Metric = { ...SERVER_TIME, of: (it) => it.serverUs + it.clientUs };
export const CLIENT_TIME: Metric = { ...SERVER_TIME, of: (it) => it.clientUs };
export const LATENCY: Metric = { ...SERVER_TIME, of: (it) => it.p50Us ?? Number.NaN };
export const LATENCY_P99: Metric = { ...SERVER_TIME, of: (it) => it.p99Us ?? Number.NaN };

export function figureIn(unit: string): Metric {
  return { unit, better: "lower", of: (it) => it.figure ?? Number.NaN };
}

/** A bound for a figure of Rutile: an upper one for times, a lower one for rates. */
export interface Goal {
  readonly factor: number;
  /** A peer under the same load; librocksdb, as a bound for the bundled engine; or another load. */
  readonly of: Peer | "librocksdb" | Load;
}

/** A line of the table. */
export interface Line {
  readonly title: string;
  readonly load: Load;
  readonly metric: Metric;
  readonly goals?: readonly Goal[];
  /** Whether the figure has no meaning for the load's peers. */
  readonly hidesPeers?: boolean;
  /** Returns a further figure that stands beside it. */
  readonly beside?: () => string;
}

/** By the names that `--rows` takes. */
export type Rows = Readonly<Record<string, readonly Line[]>>;

/** The rounds of one load on one side. */
export interface Measured {
  readonly load: Load;
  readonly side: Side;
  readonly connections: number;
  readonly samples: Sample[];
}

/** Returns the lines that the options ask for, in the order of the table. */
export function chosenLines(rows: Rows, { rows: names }: GoalOptions): Line[] {
  const unknown = names?.find((name) => name !== "all" && !Object.hasOwn(rows, name));
  if (unknown !== undefined) {
    throw new UsageError(`--rows: "${unknown}" is none of all, ${Object.keys(rows).join(", ")}`);
  }
  return Object.entries(rows).flatMap(([name, lines]) => {
    const isChosen =
      names === undefined
        ? lines.some(({ goals }) => goals !== undefined)
        : names.includes(name) || names.includes("all");
    return isChosen ? lines : [];
  });
}

export function labelOf({ build, name }: Side, { builds }: GoalOptions): string {
  return build === undefined || builds.length === 1 ? name : `${name} of ${build}`;
}

/** Returns a figure with about three digits. */
export function shown(value: number): string {
  return value >= 100 ? Math.round(value).toLocaleString("en-US") : value.toPrecision(3);
}

function textOf(sample: Sample): string {
  const { clientUs, failedShare = 0, loopUs, p50Us, p99Us, perSecond, serverUs } = sample;
  return [
    `${shown(perSecond)}/s`,
    `server ${shown(serverUs)} us`,
    ...(loopUs === undefined ? [] : [`its loop ${shown(loopUs)} us`]),
    `client ${shown(clientUs)} us`,
    ...(p50Us === undefined ? [] : [`p50 ${shown(p50Us)} us`]),
    ...(p99Us === undefined ? [] : [`p99 ${shown(p99Us)} us`]),
    ...(failedShare === 0 ? [] : [`${shown(100 * failedShare)} % failed`]),
  ].join(", ");
}

/** Runs the loads of the lines, and prints each round. `present` are the peers that can run here. */
export async function measureLines(
  lines: readonly Line[],
  options: GoalOptions,
  present: readonly Peer[],
): Promise<Measured[]> {
  const { bindings, builds, hasPeers, hasWarmUp } = options;
  const ours = bindings.flatMap((name) => builds.map((build): Side => ({ name, build })));
  const all: Measured[] = [];
  for (const load of new Set(lines.map((line) => line.load))) {
    const peers = load.peers.filter((peer) => hasPeers && present.includes(peer));
    const sides = [...ours, ...peers.map((name): Side => ({ name }))];
    const counts = load.hasConnections ? options.connections : options.connections.slice(0, 1);
    const [first, last] = load.isOnce ? [1, 1] : [hasWarmUp ? 0 : 1, options.rounds];
    for (const connections of counts) {
      const measured = sides.map((side): Measured => ({ load, side, connections, samples: [] }));
      // Round 0 does not count: in it V8 compiles the server's code, and its caches fill.
      for (let round = first; round <= last; round++) {
        for (const { samples, side } of measured) {
          if (round === 0 && side.name === "etcd") continue;
          const sample = await load.measure(side, connections, round === 0);
          if (round > 0) samples.push(sample);
          const label = `${labelOf(side, options)}${round === 0 ? ", warm-up" : ""}`;
          const over = load.hasConnections ? `, ${connections} connections` : "";
          console.log(`${load.name}${over}, ${label}: ${textOf(sample)}`);
        }
      }
      all.push(...measured);
    }
  }
  return all;
}
