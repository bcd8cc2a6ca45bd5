/** Plans faults with the weights of the seed, counts them, and heals everything at the end. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimEvent, SimLoop } from "../machine/loop.js";
import { ACTS, type Act, exponential, type FaultKind, lullUs, type SimOptions } from "../options.js";
import type { SimTrace } from "../trace.js";
import { FAULTS } from "./faults.js";
import { Operator } from "./operator.js";

/** How often each kind of fault has begun. */
export type FaultCounts = Record<Act, number>;

const LENGTHS_US = [20_000, 200_000, 1_000_000, 2_500_000] as const;
/** Kinds that every run must have, so that it proves something. */
const SCHEDULED: readonly FaultKind[] = ["split", "crash", "transferLeader", "partitionHalf"];

interface Active {
  readonly end: () => void;
  readonly event: SimEvent;
}

function isFault(kind: Act): kind is keyof typeof FAULTS {
  return kind in FAULTS;
}

export class Nemesis {
  readonly counts: FaultCounts;
  private readonly active = new Set<Active>();
  private next: SimEvent | undefined;
  /** Called after a fault has begun. */
  onFault = (): void => {};
  private readonly kinds: readonly Act[];
  private readonly operator: Operator;

  constructor(
    private readonly target: SimCluster,
    private readonly loop: SimLoop,
    private readonly prng: Prng,
    private readonly options: SimOptions,
    private readonly trace: SimTrace,
  ) {
    this.counts = Object.fromEntries(ACTS.map((kind) => [kind, 0])) as FaultCounts;
    this.kinds = ACTS.flatMap((kind) => Array<Act>(options.faults[kind] ?? 0).fill(kind));
    this.operator = new Operator(target);
  }

  /** Starts planning faults. */
  start(): void {
    const quarterUs = this.options.safetyUs / 5;
    SCHEDULED.forEach((kind, i) => {
      this.loop.after(quarterUs * (i + 0.5), () => this.tryUntilBegun(kind));
    });
    if (this.options.drawn !== undefined) this.operator.start();
    this.plan();
  }

  /**
   * Begins the SCHEDULED faults once more: weights may make them rare, and other faults undo them.
   */
  insist(): void {
    for (const kind of SCHEDULED) this.begin(kind);
  }

  /** Ends all faults. */
  heal(): void {
    this.next?.cancel();
    for (const active of this.active) {
      active.event.cancel();
      active.end();
    }
    this.active.clear();
    const { target } = this;
    target.network.heal();
    for (const host of target.clockHosts) host.setRatePpm(0);
    for (const { disk } of target.stores) {
      disk.failNextSync = false;
      disk.isFull = false;
      disk.slowness = 1;
    }
    for (const store of target.stores) store.restart();
    target.snapshotCutsPerMille = 0;
    target.startPds();
    this.operator.heal();
    target.pd.want(this.options.replicas);
  }

  private plan(): void {
    const { loop, options, prng } = this;
    const waitUs = lullUs(options, "nemesis", loop.nowUs) + exponential(prng, options.faultMeanUs);
    this.next = loop.after(1 + waitUs, () => {
      this.begin(this.prng.pick(this.kinds));
      this.plan();
    });
  }

  private tryUntilBegun(kind: FaultKind): void {
    if (this.next?.isLive !== true) return;
    if (!this.begin(kind)) this.loop.after(500_000, () => this.tryUntilBegun(kind));
  }

  private begin(kind: Act): boolean {
    const { prng, loop } = this;
    const lengthUs = 1 + exponential(prng, prng.pick(LENGTHS_US));
    const begun = isFault(kind) ? FAULTS[kind](this.target, prng, lengthUs) : this.operator[kind](prng);
    if (begun === undefined) return false;
    this.counts[kind]++;
    this.onFault();
    this.trace.line(loop.nowUs, "nem", begun.text);
    const event = loop.after(begun.lengthUs ?? lengthUs, () => {
      this.active.delete(active);
      active.end();
    });
    const active: Active = { end: begun.end, event };
    this.active.add(active);
    return true;
  }
}
