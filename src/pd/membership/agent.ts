/**
 * The membership agent of a host, which drives rules/machine.ts. In each round it calls the hosts that the machine
 * names, reconciles the roles, and does the leader's work if its PD leads. It decides nothing about the host itself.
 */

import { formatAddress } from "../../base/config/index.js";
import { rethrowAssertion, TikvError } from "../../base/index.js";
import type { HostFacts } from "../index.js";
import { Driver, errorOf } from "./driver.js";
import { RosterKeeper } from "./keeper.js";
import type { Call, HostDeps, HostPorts, HostSettings } from "./ports.js";
import { HostRoles } from "./roles.js";
import type { Loss } from "./rules/loss.js";
import { HostMachine } from "./rules/machine.js";
import type { HostSetup, Inputs, MemberView } from "./rules/phases.js";
import {
  type HostRecord,
  type HostReport,
  keyModeOf,
  type Meeting,
  peerUrlOf,
  recordOf,
  SILENT_MS,
  votersOf,
} from "./rules/roster.js";
import { isSettling } from "./rules/voters.js";
import { HostSurvey } from "./survey.js";

const ROUND_MS = 1000;
const QUICK_ROUND_MS = 200;
const START_POLL_MS = 50;
/** Enough for the handshakes on a link of 200 ms. */
const MEET_TIMEOUT_MS = 2000;
const LOG_MS = 5000;
/** How long a stop waits for the handover of etcd. */
const YIELD_MS = 1000;
/** A wall clock that has jumped by less is not compared again before the next round. */
const LEAP_MS = 1000;
/** Transient errors, which the next round retries. */
const PASSING = ["RUTILE:Pd:Etcd", "RUTILE:Net:Listen", "RUTILE:Host:EtcdProgram"];
const NO_ROLE = "this host cannot take its role yet";
const NO_MEMBER: MemberView = { isLeader: false };

function setupOf(settings: HostSettings, id: string): HostSetup {
  const { dir, name = `pd-${id.slice(0, 8)}`, peerAdvertised, peerListen } = settings;
  const peerAddress = (peerPort: number): string =>
    formatAddress({ ...peerAdvertised, port: peerAdvertised.port || peerListen.port || peerPort });
  return { ...settings, id, name, isInMemory: dir === "", peerAddress };
}

export class HostAgent {
  private readonly setup: HostSetup;
  private readonly machine: HostMachine;
  private readonly driver: Driver;
  private readonly roles: HostRoles;
  private readonly survey: HostSurvey;
  private keeper: RosterKeeper | undefined;
  private store = { storeAddress: "", keyMode: "" };
  private member = NO_MEMBER;
  /** The member whose address has been verified. Cached, because it cannot change and the file may be large. */
  private placedId = "";
  /** The addresses to which a call of a round is under way. */
  private readonly calling = new Set<string>();
  /** At the last comparison: the wall clock minus the monotonic clock, and the clock skew. */
  private compared = { baseMs: Number.NEGATIVE_INFINITY, gapMs: 0 };
  /** By message. */
  private readonly loggedMs = new Map<string, number>();
  private watching: Promise<void> | undefined;
  private rounds: Promise<void> | undefined;
  private wake = (): void => {};

  /** Throws RUTILE:Host:File. */
  constructor(
    private readonly settings: HostSettings,
    private readonly ports: HostPorts,
    private readonly deps: HostDeps,
  ) {
    const file = ports.disk.readFile();
    this.setup = setupOf(settings, file?.id ?? ports.newId());
    this.machine = new HostMachine(this.setup, file);
    const [inputs, onChange] = [() => this.inputs(), () => this.wake()];
    this.driver = new Driver(this.machine, inputs, ports.disk, onChange, deps);
    this.roles = new HostRoles(this.driver, this.setup, ports, deps);
    this.survey = new HostSurvey(this.driver, ports.network);
    deps.signal.addEventListener("abort", () => this.wake());
  }

  get id(): string {
    return this.setup.id;
  }

  /** The key mode of the cluster's hosts; empty if none has reported it, and undefined if this is the only one. */
  get keyMode(): string | undefined {
    return this.driver.file && keyModeOf(this.machine.roster);
  }

  /** The PDs of the other hosts that can lead. */
  get voterAddresses(): string[] {
    return votersOf(this.machine.roster).flatMap(({ address, id }) => (id === this.id ? [] : [address]));
  }

