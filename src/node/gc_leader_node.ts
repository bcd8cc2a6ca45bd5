/** Runs PD's own GC leader in a process, with a client of the cluster that this PD serves. */

import type { PdConfig } from "../base/config/index.js";
import { type ErrorCode, errorMessage, rethrowAssertion, TikvError } from "../base/index.js";
import { connectTxnAdmin, type GcLocksResult, type TxnAdmin, tlsOptionOf } from "../client/internal.js";
import type { PdGc } from "../pd/index.js";
import type { Link } from "../rpc/link/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import { GcLeader, type GcLeaderDeps } from "./gc_leader.js";
import type { Environment } from "./process/environment.js";

/**
 * PD does not know which API version its stores use: the version that worked last is tried first.
 */
const API_VERSIONS = ["V1", "V2"] as const;

/** Errors that show that the stores use another API version. */
const OTHER_VERSION: readonly ErrorCode[] = [
  "KV:Storage:ApiVersionNotMatched",
  "RUTILE:Client:Refused",
  "RUTILE:Client:Protocol",
];

interface OwnPd {
  readonly address: string;
  readonly gc: PdGc;
  /** Whether a tool has opened the directory, without the settings of its program. */
  readonly isTool?: boolean;
  /** Returns a new link to a PD that has no port. */
  readonly connect?: (() => Link) | undefined;
  readonly storeDueTs?: GcLeaderDeps["storeDueTs"];
}

class GcLockResolver {
  private versions: readonly (typeof API_VERSIONS)[number][] = API_VERSIONS;
  private service: TxnAdmin | undefined;
  private closed = false;

  constructor(
    private readonly pd: OwnPd,
    private readonly tls: ClientTls | undefined,
    private readonly env: Environment,
  ) {}

  async resolve(safePoint: bigint): Promise<GcLocksResult> {
    const [first, other] = this.versions;
    try {
      return await this.with(first, safePoint);
    } catch (error) {
      const isOther = error instanceof TikvError && OTHER_VERSION.includes(error.code);
      if (!isOther || other === undefined || first === undefined) throw error;
      try {
        const result = await this.with(other, safePoint);
        this.versions = [other, first];
        return result;
      } catch (second) {
        rethrowAssertion(second);
        throw new Error(`${first}: ${errorMessage(error)}; ${other}: ${errorMessage(second)}`);
      }
    }
  }

  /**
   * Creates a client for each round: rounds are minutes apart, so what an older client knows is
   * outdated.
   */
  private async with(version: (typeof API_VERSIONS)[number] | undefined, safePoint: bigint): Promise<GcLocksResult> {
    const logger = this.env.logger.child({ component: "gc leader" });
    const service = await connectTxnAdmin({
      pdEndpoints: [this.pd.address],
      link: this.pd.connect?.(),
      apiVersion: version ?? "V1",
      tls: tlsOptionOf(this.tls),
      log: logger,
      // PD may be out of reach at its own address, and its stop must not wait for that.
      signal: this.env.shutdown.signal,
    });
    this.service = service;
    try {
      if (this.closed) throw new Error("pd stops");
      return await service.resolve(safePoint);
    } finally {
      service.close();
    }
  }

  close(): void {
    this.closed = true;
    this.service?.close();
  }
}

/** Starts the leader, unless the configuration disables it. A tool's leader runs only on request. */
export function startGcLeader(
  config: PdConfig,
  pd: OwnPd,
  tls: ClientTls | undefined,
  env: Environment,
): GcLeader | undefined {
  if (!config["gc.enable"]) return undefined;
  const resolver = new GcLockResolver(pd, tls, env);
  const leader = new GcLeader(
    {
      runIntervalMs: config["gc.run-interval"],
      lifeTimeMs: config["gc.life-time"],
      maxWaitMs: config["gc.max-wait-time"],
    },
    {
      pd: pd.gc,
      storeDueTs: pd.storeDueTs,
      resolveLocks: (safePoint) => resolver.resolve(safePoint),
      logger: env.logger.child({ component: "gc leader" }),
    },
  );
  if (!pd.isTool) leader.start();
  env.shutdown.add("gc leader", async () => {
    resolver.close();
    await leader.stop();
  });
  return leader;
}
