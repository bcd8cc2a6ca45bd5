/**
 * A model of etcd's membership. It refuses what etcd refuses, needs a majority for each write, and lets two
 * members talk only if one of them is at the address under which the other knows it.
 */
import { TikvError } from "../../../src/base/index.js";
import type { EtcdOptions } from "../../../src/pd/index.js";
import type { Member, MemberOrder } from "../../../src/pd/membership/ports.js";
import { type EtcdMember, peerUrlOf } from "../../../src/pd/membership/rules/roster.js";
import type { HostProcess } from "./process.js";
import type { World } from "./world.js";

const TIMEOUT_MS = 3000;

interface State {
  readonly revision: number;
  readonly pairs: ReadonlyMap<string, { readonly value: Uint8Array; readonly revision: number }>;
  readonly members: readonly EtcdMember[];
  readonly minor: number;
}

export interface Folder {
  readonly etcd: Etcd;
  readonly memberId: string;
  /** As far as this member has got. */
  state: State | undefined;
  /** It has committed entries that the leader lacks, so it never follows. */
  isDiverged?: boolean;
}

const refusal = (text: string): TikvError => new TikvError("RUTILE:Pd:Etcd", text);

export class Etcd {
  readonly nodes = new Set<EtcdNode>();
  leader: EtcdNode | undefined;
  /** The process whose PD leads. */
  pd: HostProcess | undefined;
  /** The PD that alone may take the lead next. */
  successor: string | undefined;
  /** All members are back from snapshots, so the next election decides which state goes on. */
  isRewound = false;

  constructor(
    private readonly world: World,
    public state: State,
  ) {}

  get voters(): EtcdMember[] {
    return this.state.members.filter(({ isLearner }) => !isLearner);
  }

  /** Whether `node` can read and write. */
  serves(node: EtcdNode): boolean {
    const { leader } = this;
    return leader !== undefined && this.talk(leader, node) && this.hasMajority(leader);
  }

  talks(id: string): boolean {
    const { leader } = this;
    return [...this.nodes].some((it) => it.id === id && leader && this.talk(leader, it));
  }

  change(change: Partial<State>): void {
    this.state = { ...this.state, ...change };
    this.replicate();
  }

  put(pairs: Iterable<readonly [string, Uint8Array]>): number {
    const revision = this.state.revision + 1;
    const all = new Map(this.state.pairs);
    for (const [key, value] of pairs) all.set(key, { value, revision });
    this.change({ revision, pairs: all });
    return revision;
  }

  /** An election takes a step without a leader. */
  step(): void {
    if (this.leader === undefined) {
      const able = [...this.nodes].filter((it) => this.hasMajority(it));
      this.leader = able[this.world.prng.below(able.length || 1)];
      if (this.isRewound && this.leader !== undefined) this.rewind(able);
    } else if (!this.hasMajority(this.leader)) this.leader = undefined;
    this.replicate();
    for (const node of this.nodes) if (this.memberOf(node) === undefined) node.exit();
  }

  /** The newest of the members that vote wins. */
  private rewind(voting: readonly EtcdNode[]): void {
    const revisionOf = ({ state }: Folder): number => state?.revision ?? 0;
    this.leader = voting.reduce((a, b) => (revisionOf(b.folder) > revisionOf(a.folder) ? b : a));
    this.state = this.leader.folder.state ?? this.state;
    this.isRewound = false;
    for (const folder of this.world.boxes.flatMap(({ disk }) => [...disk.folders.values()]))
      folder.isDiverged ||= folder.etcd === this && revisionOf(folder) > this.state.revision;
  }

  private replicate(): void {
    const { leader } = this;
    if (leader === undefined) return;
    for (const node of this.nodes) if (this.talk(leader, node)) node.folder.state = this.state;
  }

  private memberOf({ id }: EtcdNode): EtcdMember | undefined {
    return this.state.members.find((member) => member.id === id);
  }

  private talk(one: EtcdNode, other: EtcdNode): boolean {
    const members = [one, other].map((it) => (this.nodes.has(it) ? this.memberOf(it) : undefined));
    if (members.includes(undefined)) return false;
    if (one === other) return true;
    if (one.folder.isDiverged || other.folder.isDiverged) return false;
    const isPlaced = members[0]?.peerUrl === one.peerUrl || members[1]?.peerUrl === other.peerUrl;
    return isPlaced && one.id !== other.id && this.world.links(one.ip, other.ip, 2380);
  }

  private hasMajority(node: EtcdNode): boolean {
    const { voters } = this;
    const nodes = [...this.nodes];
    const heard = voters.filter(({ id }) => nodes.some((it) => it.id === id && this.talk(node, it)));
    return heard.some(({ id }) => id === node.id) && 2 * heard.length > voters.length;
  }
}

