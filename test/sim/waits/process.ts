/** A client on a simulated machine, made of the parts that open() gives it, with production's defaults. */
import type { Prng } from "../../../src/base/index.js";
import { TEXT } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import { Locks } from "../../../src/client/locks/locks.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { Queue } from "../../../src/client/queue/queue.js";
import { Queues } from "../../../src/client/queue/queues.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { SingleCalls } from "../calls/single_worker.js";
import type { SimCluster } from "../cluster/cluster.js";
import { withOpenFeed } from "../feed/watchers.js";
import type { SimHost } from "../machine/host.js";
import { clientPorts } from "../txn/ports.js";
import { directoryRpc } from "./directory.js";
import type { WaitsPlan } from "./draw.js";
import { withBarriers } from "./gc.js";
import { SLACK_MS } from "./history.js";
import { faultyRpc } from "./links.js";

/** The simulated network loses a request without breaking its connection, so only this time-out tells of it. */
const FAULTY_REQUEST_MS = 3_000;
/** Pessimistic locks expire during most cuts. */
const CUT_TTL_MS = 2_000;

export class ClientProcess {
  readonly transactions: Transactions;
  readonly db: SingleCalls;
  readonly locks: Locks;
  readonly queue: Queue<string>;

  constructor(
    cluster: SimCluster,
    readonly host: SimHost,
    prng: Prng,
    { functionMaxMs, hasFaults, hasGc, layout, link }: WaitsPlan,
  ) {
    const plain = clientPorts(cluster, host, prng, "txn");
    const ports = hasGc ? withBarriers(plain, cluster, host) : plain;
    const own = layout === "directory" ? directoryRpc(ports.rpc, cluster, host) : ports.rpc;
    const deps = {
      prng,
      functionMaxMs,
      sleep: (ms: number) => this.sleep(ms),
      onLate: () => void cluster.lateRequests++,
    };
    const rpc = withOpenFeed(link ? faultyRpc(link, own, deps) : own, cluster, host);
    const mode = { ...ports.mode, findsArrays: true } as const;
    const options = {
      ...TXN_CLIENT_DEFAULTS,
      pdEndpoints: [],
      ...(hasFaults && { requestTimeoutMs: FAULTY_REQUEST_MS }),
      ...(link === "cut" && { managedTtlMs: CUT_TTL_MS }),
    };
    const presence = { mark: () => `1@${host.name}` };
    this.transactions = new Transactions(assembleParts({ ...ports, mode, rpc }, options), options);
    this.db = new SingleCalls(this.transactions);
    this.locks = new Locks(this.transactions, presence);
    this.queue = new Queue(new Queues(this.transactions, presence), "jobs", TEXT);
  }

  /** Blocks the event loop, after the background work of earlier calls has ended. */
  async block(ms: number): Promise<void> {
    await this.sleep(SLACK_MS);
    this.host.pause(1000 * ms);
    await this.sleep(ms);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.host.afterUs(Math.round(1000 * ms), resolve));
  }
}
