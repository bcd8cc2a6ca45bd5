/** The PDs of a cluster, and this one among them. */
import { utf8 } from "../../base/index.js";
import type { PdOptions } from "./options.js";

export interface Member {
  readonly name: string;
  readonly id: bigint;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
}

export interface Membership {
  /** 0n while the cluster has none. */
  readonly clusterId: bigint;
  readonly urls: OwnUrls;
  /** What keeps the members from electing a leader, if this one knows. */
  readonly obstacle?: string | undefined;
  self(): Member;
  all(): readonly Member[];
  leader(): Member | undefined;
  isHealthy(member: Member): Promise<boolean>;
  /** Lets another member lead. */
  resign(next: string): Promise<void>;
  /** Forgets another member. Returns why it cannot. */
  remove(name: string): Promise<string | undefined>;
}

/** Where this PD is reached. */
export class OwnUrls {
  /** Set once the port is bound. */
  port = 0;

  constructor(
    private readonly options: Pick<PdOptions, "advertiseClientUrls" | "host">,
    private readonly hasTls: boolean,
  ) {}

  get address(): string {
    const { host } = this.options;
    return `${host.includes(":") && !host.startsWith("[") ? `[${host}]` : host}:${this.port}`;
  }

  get listening(): string {
    return `${this.hasTls ? "https" : "http"}://${this.address}`;
  }

  get clients(): readonly string[] {
    const given = this.options.advertiseClientUrls;
    if (given.length === 0) return [this.listening];
    // Port 0 stands for the port that was bound, as in a store's advertised address.
    return given.map((url) => url.replace(/:0$/, `:${this.port}`));
  }
}

const FNV_OFFSET = 0xcbf2_9ce4_8422_2325n;
const FNV_PRIME = 0x100_0000_01b3n;

/**
 * Returns the id of member `name` of a cluster: the same at each start and never 0 (client-java
 * takes 0 as "no leader"). FNV-1a, 64 bits.
 */
export function memberId(clusterId: bigint, name: string): bigint {
  let hash = FNV_OFFSET;
  for (const byte of utf8(`${clusterId}/${name}`)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * FNV_PRIME);
  }
  return hash === 0n ? 1n : hash;
}

export function memberOf(clusterId: bigint, name: string, clientUrls: readonly string[]): Member {
  return { name, id: memberId(clusterId, name), clientUrls, peerUrls: clientUrls };
}

/** Returns the membership of a PD that is the only one, and therefore the leader. */
export function soleMember(
  clusterId: bigint,
  urls: OwnUrls,
  { advertisePeerUrls: peers, name }: PdOptions,
): Membership {
  const id = memberId(clusterId, name);
  const self = (): Member => ({
    name,
    id,
    clientUrls: urls.clients,
    peerUrls: peers.length > 0 ? peers : urls.clients,
  });
  const noOther = (): Promise<never> => Promise.reject(new Error("there is no other member"));
  return {
    clusterId,
    urls,
    self,
    all: () => [self()],
    leader: self,
    isHealthy: async () => true,
    resign: noOther,
    remove: noOther,
  };
}