export class EtcdNode implements Member {
  readonly options = {} as EtcdOptions;
  readonly folder: Folder;
  readonly peerUrl: string;
  readonly ip: string;
  private exits = 0;
  private hasServed = false;

  constructor(
    private readonly process: HostProcess,
    private readonly order: MemberOrder,
  ) {
    const { box, world } = process;
    const { roster, seat, token } = order.file();
    this.ip = box.ip;
    this.peerUrl = peerUrlOf(order.peerAddress);
    const found = (): Folder => {
      const member = { id: `${world.next()}`, name: "", peerUrl: this.peerUrl, isLearner: false };
      const state = { revision: 1, pairs: new Map(), members: [member], minor: box.etcdMinor };
      const etcd = new Etcd(world, state);
      world.etcds.push(etcd);
      return { etcd, memberId: member.id, state };
    };
    const join = (memberId = ""): Folder => {
      const known = world.etcds.find(({ state }) => state.members.some(({ id }) => id === memberId));
      const none = { revision: 0, pairs: new Map(), members: [], minor: box.etcdMinor };
      return { etcd: known ?? new Etcd(world, none), memberId, state: undefined };
    };
    this.folder = box.disk.folders.get(roster.epoch) ?? (token ? found() : join(seat?.memberId));
    box.disk.folders.set(roster.epoch, this.folder);
    if (![0, 1].includes(box.etcdMinor - this.etcd.state.minor))
      world.fail(`law 1: etcd 3.${box.etcdMinor} starts beside 3.${this.etcd.state.minor}`);
    this.etcd.nodes.add(this);
    if (!world.etcds.includes(this.etcd)) world.etcds.push(this.etcd);
  }

  get etcd(): Etcd {
    return this.folder.etcd;
  }

  get id(): string {
    return this.folder.memberId;
  }

  readonly api: Member["api"] = {
    get: (key) => this.served(() => this.etcd.state.pairs.get(key)),
    replace: (key, seen, value) =>
      this.served(() => {
        if (this.etcd.state.pairs.get(key)?.revision !== seen?.revision) throw refusal("changed");
        return { value, revision: this.etcd.put([[key, value]]) };
      }),
    putAll: (pairs) => this.served(() => void this.etcd.put(pairs)),
    members: async () => [...(this.folder.state?.members ?? [])],
    addLearner: (peerUrl) =>
      this.changeMembers((members) => {
        if (members.some((it) => it.isLearner || it.peerUrl === peerUrl)) throw refusal("exists");
        if (!members.every(({ id }) => this.etcd.talks(id))) throw refusal("unhealthy cluster");
        return [...members, { id: `${this.process.world.next()}`, name: "", peerUrl, isLearner: true }];
      }),
    promote: (id) =>
      this.changeMembers((members) => {
        if (!this.etcd.talks(id)) throw refusal("not in sync");
        return members.map((it) => (it.id === id ? { ...it, isLearner: false } : it));
      }),
    remove: (id) =>
      this.changeMembers((members) => {
        const rest = this.etcd.voters.filter((it) => it.id !== id);
        if (2 * rest.filter((it) => this.etcd.talks(it.id)).length <= rest.length) throw refusal("unhealthy cluster");
        return members.filter((it) => it.id !== id);
      }),
    move: (id, peerUrl) =>
      this.changeMembers((members) => {
        if (members.some((it) => it.peerUrl === peerUrl)) throw refusal("exists");
        return members.map((it) => (it.id === id ? { ...it, peerUrl } : it));
      }),
    handOver: (id) =>
      this.served(() => {
        this.etcd.leader = [...this.etcd.nodes].find((it) => it.id === id);
      }),
    status: async () => {
      // After a start, etcd opens its port only once it has a majority.
      this.hasServed ||= await this.served(() => true);
      const revision = this.folder.state?.revision ?? 1;
      return {
        isLeader: this.etcd.leader === this,
        revision,
        sizeBytes: 0,
        usedBytes: 0,
        isFull: false,
      };
    },
  };

  /** A member that was removed ends at each start. */
  exit(): void {
    this.order.onExit("the member has been permanently removed from the cluster", ++this.exits);
  }

  async serving(signal: AbortSignal): Promise<void> {
    for (; !this.etcd.serves(this); signal.throwIfAborted()) await this.process.scope.sleep(250);
  }

  async stop(): Promise<void> {
    this.etcd.nodes.delete(this);
  }

  private changeMembers(change: (members: readonly EtcdMember[]) => EtcdMember[]): Promise<void> {
    return this.served(() => this.etcd.change({ members: change(this.etcd.state.members) }));
  }

  private async served<T>(work: () => T): Promise<T> {
    if (this.etcd.serves(this)) return work();
    await this.process.scope.sleep(TIMEOUT_MS);
    throw refusal("no answer in time");
  }
}
