/**
 * Runs GC during transactions: production's GC leader and lock resolution at random intervals, and
 * production's worker in every store. The clients' open snapshots are barriers, like those that SQL
 * nodes report. The workload's own checks then prove that GC deletes nothing that is still visible.
 */
import { err, NULL_LOGGER, ok, type Prng, type Result } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { GcLeader } from "../../../src/node/gc_leader.js";
import type { PdGc } from "../../../src/pd/index.js";
import { txnAdminOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { exponential, type SimOptions, scaled } from "../options.js";
import { PdLine } from "../pd/line.js";
import type { SimTxn, TxnAccess, TxnChoice } from "./access.js";
import { clientPorts } from "./ports.js";

/** Longer than a timestamp may take from PD to the client, which then reports it as a barrier. */
const LIFE_TIME_MS = 3_000;
const INTERVAL_MEAN_US = 2_000_000;
const TIMEOUT_MS = 10_000;

/** The open snapshots. GC must not delete anything that they see. */
export class OpenSnapshots {
  private readonly open = new Map<object, bigint>();

  /**
   * `newestTs` returns a timestamp below all future ones. It is for a PD whose timestamps can leap by
   * more than LIFE_TIME_MS while a start_ts is on its way to the client.
   */
  constructor(private readonly newestTs?: () => bigint) {}

  /** Holds GC back while `work` runs, for all timestamps that it takes. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    if (this.newestTs !== undefined) this.open.set(work, this.newestTs());
    try {
      return await work();
    } finally {
      this.open.delete(work);
    }
  }

  /** Holds GC back at `ts`, in place of what this holder has set before. */
  hold(holder: object, ts: bigint): void {
    this.open.set(holder, ts);
  }

  get all(): readonly bigint[] {
    return [...this.open.values()];
  }

  /** Returns `access` so that its transactions are reported as open from begin to end. */
  of(access: TxnAccess): TxnAccess {
    const { beginFrail, moveLeader, staleRead } = access;
    return {
      isUndetermined: (error) => access.isUndetermined(error),
      begin: (choice: TxnChoice) => this.during(async () => this.reported(await access.begin(choice))),
      ...(beginFrail === undefined
        ? {}
        : {
            beginFrail: (...how) => this.during(async () => this.reported(await beginFrail(...how))),
          }),
      ...(moveLeader === undefined ? {} : { moveLeader }),
      // Stale reads do not hold GC back: it passes some of them, and those must be refused.
      ...(staleRead === undefined ? {} : { staleRead }),
    };
  }

  private reported(txn: SimTxn): SimTxn {
    const end = async (work: () => Promise<void>): Promise<void> => {
      try {
        await work();
      } finally {
        this.open.delete(reported);
      }
    };
    const reported: SimTxn = {
      startTs: txn.startTs,
      get: (key) => txn.get(key),
      lock: (keys) => txn.lock(keys),
      put: (key, value) => txn.put(key, value),
      commit: () => end(() => txn.commit()),
      rollback: () => end(() => txn.rollback()),
    };
    // One below start_ts: the record of its rollback is at start_ts and must still refuse late
    // requests.
    this.open.set(reported, txn.startTs - 1n);
    return reported;
  }
}

export class SimGc {
  /** Number of rounds that moved the safe point. */
  published = 0;
  private isStopping = false;
  private readonly leader: GcLeader;
  /** A client's machine, because those never crash, which would stop GC for good. */
  private readonly host: SimHost;

  constructor(
    private readonly cluster: SimCluster,
    private readonly prng: Prng,
    options: SimOptions,
    snapshots: OpenSnapshots,
  ) {
    const [host] = cluster.clientHosts as [SimHost];
    this.host = host;
    const ports = clientPorts(cluster, host, prng, "txn");
    const config = {
      timeoutMs: TIMEOUT_MS,
      retryBudgetMs: TIMEOUT_MS,
      requestTimeoutMs: options.requestTimeoutUs / 1000,
    };
    this.leader = new GcLeader(
      { runIntervalMs: 0, lifeTimeMs: scaled(options, LIFE_TIME_MS), maxWaitMs: 0 },
      {
        pd: this.pdGc(ports, snapshots),
        resolveLocks: (safePoint) => txnAdminOver(ports, config).resolve(safePoint),
        logger: NULL_LOGGER,
      },
    );
  }

  start(): void {
    if (this.isStopping) return;
    this.host.afterUs(exponential(this.prng, scaled(this.cluster.deps.options, INTERVAL_MEAN_US)), () => {
      if (this.isStopping) return;
      void this.leader.round().then(({ kind }) => {
        if (kind === "published") this.published++;
        this.start();
      });
    });
  }

  stop(): void {
    this.isStopping = true;
  }

  private pdGc(ports: ClientPorts, snapshots: OpenSnapshots): PdGc {
    const { cluster } = this;
    const { network, pd, pds } = cluster;
    const led = { isLedOutside: false, isBootstrapped: true, oldestRead: async () => undefined };
    if (cluster.deps.options.drawn === undefined) {
      return {
        ...led,
        now: async () => (pd.isUp ? valueIn(await pd.timestamps(1)) : undefined),
        state: async () => ({ gcSafePoint: pd.gcSafePoint, barriers: snapshots.all }),
        publish: async (target) => {
          if (!pd.isUp) return err("PD is down");
          // Transactions that have begun meanwhile are younger than LIFE_TIME_MS.
          pd.gcSafePoint = target > pd.gcSafePoint ? target : pd.gcSafePoint;
          return ok(pd.gcSafePoint);
        },
      };
    }
    const line = new PdLine(network, pds, this.host);
    return {
      ...led,
      now: async () => valueIn(await ports.pd.getTimestamps(1)),
      state: async () => {
        const reply = await line.call("gcSafePoint", "", (leader) => leader.getGcSafePoint());
        return { gcSafePoint: valueIn(reply) ?? 0n, barriers: snapshots.all };
      },
      publish: async (target) => {
        const reply = await line.call("publish", `${target}`, async ({ term }) => ok(await term?.gc.publish(target)));
        return valueIn(reply) ?? err("PD does not answer");
      },
    };
  }
}

function valueIn<T>(reply: Result<T, unknown>): T | undefined {
  return reply.ok ? reply.value : undefined;
}
