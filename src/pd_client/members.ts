/**
 * PD's members, their leader, and a channel to each. Discovery asks every known URL at once; the
 * first answer that names a leader wins. Only one discovery runs at a time, and all callers share
 * its answer. While the leader is silent, discovery goes on; its calls are ended once another leads.
 */

import { status } from "@grpc/grpc-js";
import { err, ok, withPortHint } from "../base/index.js";
import { monotonicMs, pollDelayMs, sleep, startTimer, type Timer } from "../base/timers/index.js";
import { type pdpb, toBigInt } from "../format/pb/index.js";
import { type HostsTimeline, type PdFailure, type PdReply, whyOtherTimeline } from "../format/region/index.js";
import { isNotAdmitted } from "../rpc/tls/index.js";
import { callUnary } from "./channel.js";
import { ClusterIds, GET_MEMBERS } from "./cluster_ids.js";
import { memberInfo } from "./convert.js";
import { callFailure, headerFailure, isLeaderless, unavailable } from "./failure.js";
import { MemberConn } from "./member_conn.js";
import { addressOf, type PdClientOptions } from "./options.js";
import type { MemberInfo } from "./types.js";

/** The leader: its connection, and the cluster's id for request headers. */
export interface Leader {
  readonly member: MemberConn;
  readonly address: string;
  readonly clusterId: bigint;
}

interface Discovered {
  readonly members: readonly MemberInfo[];
  readonly leader: Leader;
  readonly timeline: HostsTimeline;
}

/** The pause before members are asked again, however many callers look for the leader. */
const ASK_PAUSE_MS = 50;
/** A smaller cluster may be growing. A client survives the loss of its first PD only if it knows the others. */
const TOLERANT_MEMBERS = 3;
const GROWING_REFRESH_MS = 5000;

export class PdMembers {
  /** Called with each leader that discovery finds. */
  readonly onLeader: ((leader: Leader) => void)[] = [];
  private readonly options: PdClientOptions;
  private readonly connections = new Map<string, MemberConn>();
  private readonly seeds: readonly string[];
  private readonly ids: ClusterIds;
  private addresses: readonly string[];
  private known: Discovered | undefined;
  private clusterId = 0n;
  private timeline: HostsTimeline = { epoch: 0, soleAddress: "" };
  /** The other cluster that answered last; each is logged once. */
  private foreignId = 0n;
  private discovery: Promise<PdReply<Discovered>> | undefined;
  private timer: Timer | undefined;
  private askedMs = -Infinity;
  private isWatching = false;
  private closed = false;

  constructor(options: PdClientOptions) {
    this.options = options;
    this.seeds = [...new Set(options.endpoints.map((url) => addressOf(url) ?? url))];
    this.addresses = this.seeds;
    this.ids = new ClusterIds(this.seeds, (address) => this.member(address)?.channel());
  }

  /** See PdClient.compareClusters. */
  async compareClusters(onLater: (conflict: string, ownId: bigint) => void): Promise<string | undefined> {
    const conflict = await this.ids.compare((later) => onLater(later, this.keepId()));
    this.keepId();
    return conflict;
  }

  /** An address that was silent during the comparison must not win the first discovery. */
  private keepId(): bigint {
    this.clusterId ||= this.ids.anyId;
    return this.clusterId;
  }

  /** Returns the leader, discovering it if it is not known. */
  async leader(): Promise<PdReply<Leader>> {
    if (this.known !== undefined && !this.closed) return ok(this.known.leader);
    const found = await this.discover();
    return found.ok ? ok(found.value.leader) : found;
  }

  /** Returns the members, from a new GetMembers. */
  async refresh(): Promise<PdReply<readonly MemberInfo[]>> {
    const found = await this.discover();
    return found.ok ? ok(found.value.members) : found;
  }

  /**
   * Makes the next leader() discover it again; without effect if another leader is known by now.
   */
  forget(leader: Leader): void {
    if (this.known?.leader === leader) this.known = undefined;
  }

  /**
   * From here on, notices a silent leader also between calls. A store needs a timestamp as soon as it wins
   * an election, and PD may have been lost with the store that led before.
   */
  watchLeader(): void {
    this.isWatching = true;
    this.known?.leader.member.watch(true);
  }

  /** Finds out whether the leader is silent before a call needs it. */
  checkLeader(): void {
    this.known?.leader.member.check();
  }

  /** Closes all channels; calls in progress end with CANCELLED or UNAVAILABLE. */
  close(): void {
    this.closed = true;
    this.timer?.stop();
    this.ids.close();
    for (const member of this.connections.values()) member.close();
    this.connections.clear();
    this.options.link?.close();
  }

  private discover(): Promise<PdReply<Discovered>> {
    if (this.closed) return Promise.resolve(err(unavailable("the PD client is closed")));
    this.discovery ??= this.askAll().finally(() => {
      this.discovery = undefined;
      this.schedule();
    });
    return this.discovery;
  }

  private schedule(): void {
    this.timer?.stop();
    if (this.closed) return;
    const { link, memberRefreshMs } = this.options;
    const mayGrow = link === undefined && this.addresses.length < TOLERANT_MEMBERS;
    const periodMs = mayGrow ? Math.min(GROWING_REFRESH_MS, memberRefreshMs) : memberRefreshMs;
    this.timer = startTimer(() => void this.discover(), pollDelayMs(periodMs));
    this.timer.unref();
  }

  private onSilent(member: MemberConn): void {
    if (this.known === undefined || this.known.leader.member === member) void this.discover();
    else member.leave();
  }

