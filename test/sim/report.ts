/**
 * The figures of a run; the bounds below which a run proves too little; the error of a failed run.
 */
import type { ReshapeCounts } from "./cluster/reshaping.js";
import type { FaultCounts } from "./nemesis/nemesis.js";
import { ACTS } from "./options.js";

export interface SimReport {
  readonly seed: bigint;
  /** Its key mode, replicas and so on, for people. */
  readonly cluster: string;
  readonly traceHash: string;
  readonly simulatedSeconds: number;
  readonly realSeconds: number;
  readonly events: number;
  readonly clients: number;
  readonly acknowledged: number;
  readonly acknowledgedHottest: number;
  readonly open: number;
  readonly staleReads: number;
  /** See WorkloadCounts. */
  readonly feed?: Readonly<Record<string, number>>;
  /** Of --waits: how often the cases have occurred that its rules are about. */
  readonly waits?: Readonly<Record<string, number>>;
  /** Raw gets, puts and deletes that stores have served on a fast path of BatchCommands. */
  readonly fastRequests: number;
  /** Requests that a store has answered after their repeats. */
  readonly lateRequests: number;
  /** The answered ones, by path. */
  readonly directCalls: Readonly<Record<string, number>>;
  readonly splits: number;
  /** Regions that the nemesis had merged and that are gone. */
  readonly merges: number;
  /** Of --reshape: the splits and merges that PD has ordered and seen done. */
  readonly reshapes?: ReshapeCounts;
  readonly leaderChanges: number;
  readonly snapshots: number;
  readonly regions: number;
  /** Faults that began while a leader hibernated. */
  readonly faultsAsleep: number;
  readonly faults: FaultCounts;
}

const SECONDS_MIN = 60;
const CLIENTS_MIN = 4;
const ACKNOWLEDGED_MIN = 500;
const HOTTEST_MIN = 200;

/** Returns why a run proves too little; empty if it proves enough. */
export function poorness(report: SimReport): string[] {
  const { faults } = report;
  const partitions = faults.partitionOneWay + faults.partitionHalf + faults.partitionRing + faults.isolateLeader;
  const wanted: [string, number, number][] = [
    ["simulated seconds", report.simulatedSeconds, SECONDS_MIN],
    ["clients", report.clients, CLIENTS_MIN],
    ["acknowledged operations", report.acknowledged, ACKNOWLEDGED_MIN],
    ["acknowledged operations on the hottest key", report.acknowledgedHottest, HOTTEST_MIN],
    ["crashes", faults.crash, 1],
    ["partitions", partitions, 1],
    ["splits", report.splits, 1],
    ["leader changes", report.leaderChanges, 1],
  ];
  return wanted.flatMap(([what, is, min]) => (is < min ? [`${is} ${what}, at least ${min}`] : []));
}

/** Returns a readable line. */
export function describeReport(report: SimReport): string {
  const faults = ACTS.filter((kind) => report.faults[kind] > 0).map((kind) => `${kind}=${report.faults[kind]}`);
  const { simulatedSeconds, realSeconds } = report;
  return [
    `seed ${report.seed} hash ${report.traceHash}`,
    report.cluster,
    `${simulatedSeconds.toFixed(1)} s simulated in ${realSeconds.toFixed(2)} s`,
    `(${(simulatedSeconds / realSeconds).toFixed(0)} s/s, ${report.events} events)`,
    `acknowledged ${report.acknowledged} (${report.acknowledgedHottest} on one key)`,
    `open ${report.open} stale reads ${report.staleReads} on fast paths ${report.fastRequests}`,
    `regions ${report.regions} splits ${report.splits} merges ${report.merges}`,
    ...(report.reshapes === undefined ? [] : [`reshapes ${JSON.stringify(report.reshapes)}`]),
    `leader changes ${report.leaderChanges} snapshots ${report.snapshots}`,
    ...(report.lateRequests === 0 ? [] : [`late requests ${report.lateRequests}`]),
    ...Object.entries(report.directCalls).map(([path, count]) => `${path} ${count}`),
    `faults asleep ${report.faultsAsleep}`,
    ...(report.feed === undefined ? [] : [`feed ${JSON.stringify(report.feed)}`]),
    ...(report.waits === undefined ? [] : [`waits ${JSON.stringify(report.waits)}`]),
    faults.join(" "),
  ].join(" · ");
}

/** A run in which a property did not hold, or which did not come to rest. */
export class SimFailure extends Error {
  override readonly name = "SimFailure";
  readonly seed: bigint;
  readonly lines: readonly string[];
  /** Name of the checker that failed; empty if production code threw. */
  readonly checker: string;

  constructor(seed: bigint, details: { readonly checker: string; readonly lines: readonly string[] }, cause: unknown) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
    this.seed = seed;
    this.lines = details.lines;
    this.checker = details.checker;
  }
}
