/** This PD among several: it watches the lease, takes it when it is free, and leads until it is lost. */
import { fallbackTo, TikvError } from "../../../base/index.js";
import { sleep, startTimer } from "../../../base/timers/index.js";
import { openChannel } from "../../../pd_client/index.js";
import type { PdDeps } from "../deps.js";
import type { MemberCondition } from "../http/probes.js";
import { type Member, type Membership, memberOf, type OwnUrls } from "../member.js";
import type { PdOptions } from "../options.js";
import type { Term } from "../term.js";
import { ElectionState } from "./election_state.js";
import type { EtcdLink } from "./etcd_link.js";
import { addressOfMember, askHealth, Forwarder } from "./forward.js";
import { clusterLost, KnownCluster } from "./known_cluster.js";
import { LeaderLease } from "./leader_lease.js";
import { Leadership } from "./leadership.js";

const POLL_MS = 150;
const POLL_AT_CHANGE_MS = 40;
/** For how long a PD that was deposed while it loaded gives others more time, and how much at most. */
const PATIENCE_LASTS_MS = 60_000;
const PATIENCE_MAX_MS = 10_000;
/** Shortest time between two log lines about etcd. */
const LOG_MS = 5000;
const HEALTH_TIMEOUT_MS = 2000;
const STOPPING = "this PD is stopping";

