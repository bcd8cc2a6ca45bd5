/** Two crowds and a lone writer, on keys of their own beside another workload of transactions. */
import { fromHex, type Prng, utf8Decode } from "../../../src/base/index.js";
import { clientOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { CommitLog } from "../feed/model.js";
import { exponential, lullUs, scaled } from "../options.js";
import { clientConfig } from "../txn/client.js";
import type { OpenSnapshots } from "../txn/gc.js";
import { clientPorts, keyModeFor } from "../txn/ports.js";
import type { RunUntil, Workload, WorkloadCounts } from "../workload/workload.js";
import { Crowd, type CrowdShared } from "./crowd.js";
import { RIDE_KEYS } from "./history.js";
import { checkRides } from "./laws.js";

const ROLES = ["rush", "rush", "disturb"] as const;
const THINK_US = { rush: 200_000, disturb: 200_000 };

export class CrowdWorkload implements Workload {
  readonly clients = 0;
  private readonly shared: CrowdShared = { rides: [], cases: {}, acknowledgedTs: 0n };
  private readonly crowds: readonly Crowd[];
  private running = 0;
  private isStopping = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly log: CommitLog,
    private readonly snapshots: OpenSnapshots,
    private readonly prng: Prng,
  ) {
    this.crowds = ROLES.map(() => {
      const host = prng.pick(cluster.clientHosts);
      const client = clientOver(clientPorts(cluster, host, prng, "txn"), clientConfig(cluster.deps.options));
      return new Crowd(client, host, prng, this.shared);
    });
  }

  get isIdle(): boolean {
    return this.running === 0;
  }

  start(): void {
    for (const [i, role] of ROLES.entries()) this.goOn(this.crowds[i] as Crowd, role);
  }

  stop(): void {
    this.isStopping = true;
  }

  async readEverything(runUntil: RunUntil): Promise<void> {
    const [crowd] = this.crowds as [Crowd];
    let isRead = false;
    const isLive = await runUntil(this.cluster.deps.options.livenessMaxUs, () => {
      if (this.isIdle && !isRead) this.run(async () => (isRead = await crowd.resolveLocks()));
      return isRead;
    });
    if (!isLive) throw new CheckFailed("liveness", "the keys of the crowds cannot be locked");
  }

  check(): void {
    const mode = keyModeFor(this.cluster.deps.options, "txn");
    const versions = this.log.txnChanges().flatMap((change) => {
      const key = Buffer.from(mode.fromWire(fromHex(change.key))).toString();
      return RIDE_KEYS.includes(key)
        ? { ...change, key, value: change.value && utf8Decode(fromHex(change.value)) }
        : [];
    });
    checkRides(this.shared.rides, versions);
  }

  counts(): WorkloadCounts {
    return { acknowledged: 0, acknowledgedHottest: 0, open: 0, staleReads: 0, members: this.shared.cases };
  }

  private goOn(crowd: Crowd, role: (typeof ROLES)[number]): void {
    const { host } = crowd;
    const { options } = this.cluster.deps;
    const us = lullUs(options, "client", host.localUs) + exponential(this.prng, scaled(options, THINK_US[role]));
    host.afterUs(us, () => {
      if (!this.isStopping) this.run(() => crowd[role]().then(() => this.goOn(crowd, role)));
    });
  }

  private run(task: () => Promise<unknown>): void {
    this.running++;
    this.snapshots.during(task).then(
      () => this.running--,
      (error: unknown) => this.cluster.deps.loop.fail(error),
    );
  }
}