  /** Resolves with the first good answer, or with the last failures when there is none. */
  private async askAll(): Promise<PdReply<Discovered>> {
    const earlyMs = this.askedMs + ASK_PAUSE_MS - monotonicMs();
    if (earlyMs > 0 && this.hasChoice()) await sleep(earlyMs);
    this.askedMs = monotonicMs();
    const addresses = [...new Set([...this.addresses, ...this.seeds])];
    const failures = new Map<string, PdFailure>();
    const found = await new Promise<Discovered | undefined>((resolve) => {
      let isOver = false;
      // The others may elect while one member keeps this discovery waiting.
      const keepAsking = async (address: string): Promise<void> => {
        while (!isOver) {
          const answer = await this.ask(address);
          if (!answer.ok) failures.set(address, answer.error);
          isOver ||= answer.ok || failures.size === addresses.length || this.closed;
          if (isOver) resolve(answer.ok ? answer.value : undefined);
          else await sleep(ASK_PAUSE_MS);
        }
      };
      if (addresses.length === 0) resolve(undefined);
      for (const address of addresses) void keepAsking(address);
    });
    if (this.closed) return err(unavailable("the PD client is closed"));
    if (found !== undefined) {
      this.adopt(found);
      return ok(found);
    }
    const all = [...failures.values()];
    const mismatch = all.find(({ kind }) => kind === "clusterMismatch");
    const reasons = [...failures].map(([address, { grpcStatus, message }]) => {
      const isPd = grpcStatus === undefined || isLeaderless({ message }) || isNotAdmitted(message);
      return `${address}: ${isPd ? message : withPortHint(address, message)}`;
    });
    // Waiting would not help.
    if (reasons.length > 0 && reasons.every(isNotAdmitted))
      return err({ kind: "refused", message: `PD at ${reasons.join("; ")}` });
    // Not "refused", which ends a store: a store waits until PD's rules admit it, and a client throws the denial.
    if (all[0] !== undefined && all.every(({ grpcStatus }) => grpcStatus === status.PERMISSION_DENIED))
      return err({ ...all[0], kind: "unavailable" });
    return err(mismatch ?? unavailable(`no PD leader: ${reasons.join("; ")}`));
  }

  private async ask(address: string): Promise<PdReply<Discovered>> {
    const timeoutMs = this.options.memberTimeoutMs;
    const channel = this.member(address)?.channel();
    if (channel === undefined) return err(unavailable("not host:port or http://host:port"));
    const reply = await callUnary(channel, GET_MEMBERS, {}, timeoutMs);
    if (!reply.ok) return err(callFailure(reply.error));
    this.ids.note(address, reply.value);
    return this.read(reply.value);
  }

  private read(response: pdpb.GetMembersResponse): PdReply<Discovered> {
    const failure = headerFailure(response.header);
    if (failure !== undefined) return err(failure);
    const clusterId = toBigInt(response.header?.clusterId ?? 0);
    if (clusterId === 0n) return err(unavailable("PD has no cluster id yet"));
    if (this.clusterId !== 0n && this.clusterId !== clusterId) {
      const message = `mismatch cluster id, need ${this.clusterId} but got ${clusterId}`;
      if (clusterId !== this.foreignId) this.options.log.error("PD members of two clusters", { reason: message });
      this.foreignId = clusterId;
      return err({ kind: "clusterMismatch", message });
    }
    const timeline = { epoch: response.epoch, soleAddress: response.soleAddress };
    const other = whyOtherTimeline(this.timeline, timeline);
    if (other !== undefined) return err(unavailable(`${other}; to use it all the same, restart this client`));
    const address = response.leader?.clientUrls.map(addressOf).find((url) => url !== undefined);
    const member = address === undefined ? undefined : this.member(address);
    if (address === undefined || member === undefined) {
      return err(unavailable("PD has no leader with a client URL"));
    }
    if (member.isSilent) return err(unavailable(`its leader ${address} does not answer`));
    const leaderId = toBigInt(response.leader?.memberId ?? 0);
    const members = response.members.map((each) => memberInfo(each, leaderId));
    return ok({ members, timeline, leader: { member, address, clusterId } });
  }

  /** Invariant: the cluster id never changes once it is known. */
  private adopt(found: Discovered): void {
    const before = this.known?.leader;
    this.clusterId = found.leader.clusterId;
    this.timeline = found.timeline;
    const same = before?.member === found.leader.member;
    this.known = same && before !== undefined ? { ...found, leader: before } : found;
    const urls = found.members.flatMap((member) => member.clientUrls.map(addressOf));
    const addresses = urls.filter((url) => url !== undefined);
    this.addresses = addresses.length > 0 ? addresses : this.addresses;
    if (!same) {
      this.options.log.info("PD leader", { address: found.leader.address });
    }
    const { leader } = this.known;
    for (const tell of this.onLeader) tell(leader);
    const keep = new Set([...this.addresses, ...this.seeds, found.leader.address]);
    for (const [address, member] of this.connections) {
      member.watch(this.isWatching && member === leader.member);
      if (member.isSilent) member.leave();
      if (keep.has(address)) continue;
      member.close();
      this.connections.delete(address);
    }
  }

  private hasChoice(): boolean {
    return this.options.link === undefined && (this.addresses.length > 1 || this.seeds.length > 1);
  }

  private member(address: string): MemberConn | undefined {
    if (this.closed || addressOf(address) === undefined) return undefined;
    let member = this.connections.get(address);
    if (member === undefined) {
      member = new MemberConn(address, this.options, {
        hasChoice: () => this.hasChoice(),
        onSilent: (silent) => this.onSilent(silent),
      });
      this.connections.set(address, member);
    }
    return member;
  }
}
