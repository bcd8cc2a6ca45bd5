/**
 * The writes that are hard on a watch of raw keys: a lease that is taken as soon as it has expired, and
 * a put that follows a long batch on the same key while the store still builds that.
 */
import { type Prng, toHex, utf8 } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { ClientError } from "../../../src/client/errors.js";
import type { RawRequests } from "../../../src/client/raw/requests.js";
import { SLICE_ITEMS } from "../../../src/store/storage/slices.js";
import { rawRequestsOver, SimRawClient } from "../calls/client.js";
import { isFault } from "../calls/worker.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { exponential, lullUs } from "../options.js";
import { clientPorts } from "../txn/ports.js";
import type { Reading } from "./watch_model.js";

const LEASE = "lease";
const RACED = "raced";
const LEASE_MEAN_US = 60_000;
const RACE_MEAN_US = 2_000_000;

export class RawWriters {
  /** How often the lease was taken. */
  leases = 0;
  private readonly host: SimHost;
  private readonly ports: ClientPorts;
  private readonly client: SimRawClient;
  private readonly requests: RawRequests;
  private values = 0;
  private isStopping = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly prng: Prng,
  ) {
    this.host = prng.pick(cluster.clientHosts);
    this.ports = clientPorts(cluster, this.host, prng, "raw");
    const requestTimeoutMs = cluster.deps.options.requestTimeoutUs / 1000;
    const config = { timeoutMs: 2_000, requestTimeoutMs };
    this.client = new SimRawClient(this.ports, config);
    this.requests = rawRequestsOver(this.ports, config);
  }

  start(): void {
    this.repeat(LEASE_MEAN_US, () => this.takeLease());
    this.repeat(RACE_MEAN_US, () => this.race());
  }

  stop(): void {
    this.isStopping = true;
  }

  /** Only swaps that expect no value write the lease, so no watch may see one holder replace another. */
  check({ changes }: Reading): void {
    const lease = toHex(this.ports.mode.toWire(utf8(LEASE)));
    const wrong = changes.find(({ key, previous, value }) => key === lease && value && previous);
    if (wrong === undefined) return;
    const text = `at ${wrong.timestamp} the holder ${wrong.value} replaces ${wrong.previous}, which had expired`;
    throw new CheckFailed("watch agrees with swaps", text);
  }

  private async takeLease(): Promise<void> {
    const holder = `h${this.values++}`;
    const { swapped } = await this.client.compareAndSwap(LEASE, undefined, holder, {
      ttlSeconds: 1,
    });
    if (swapped) this.leases++;
  }

  /** The batch names one key many times, as other clients than production's may. */
  private async race(): Promise<void> {
    const { requests } = this;
    const key = this.ports.mode.toWire(utf8(RACED));
    const pair = () => ({ key, value: utf8(`${this.values++}`) });
    const pairs = Array.from({ length: SLICE_ITEMS + 1 }, pair);
    const forCas = this.prng.ratio(1, 2);
    const { sender } = requests.parts;
    await Promise.all([
      sender.sendTo(key, "RawBatchPut", { pairs, forCas }, requests.op({})),
      sender.sendTo(key, "RawPut", { ...pair(), forCas: !forCas }, requests.op({})),
    ]);
  }

  private repeat(meanUs: number, step: () => Promise<void>): void {
    const { cluster, host, prng } = this;
    const { loop, options } = cluster.deps;
    host.afterUs(lullUs(options, "client", host.localUs) + exponential(prng, meanUs), async () => {
      if (this.isStopping) return;
      await step().catch((error: unknown) => {
        if (!(error instanceof ClientError && isFault(error))) loop.fail(error);
      });
      this.repeat(meanUs, step);
    });
  }
}
