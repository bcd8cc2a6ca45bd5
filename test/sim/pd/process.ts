/**
 * A process of PD in a drawn cluster: production's term with everything that it serves, alone on its
 * disk or as a candidate in production's election.
 */

import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { type Logger, NULL_METRICS, type Prng } from "../../../src/base/index.js";
import { pdOptions } from "../../../src/node/pd_options.js";
import type { AddressedOrder } from "../../../src/pd/schedule/index.js";
import type { PdDeps } from "../../../src/pd/server/deps.js";
import { Candidate } from "../../../src/pd/server/election/candidate.js";
import { OwnUrls, soleMember } from "../../../src/pd/server/member.js";
import type { PdOptions } from "../../../src/pd/server/options.js";
import { startTerm, type Term } from "../../../src/pd/server/term.js";
import type { Kv } from "../../../src/pd/storage/index.js";
import type { Settings } from "../draw/choices.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";
import { type SimEtcd, simEtcdLink } from "./etcd.js";
import type { TimestampGate } from "./timestamp_gate.js";

export const CLUSTER_ID = 7n;
/** Peers that may be added to or removed from a store in a minute. Production's limit would need hours. */
export const STORE_LIMITS = { storeLimitAddPerMinute: 10_000, storeLimitRemovePerMinute: 10_000 };

/** What the PDs of a drawn cluster share. */
export interface DrawnPdDeps {
  readonly settings: Settings;
  readonly network: SimNetwork;
  /** Undefined for a PD that is alone. */
  readonly etcd: SimEtcd | undefined;
  readonly callStore: (from: SimHost) => NonNullable<PdDeps["callStore"]>;
  readonly probe: NonNullable<PdDeps["probe"]>;
  readonly timestamps: TimestampGate;
  /** Ends the run. The disks of PD do not fail, so nothing should end its process. */
  readonly fail: (error: unknown) => void;
}

export interface DrawnPdEnv extends DrawnPdDeps {
  readonly host: SimHost;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly openKv: () => Kv;
  readonly sendOrder: (order: AddressedOrder) => void;
}

function optionsOf({ host, settings }: DrawnPdEnv): PdOptions {
  const config = { ...defaultsOf(PD_FIELDS), ...settings, name: host.name };
  const address = { host: host.name, port: 2379 };
  const options = pdOptions(config, "", address, address);
  return { ...options, schedule: { ...options.schedule, ...STORE_LIMITS } };
}

export class DrawnPd {
  private own: Term | undefined;
  private candidate: Candidate | undefined;

  constructor(private readonly env: DrawnPdEnv) {
    env.host.afterUs(0, () => void this.start().catch(env.fail));
  }

  /** Undefined unless this PD may serve at this moment. */
  get term(): Term | undefined {
    return this.own ?? this.env.host.peek(() => this.candidate?.term);
  }

  /** The name of the PD that leads, as far as this one knows. */
  get leaderName(): string | undefined {
    return this.candidate?.leader()?.name;
  }

  /** Lets any other PD lead. */
  resign(): void {
    void this.candidate?.leadership?.lease.leave();
  }

  private async start(): Promise<void> {
    const { etcd, fail, host, logger, network, prng, settings } = this.env;
    const options = optionsOf(this.env);
    const urls = new OwnUrls(options, false);
    const deps: PdDeps = {
      openEngine: () => Promise.reject(new Error("the simulator opens PD's data")),
      probe: this.env.probe,
      callStore: this.env.callStore(host),
      sendOrder: this.env.sendOrder,
      clock: host,
      logger,
      metrics: NULL_METRICS,
      onFatal: fail,
      randomU32: () => prng.nextU32(),
    };
    if (etcd === undefined) {
      const alone = soleMember(CLUSTER_ID, urls, options);
      this.own = await startTerm(this.env.openKv(), CLUSTER_ID, alone, options, deps);
      return;
    }
    const link = simEtcdLink(network, host, etcd, (settings.lease as number) * 1000);
    this.candidate = new Candidate(urls, link, options, deps);
    // Callers look for the leader themselves, and a channel to it would be a real one.
    this.candidate.forwarder.follow = () => undefined;
    await this.candidate.start(new AbortController().signal);
  }
}
