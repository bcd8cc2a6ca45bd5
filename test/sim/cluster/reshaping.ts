/**
 * Runs with `--reshape`, in which production's stores and PD split Regions by load and for space, and rejoin them.
 *
 * A run writes kilobytes and makes some dozen calls a second, whereas PD's rules begin at hundreds of MiB and at a busy
 * event loop. So PD is told multiples of the sizes, and a few calls keep a loop busy.
 */
import { assert, GIB, KIB } from "../../../src/base/index.js";
import type { ScheduleMetrics } from "../../../src/pd/schedule/index.js";
import { DRAWN_FROM, type SimOptions, stream } from "../options.js";
import type { RunUntil } from "../workload/workload.js";
import type { SimCluster } from "./cluster.js";
import { CheckFailed } from "./view.js";

export interface Reshaping {
  /** For PD, a byte of a Region counts as so many. */
  readonly sizeScale: number;
  /** The requests a second that keep the event loop of a store busy all the time. */
  readonly loopRequests: number;
}

/** The names of PD's operators, and how many of them one move has. */
const OPERATORS = { "split-for-load": 1, "split-for-space": 1, "split-for-room": 1, "rejoin-region": 2 } as const;
export type ReshapeCounts = Record<keyof typeof OPERATORS, number>;

const STREAM = 42n;
/** The default of coprocessor.open-region-max-size. */
const OPEN_MAX_BYTES = 2 * GIB;
/** With this size, Regions stay whole until their load splits them. Such seeds have no lulls, so the load lasts. */
const ROOMY_BYTES = 256 * KIB;
const SMALL_DISK_WEIGHT = 2;
/** Several times the longest rest after a split, so that a split and a merge that undo each other would show. */
const QUIET_US = 30_000_000;

/** Returns the options of a run with a drawn cluster, which then reshapes its Regions. */
export function withReshaping(options: SimOptions): SimOptions {
  const { disaster, drawn, faults, replicas, resizes, seed, stores } = options;
  assert(drawn !== undefined, `the plain cluster does not reshape: take a seed from ${DRAWN_FROM} on`);
  const prng = stream(seed, STREAM);
  // The first number hardly depends on a small seed.
  prng.nextU32();
  const openMaxBytes = prng.pick([8 * KIB, 32 * KIB, ROOMY_BYTES]);
  const hibernates = options.hibernates && openMaxBytes !== ROOMY_BYTES;
  const settings = {
    ...drawn.settings,
    "coprocessor.open-region-max-size": openMaxBytes,
    "raftstore.hibernate-regions": hibernates,
    "raftstore.region-split-check-diff": KIB,
    "schedule.split-merge-interval": prng.pick([3_000, 8_000]),
    "split.qps-threshold": 1,
    // The workloads have few keys, of which one is hot, and their calls span them on purpose.
    "split.split-balance-score": 1,
    "split.split-contained-score": prng.pick([0.5, 1]),
  };
  return {
    ...options,
    hibernates,
    drawn: { ...drawn, settings },
    reshaping: { sizeScale: OPEN_MAX_BYTES / openMaxBytes, loopRequests: prng.pick([20, 30]) },
    // A store offers a split only after two measurements of 5 s as the leader.
    faultMeanUs: options.faultMeanUs * prng.pick([1, 2, 4]),
    // Space matters only if some store lacks a Region.
    stores: disaster !== undefined || resizes ? stores : Math.max(stores, replicas + 1),
    // Frequent splits by the nemesis would leave no Region large or busy.
    faults: { ...faults, split: 1, smallDisk: SMALL_DISK_WEIGHT },
  };
}

/** Returns how many moves have succeeded, in all terms of PD together. */
export function countReshapes(terms: readonly ScheduleMetrics[]): ReshapeCounts {
  const countOf = (desc: string): number =>
    terms.reduce((sum, { finishedOperators }) => sum + (finishedOperators.get(`${desc}/success`) ?? 0), 0);
  const counts = Object.entries(OPERATORS).map(([desc, each]) => [desc, countOf(desc) / each]);
  return Object.fromEntries(counts) as ReshapeCounts;
}

/** After the heal, waits until PD has had no operator, and no Region has changed, for QUIET_US. */
export async function checkReshapesEnd(cluster: SimCluster, runUntil: RunUntil): Promise<void> {
  const { loop, options } = cluster.deps;
  let last = { shape: "", atUs: 0 };
  const isQuiet = (): boolean => {
    const shape = cluster.pd.regions.map(({ meta }) => `${meta.id}@${meta.version}/${meta.confVer}`).join(" ");
    if (shape !== last.shape || cluster.pd.operatorCount > 0) last = { shape, atUs: loop.nowUs };
    return loop.nowUs - last.atUs >= QUIET_US;
  };
  if (await runUntil(options.livenessMaxUs + QUIET_US, isQuiet)) return;
  throw new CheckFailed("reshapes end", `the regions still change: ${last.shape}`);
}