export class Candidate implements Membership, MemberCondition {
  readonly forwarder: Forwarder;
  /** Defined while this PD holds the lease. */
  leadership: Leadership | undefined;
  /** Why etcd could not be used the last time that this PD tried. */
  obstacle: string | undefined;
  private readonly election: ElectionState;
  private readonly known: KnownCluster;
  private leading: Promise<void> = Promise.resolve();
  private watching: Promise<void> = Promise.resolve();
  /** Where loading outlasts the lease, PDs would otherwise depose each other for ever. */
  private patience = { extraMs: 0, untilMs: 0 };
  private isStopped = false;
  private endRest = (): void => {};
  private loggedMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly urls: OwnUrls,
    private readonly link: EtcdLink,
    private readonly options: PdOptions,
    private readonly deps: PdDeps,
  ) {
    this.election = new ElectionState(link, deps.clock);
    this.known = new KnownCluster(options.dataDir, link.options.prefix, deps.logger);
    this.forwarder = new Forwarder(deps.tls?.client, () => this.election.stretched(link.options.leaseMs));
    const role = deps.metrics.gauge({
      name: "service_member_role",
      help: "1 while this PD leads, else 0.",
      labelNames: ["service"],
    });
    deps.metrics.onCollect(() => {
      role.set(this.term === undefined ? 0 : 1, { service: "PD" });
      this.leadership?.collect();
    });
  }

  /** The leader's services; undefined unless this PD may serve them at this moment. */
  get term(): Term | undefined {
    return this.leadership?.lease.isValid === true ? this.leadership.term : undefined;
  }

  get clusterId(): bigint {
    return this.known.id;
  }

  self(): Member {
    return memberOf(this.clusterId, this.options.name, this.urls.clients);
  }

  all(): readonly Member[] {
    return this.election.members;
  }

  leader(): Member | undefined {
    return this.term === undefined ? this.otherLeader() : this.self();
  }

  async isHealthy(member: Member): Promise<boolean> {
    const channel = openChannel(addressOfMember(member), this.deps.tls?.client);
    const reply = await askHealth(channel, HEALTH_TIMEOUT_MS);
    channel.close();
    return reply.ok;
  }

  whyUnready(): string | undefined {
    if (this.isStopped) return STOPPING;
    if (this.clusterId !== 0n && this.leader() !== undefined) return undefined;
    return `this PD knows no leader: ${this.obstacle ?? "none has been elected yet"}`;
  }

  whyUnfitToLead(): string | undefined {
    if (this.isStopped) return STOPPING;
    if (this.term !== undefined) return undefined;
    if (this.obstacle !== undefined) return this.obstacle;
    const isListed = this.all().some(({ name }) => name === this.options.name);
    if (!isListed) return "this PD has not joined the others in etcd yet";
    return this.leadership === undefined ? undefined : "this PD loads its data, or has lost its lease";
  }

  async isBootstrapped(): Promise<boolean> {
    return this.term?.gc.isBootstrapped ?? this.election.isBootstrapped().catch(fallbackTo(false));
  }

  async resign(next: string): Promise<void> {
    await this.leadership?.lease.leave(next);
  }

  async remove(name: string): Promise<string | undefined> {
    const refusal = await this.deps.hosts?.removeMember(name);
    if (refusal === undefined) await this.forget(name);
    return refusal;
  }

  forget(name: string): Promise<void> {
    return this.election.set(name, undefined);
  }

  /** Resolves once this PD is listed and the cluster has a leader. Waits for etcd, and says so. */
  async start(signal: AbortSignal): Promise<void> {
    this.link.isPatient = true;
    signal.addEventListener("abort", () => (this.link.isPatient = false), { once: true });
    while (!(await this.attempt(() => this.join()))) {
      await sleep(POLL_MS);
      signal.throwIfAborted();
    }
    this.watching = this.watch().catch(this.deps.onFatal);
    while (this.clusterId === 0n || this.leader() === undefined) {
      await sleep(POLL_MS);
      signal.throwIfAborted();
    }
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.link.isPatient = false;
    this.leadership?.lease.lose("it stops");
    await this.watching;
    this.election.unwatch();
    // The last poll may have taken the lease.
    this.leadership?.lease.lose("it stops");
    await this.leading;
    this.forwarder.follow(undefined);
  }

  private otherLeader(): Member | undefined {
    const { clusterId, leader } = this.election;
    return clusterId !== this.known.id || leader?.name === this.options.name ? undefined : leader;
  }

  /** Reads the election's state. Rejects if etcd lacks the cluster that this PD or another one has seen there. */
  private async refresh(): Promise<void> {
    const { known, link, election } = this;
    await election.refresh();
    const { awaitedId, clusterId: found } = election;
    known.learn(found);
    const expected = known.id === 0n ? awaitedId : known.id;
    if (found === expected) return;
    if (found === 0n && awaitedId === 0n) await election.setAwaited(expected);
    // A member of etcd that has lost its data may have bootstrapped an etcd of its own beside the others.
    link.moveOn();
    throw clusterLost(link.options, expected, found);
  }

  private async join(): Promise<void> {
    const { name } = this.options;
    await this.refresh();
    const known = this.all().find((member) => member.name === name);
    const isElsewhere = known !== undefined && addressOfMember(known) !== addressOfMember(this.self());
    // Hosts with their own etcd have unique names already, and another may have taken the old address.
    if (isElsewhere && this.link.options.isOwn !== true && (await this.isHealthy(known))) {
      const text = `a PD named "${name}" runs at ${addressOfMember(known)}; give this one another --name`;
      throw new TikvError("RUTILE:Pd:NameTaken", text);
    }
    await this.election.set(name, this.urls.clients);
  }

  private async watch(): Promise<void> {
    while (!this.isStopped) {
      const isRead = await this.attempt(() => this.poll());
      this.forwarder.follow(this.otherLeader());
      await this.rest(isRead && this.election.isEnding ? POLL_AT_CHANGE_MS : POLL_MS);
    }
  }

  /** A timer that comes late shows that the processors are crowded. */
  private async rest(ms: number): Promise<void> {
    const { clock } = this.deps;
    const dueMs = clock.monotonicMs() + ms;
    await new Promise<void>((resolve) => {
      const timer = startTimer(resolve, ms);
      this.endRest = () => {
        timer.stop();
        resolve();
      };
    });
    this.link.slowness.note(dueMs, clock.monotonicMs());
  }

  private async poll(): Promise<void> {
    const { link, options, election } = this;
    if (this.obstacle !== undefined || !election.isCurrent) await this.refresh();
    election.watch(() => this.endRest());
    // This PD may have been deleted while nobody could reach it. Clients find only listed members.
    if (!this.all().some(({ name }) => name === options.name)) await this.join();
    if (this.deps.hosts?.mayLead() === false) {
      this.leadership?.lease.lose("its clock is not known to agree with the other hosts");
      return;
    }
    if (this.isStopped || this.leadership !== undefined || !election.isFreeFor(options.name)) return;
    const { extraMs, untilMs } = this.patience;
    if (!election.hasHolderHadTime(this.deps.clock.monotonicMs() < untilMs ? extraMs : 0)) return;
    const lease = new LeaderLease(link, options.name, this.deps.clock);
    if (await lease.take(election.leaseKey)) this.leading = this.lead(lease).catch(this.deps.onFatal);
  }

  private async lead(lease: LeaderLease): Promise<void> {
    const { deps, options } = this;
    const leadership = new Leadership(lease);
    this.leadership = leadership;
    await this.attempt(async () => {
      const reason = await leadership.run(options, deps, this);
      deps.logger[this.isStopped ? "info" : "warn"]("pd no longer leads", { reason });
    });
    this.leadership = undefined;
    if (leadership.term !== undefined) return;
    this.patience = {
      extraMs: Math.min(PATIENCE_MAX_MS, leadership.blockedMs),
      untilMs: deps.clock.monotonicMs() + PATIENCE_LASTS_MS,
    };
  }

  /** Returns false if etcd failed; other failures are not cured by waiting, and are thrown. */
  private async attempt(work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      this.obstacle = undefined;
      return true;
    } catch (error) {
      if (!(error instanceof TikvError) || error.code !== "RUTILE:Pd:Etcd") throw error;
      this.obstacle = error.message;
      const nowMs = this.deps.clock.monotonicMs();
      if (nowMs - this.loggedMs < LOG_MS) return false;
      this.loggedMs = nowMs;
      this.deps.logger.warn("pd waits for etcd", { err: error.message });
      return false;
    }
  }
}