  /** Undefined unless this host leads. */
  get leading(): RosterKeeper | undefined {
    const { keeper } = this;
    const isCurrent = keeper?.pd.leads() === true && keeper.epoch === this.machine.roster.epoch;
    return isCurrent ? keeper : undefined;
  }

  /** Resolves once PD's port serves a cluster. It waits for other hosts, and logs that. */
  async start(): Promise<void> {
    const { machine, ports, roles } = this;
    const conflict = ports.disk.readConflict();
    if (conflict !== undefined) throw errorOf({ kind: "conflict", text: conflict });
    if (machine.phase.kind === "ended") throw errorOf(machine.phase.ending);
    // A host without a member needs no etcd. Others learn of a missing one when they start it.
    if (machine.file !== undefined) await ports.etcd.find().catch(rethrowAssertion);
    await roles.prepare();
    roles.checkMemberData();
    while (!["sole", "moving", "running"].includes(machine.phase.kind)) {
      this.callOthers();
      await this.pause(machine.phase.kind === "joining" ? QUICK_ROUND_MS : START_POLL_MS);
      await roles.prepare();
    }
    if (this.settings.forcesNewCluster && machine.phase.kind === "running") await this.force();
    await roles.follow();
    this.rounds = this.run();
    const hasRole = (): boolean => (roles.voter ?? roles.standby) !== undefined;
    while (roles.sole === undefined && !(machine.hasHeardLeader && hasRole())) {
      await ports.sleep(START_POLL_MS);
      this.deps.signal.throwIfAborted();
    }
  }

  /** To be called once its store runs. */
  setStore(storeAddress: string, keyMode: string): void {
    this.store = { storeAddress, keyMode };
    this.wake();
  }

  /** The signal has been aborted. */
  async stop(): Promise<void> {
    this.ports.network.close();
    await Promise.race([this.rounds, this.ports.sleep(YIELD_MS)]);
    await this.roles.stop();
    await this.rounds;
  }

  report(): HostReport {
    return this.machine.report(this.inputs());
  }

  /** Answers another host. */
  async receive({ isJoining, isProbing, probeMs, report }: Call): Promise<Meeting> {
    const answer = this.driver.tell((machine, inputs) => machine.onCall(report, isJoining, inputs));
    const admission = answer ?? (await this.leading?.admit(report)) ?? { isAdmitted: false };
    const links = isProbing ? await this.survey.links(probeMs) : undefined;
    return { report: this.report(), admission, links };
  }

  /** Collects the health of the hosts. Empty unless this host leads a cluster of several. */
  async facts(patience: number): Promise<HostFacts[]> {
    const keeper = this.leading;
    return keeper === undefined ? [] : this.survey.facts(keeper.revision, patience);
  }

  /** Calls all other hosts. Returns those that do not answer, or undefined if this one stops. */
  async meetAll(): Promise<HostRecord[] | undefined> {
    const silent = await this.survey.meetAll().catch((error: unknown) => {
      // Assertions: `onFailure` reports it as fatal.
      this.onFailure(error);
      return undefined;
    });
    return this.machine.phase.kind === "ended" || this.deps.signal.aborted ? undefined : silent;
  }

  /** Returns how far the wall clock is ahead of the voters', or behind if negative; 0 if it is near. Hot path. */
  clockGapMs(wallMs: number): number {
    if (this.driver.file === undefined) return 0;
    const baseMs = wallMs - this.deps.clock.monotonicMs();
    if (Math.abs(baseMs - this.compared.baseMs) > LEAP_MS) this.compareClocks();
    return this.compared.gapMs;
  }

  /** Whether its PD may take or keep leadership. */
  mayLead(): boolean {
    return this.machine.hasComparedClocks && this.clockGapMs(this.deps.clock.nowMs()) === 0;
  }

