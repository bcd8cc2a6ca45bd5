/** Starts a host's etcd members, after checking that the binary's version is compatible. */
import { assert, TikvError } from "../../../base/index.js";
import type { HostDeps, HostDisk, HostEtcd, HostSettings, Member, MemberOrder } from "../ports.js";
import type { HostFile } from "../rules/memory.js";
import { peerUrlOf, votersOf } from "../rules/roster.js";
import { whyNotOnData } from "../rules/versions.js";
import { OWN_MEMBER } from "../rules/voters.js";
import { freeAddress, OwnMember } from "./member.js";
import { askPeer } from "./peer.js";
import { type EtcdProgram, findEtcd } from "./program.js";

/** Enough for a member to stop, start, and catch up. */
const RENEWAL_MS = 10_000;

export class EtcdLauncher implements HostEtcd {
  minor: number | undefined;

  constructor(
    private readonly settings: HostSettings,
    private readonly disk: HostDisk,
    private readonly deps: HostDeps,
  ) {}

  async find(): Promise<number> {
    this.settings.checkEtcd?.();
    this.minor = (await findEtcd(this.settings.etcdProgram)).minor;
    return this.minor;
  }

  async peerPort(): Promise<number> {
    return (await freeAddress(this.settings.peerListen)).port;
  }

  async start(order: MemberOrder): Promise<Member> {
    const { name, onExit, peerAddress } = order;
    const file = order.file();
    assert(file.seat !== undefined, "a member has an assignment");
    const { leaseMs, peerListen, tls } = this.settings;
    const named = (entry: string): string =>
      entry.startsWith(`${OWN_MEMBER}=`) ? name + entry.slice(OWN_MEMBER.length) : entry;
    const peers = tls && {
      certificates: tls.client.certificates,
      name: tls.name,
      delayMs: () => RENEWAL_MS * votersOf(order.file().roster).findIndex(({ id }) => id === file.id),
    };
    return OwnMember.start(
      {
        ...{ name, leaseMs, peers, token: file.token },
        dir: this.disk.folderOf(file.roster.epoch),
        program: await this.fittingProgram(file),
        findAgain: () => this.fittingProgram(order.file()),
        peerListen: { host: peerListen.host, port: peerListen.port || file.peerPort },
        peerUrl: peerUrlOf(peerAddress),
        initialCluster: file.seat.initialCluster.split(",").map(named).join(),
      },
      { ...this.deps, onExit },
    );
  }

  /** A program of the wrong version damages the folder, or makes the other members panic at every start. */
  private async fittingProgram(file: HostFile): Promise<EtcdProgram> {
    const program = await findEtcd(this.settings.etcdProgram);
    const stored = this.disk.readMembers(file.roster.epoch);
    const members = stored ?? { clusterMinor: await this.askClusterMinor(file), members: [] };
    const voterIds = votersOf(file.roster).map(({ memberId }) => memberId);
    const misfit = whyNotOnData(program.minor, members, voterIds);
    if (misfit !== undefined)
      throw new TikvError("RUTILE:Host:EtcdProgram", `${program.path} must not start: ${misfit}`);
    this.minor = program.minor;
    return program;
  }

  /** Hosts of older versions do not say which etcd they have, but their members do. */
  private async askClusterMinor({ id, roster, token }: HostFile): Promise<number | undefined> {
    const voters = token === undefined ? votersOf(roster).filter((it) => it.id !== id) : [];
    const answers = await Promise.all(voters.map((it) => askPeer(it.peerAddress, this.settings.tls?.client)));
    return answers.find((answer) => answer?.clusterMinor !== undefined)?.clusterMinor;
  }
}
