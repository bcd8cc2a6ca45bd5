/** Runs transactions that add to counters, and compares what they have seen with the versions on the stores' disks. */
import { fromHex, type Prng, utf8Decode } from "../../../src/base/index.js";
import type { KeyMode } from "../../../src/client/key_mode.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { CommitLog } from "../feed/model.js";
import type { SimHost } from "../machine/host.js";
import { readAhead } from "../txn/ahead.js";
import { keyModeFor } from "../txn/ports.js";
import { StepWorkload } from "../workload/steps.js";
import type { WorkloadCounts } from "../workload/workload.js";
import type { Call, Version } from "./history.js";
import { hotKey, SUMS } from "./keys.js";
import { checkSums } from "./laws.js";
import { Ledger } from "./ledger.js";
import { type SumsShared, SumsWorker } from "./worker.js";

export class SumsWorkload extends StepWorkload {
  protected readonly workers: readonly SumsWorker[];
  private readonly shared: SumsShared = { calls: [], seen: new Map(), events: 0 };
  private readonly mode: KeyMode;

  constructor(
    cluster: SimCluster,
    hosts: readonly SimHost[],
    prng: Prng,
    private readonly log: CommitLog,
  ) {
    super(cluster, hosts, prng);
    this.mode = keyModeFor(cluster.deps.options, "txn");
    this.workers = hosts.map((host, i) => new SumsWorker(cluster, i, host, prng, this.shared));
  }

  override start(): void {
    super.start();
    const [host] = this.hosts as [SimHost];
    host.afterUs(0, () => void readAhead(this.cluster, host, SUMS, () => this.isStopping));
  }

  protected override checkSoFar(): void {
    new Ledger(this.shared.calls, this.versions());
  }

  check(): void {
    checkSums(this.shared.calls, this.versions());
  }

  counts(): WorkloadCounts {
    const count = (is: (call: Call) => boolean): number => this.shared.calls.filter(is).length;
    const isAnswered = ({ outcome, refusal }: Call): boolean => outcome === "committed" || refusal !== undefined;
    return {
      acknowledged: count(isAnswered),
      acknowledgedHottest: count((call) => isAnswered(call) && call.writes.has(hotKey(this.cluster.deps.options.seed))),
      open: count(({ outcome }) => outcome === "unknown"),
      staleReads: 0,
      feed: {
        outOfBounds: count(({ refusal }) => refusal?.sum !== undefined),
        notANumber: count(({ refusal }) => refusal !== undefined && refusal.sum === undefined),
      },
    };
  }

  private versions(): Version[] {
    return this.log.txnChanges().map(({ commitTs, expiresTs = 0n, key, startTs, value }) => ({
      key: utf8Decode(this.mode.fromWire(fromHex(key))),
      value: value === undefined ? undefined : utf8Decode(fromHex(value)),
      startTs,
      commitTs,
      expiresTs,
    }));
  }
}