  /**
   * Asks all hosts which are lost; if confirmed and needed, bootstraps a new etcd on this one. With `silentIds`, the
   * caller has found those unreachable too, and no other host may be given up.
   */
  async recover(isConfirmed: boolean, silentIds?: readonly string[]): Promise<Loss> {
    if (this.roles.sole !== undefined) {
      const advice = "if stores are lost, use `rutile ctl unsafe remove-failed-stores`";
      throw new TikvError("RUTILE:Host:Recover", `no other host has joined this one; ${advice}`);
    }
    if (this.report().leader === "") this.roles.readStoredRoster();
    let loss = await this.survey.loss();
    // A host may only be restarting, and a leader outlives its majority by a lease.
    if (loss.lost.length > 0 && silentIds === undefined)
      loss = await this.ports.sleep(SILENT_MS).then(() => this.survey.loss());
    const unasked = silentIds && loss.lost.find(({ id }) => !silentIds.includes(id));
    if (unasked !== undefined) {
      const text = `${unasked.address} has just become unreachable too; run the command again`;
      throw new TikvError("RUTILE:Host:Recover", text);
    }
    if (isConfirmed && loss.isForced) {
      await this.roles.rebootstrap(loss.lost);
      const lost = loss.lost.map(({ address }) => address);
      this.deps.logger.warn("pd continues from this host's copy of its data", { lost });
    }
    return loss;
  }

  private inputs(): Inputs {
    const { address, member, sole, voter } = this.roles;
    const { clock } = this.deps;
    return {
      monotonicMs: clock.monotonicMs(),
      wallMs: clock.nowMs(),
      address,
      ...this.store,
      etcdMinor: this.ports.etcd.minor,
      soleClusterId: sole && `${sole.clusterId}`,
      soleLineage: sole?.lineage?.(),
      votersLeader: voter && (voter.leaderAddress() ?? ""),
      stretchedMs: voter?.stretchedMs() || undefined,
      keptRoster: this.leading?.roster,
      hasMember: member !== undefined,
      member: member === undefined ? NO_MEMBER : this.member,
    };
  }

  private async force(): Promise<void> {
    if (!(await this.recover(true)).isForced)
      this.deps.logger.warn("force-new-cluster has no effect, because a majority of the PDs answers");
  }

  /** Ends early if the roles need reconciling. Without `ms` only that ends it. */
  private pause(ms: number | undefined): Promise<void> {
    return new Promise<void>((resolve) => {
      this.wake = resolve;
      if (this.deps.signal.aborted) resolve();
      else if (ms !== undefined) void this.ports.sleep(ms).then(resolve);
    });
  }

  private async run(): Promise<void> {
    const { machine } = this;
    while (!this.deps.signal.aborted) {
      // Assertions: `onFailure` reports it as fatal.
      await this.round().catch((error: unknown) => this.onFailure(error));
      const hasLeader = machine.hasHeardLeader && machine.leaderAddress(this.inputs()) !== "";
      const restMs = hasLeader && !isSettling(machine.roster) ? ROUND_MS : QUICK_ROUND_MS;
      const aloneMs = machine.isSoleOfList ? ROUND_MS : undefined;
      await this.pause(machine.phase.kind === "sole" ? aloneMs : restMs);
    }
    await this.watchMember();
  }

  private async round(): Promise<void> {
    this.callOthers();
    if (this.machine.isRelocating(this.deps.clock.monotonicMs())) await this.relocate();
    await this.roles.follow();
    // Without a majority that takes seconds, in which this host must go on calling the others.
    this.watching ??= this.watchMember().finally(() => (this.watching = undefined));
    await this.lead();
  }

  private callOthers(): void {
    const { machine } = this;
    this.driver.tell((_, inputs) => machine.onTick(inputs));
    const inputs = this.inputs();
    const targets = machine.targets(inputs, (address) => this.calling.has(address));
    this.ports.network.keepOnly(targets);
    for (const address of targets) this.call(address, true);
    for (const address of machine.splitBrainProbes(inputs)) this.call(address, false);
    this.compareClocks();
    const warnings = new Map(machine.warnings(inputs));
    for (const message of this.loggedMs.keys())
      if (message !== NO_ROLE && !warnings.has(message)) this.loggedMs.delete(message);
    for (const [message, reason] of warnings) this.warnAtTimes(message, reason);
    this.tellStandby();
  }

