/**
 * PD's port on a host that has no vote in etcd. It never leads and is not listed, but it names the members
 * and passes requests on as a follower does. So clients and tools may be given any host.
 */
import { err } from "../../../base/index.js";
import type { Pd, PdDeps } from "../deps.js";
import { openClientPort } from "../front.js";
import type { PdGc } from "../gc_control.js";
import { PdHealth } from "../grpc/health.js";
import { type Member, memberOf, OwnUrls } from "../member.js";
import type { PdOptions } from "../options.js";
import { type Dispatcher, electedServices } from "./dispatch.js";
import { addressOfMember, Forwarder } from "./forward.js";

/** What its host has heard of the cluster. */
export interface StandbyView {
  /** 0n before the host has joined. */
  readonly clusterId: bigint;
  readonly voters: readonly { readonly name: string; readonly address: string }[];
  /** Empty if none is known; `obstacle` then says why. */
  readonly leaderAddress: string;
  readonly obstacle: string;
  /** The lease of the leader while the cluster is slow; else 0. */
  readonly stretchedMs: number;
}

export interface StandbyPd extends Pd {
  follow(view: StandbyView): void;
}

const NOT_LEADING: PdGc = {
  isLedOutside: true,
  isBootstrapped: false,
  now: async () => undefined,
  state: async () => ({ gcSafePoint: 0n, barriers: [] }),
  oldestRead: async () => ({ ts: 0n, reason: "not leader" }),
  publish: async () => err("not leader"),
};

class Standby implements Dispatcher {
  readonly term = undefined;
  readonly leadership = undefined;
  clusterId = 0n;
  obstacle = "this host has just started";
  stretchedMs = 0;
  private members: readonly Member[] = [];
  private leading: Member | undefined;

  constructor(
    readonly forwarder: Forwarder,
    private readonly scheme: string,
  ) {}

  follow({ clusterId, leaderAddress, obstacle, stretchedMs, voters }: StandbyView): void {
    this.clusterId = clusterId;
    this.obstacle = obstacle;
    this.stretchedMs = stretchedMs;
    this.members = voters.map((it) => memberOf(clusterId, it.name, [`${this.scheme}://${it.address}`]));
    this.leading = this.members.find((member) => addressOfMember(member) === leaderAddress);
    this.forwarder.follow(this.leading);
  }

  all(): readonly Member[] {
    return this.members;
  }

  leader(): Member | undefined {
    return this.leading;
  }

  whyUnready(): string | undefined {
    return this.leading === undefined ? `this host knows no leader: ${this.obstacle}` : undefined;
  }

  whyUnfitToLead(): string {
    return "this host has no vote in etcd";
  }

  async isBootstrapped(): Promise<boolean> {
    return false;
  }
}

/** `silenceMs` is how long a request waits for a silent leader of a quick cluster. Rejects with RUTILE:Net:*. */
export async function startStandbyPd(options: PdOptions, silenceMs: number, deps: PdDeps): Promise<StandbyPd> {
  const urls = new OwnUrls(options, deps.tls !== undefined);
  const standby: Standby = new Standby(
    new Forwarder(deps.tls?.client, () => Math.max(silenceMs, standby.stretchedMs)),
    deps.tls ? "https" : "http",
  );
  const health = new PdHealth();
  const services = electedServices(standby, health, deps);
  const port = await openClientPort(options, options.limits, services, {
    ...deps,
    tls: deps.tls?.server,
  });
  urls.port = port.port;
  return {
    address: urls.address,
    clientUrls: urls.clients,
    get clusterId() {
      return standby.clusterId;
    },
    engine: "etcd",
    gc: NOT_LEADING,
    follow: (view) => standby.follow(view),
    stop: async () => {
      health.drain();
      standby.forwarder.follow(undefined);
      await port.stop();
    },
  };
}