  private call(address: string, isTarget: boolean): void {
    if (this.calling.has(address)) return;
    this.calling.add(address);
    const isJoining = isTarget && this.machine.asksAdmissionAt(address, this.roles.address);
    const call = { report: this.report(), isJoining, isProbing: false };
    const stretchedMs = address === call.report.leader ? this.machine.stretchedMs : 0;
    this.ports.network
      .meet(address, call, Math.max(MEET_TIMEOUT_MS, stretchedMs))
      .then((met) => {
        this.calling.delete(address);
        if (this.deps.signal.aborted) return;
        this.driver.tell((machine, inputs) =>
          isTarget ? machine.onAnswer(address, met, inputs) : machine.onLook(address, met, inputs),
        );
        this.tellStandby();
      })
      // Assertions: `onFailure` reports it as fatal.
      .catch((error: unknown) => this.onFailure(error));
  }

  private compareClocks(): void {
    const inputs = this.inputs();
    const baseMs = inputs.wallMs - inputs.monotonicMs;
    this.compared = { baseMs, gapMs: this.machine.clockGapMs(inputs) };
  }

  private onFailure(error: unknown): void {
    if (this.deps.signal.aborted) return;
    if (!(error instanceof TikvError) || !PASSING.includes(error.code)) this.deps.onFatal(error);
    else this.warnAtTimes(NO_ROLE, error.message);
  }

  /** Logs a condition once it has persisted, and again at intervals. A start or an election logs nothing. */
  private warnAtTimes(message: string, reason: string): void {
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = nowMs - (this.loggedMs.get(message) ?? Number.NEGATIVE_INFINITY);
    if (sinceMs < LOG_MS) return;
    this.loggedMs.set(message, nowMs);
    if (sinceMs < 3 * LOG_MS) this.deps.logger.warn(message, { reason });
  }

  private tellStandby(): void {
    const { machine, roles } = this;
    roles.standby?.follow({
      clusterId: BigInt(machine.roster.clusterId),
      voters: votersOf(machine.roster),
      leaderAddress: machine.leaderAddress(this.inputs()),
      obstacle: machine.obstacle,
      stretchedMs: machine.stretchedMs,
    });
  }

  private async relocate(): Promise<void> {
    this.roles.readStoredRoster();
    await this.roles.rebootstrap([]);
    this.deps.logger.warn("all voters have new addresses, so pd continues in a new etcd");
  }

  private async lead(): Promise<void> {
    const { member, voter } = this.roles;
    if (member === undefined || voter?.leads() !== true) {
      this.keeper = undefined;
      return;
    }
    if (this.keeper?.pd !== voter) this.keeper = await RosterKeeper.open(this.report(), voter, member.api, this.deps);
    const { keeper } = this;
    const admission = await keeper.admit(this.report());
    if (this.leading === keeper) this.driver.tell((machine, inputs) => machine.onOwnAdmission(admission, inputs));
    await keeper.round();
  }

  /** Polls its etcd member, and transfers etcd leadership if this host leaves or stops. Never rejects. */
  private async watchMember(): Promise<void> {
    const { member } = this.roles;
    if (member === undefined) return;
    const status = await member.api.status().catch(rethrowAssertion);
    const { host, leader, roster } = this.report();
    const isStranded = host.seat === "voter" && leader === "";
    const known = { isLeader: status?.isLeader === true, revision: status?.revision };
    this.member = isStranded ? { ...known, ...this.storedPlace(host, roster.epoch) } : known;
    const isLeaving = recordOf(roster, this.id)?.state === "leaving";
    if (!this.member.isLeader || !(isLeaving || this.deps.signal.aborted)) return;
    // etcd takes no writes for a second if it hands over to a dead member.
    const silent = this.leading?.silentAddresses();
    const runs = (address: string): boolean => (silent === undefined ? address === leader : !silent.includes(address));
    const successor = votersOf(roster).find(({ address, id }) => id !== this.id && runs(address));
    // If this fails, etcd tries it again when it stops.
    if (successor !== undefined) await member.api.handOver(successor.memberId).catch(rethrowAssertion);
  }

  /** A member that has started without a majority does not respond, so its database file is read instead. */
  private storedPlace(host: HostRecord, epoch: number): Partial<MemberView> {
    if (this.placedId === host.memberId) return {};
    const stored = this.ports.disk.readMembers(epoch);
    const own = stored?.members.find(({ id }) => id === host.memberId);
    if (own !== undefined && own.peerUrl !== peerUrlOf(host.peerAddress))
      return { revision: stored?.revision, isMisplaced: true };
    this.placedId = host.memberId;
    return {};
  }
}
