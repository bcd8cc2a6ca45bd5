/**
 * A host among others. Once a second it reports to the leading PD, takes the roster and its seat from
 * the answer, and lets its roles follow. It also calls the addresses at which an empty directory would
 * found a cluster, so that such a host learns of this one first.
 */
import { randomBytes } from "node:crypto";
import { TikvError } from "../base/index.js";
import { advertisedAddressOf, writeClusterNote } from "../pd/index.js";
import { sleep } from "../timers/index.js";
import { OWN_PREFIX } from "./etcd/member.js";
import { FirstJoin } from "./first_join.js";
import { type HostFile, readHostFile, removeHostFile } from "./host_file.js";
import { type Admission, RosterKeeper, SILENT_MS } from "./keeper.js";
import { MEET_TIMEOUT_MS, type Meeting, Meetings } from "./meetings.js";
import type { HostDeps, HostSettings, PdFronts } from "./ports.js";
import { HostRoles } from "./roles.js";
import { assessLoss, type Loss } from "./rules/loss.js";
import {
  type HostRecord,
  type HostReport,
  isBanned,
  keyModeOf,
  NO_ROSTER,
  peerUrlOf,
  present,
  type Roster,
  refounded,
} from "./rules/roster.js";
import { isSettling } from "./rules/seats.js";

const ROUND_MS = 1000;
const QUICK_ROUND_MS = 200;
/** A host that runs calls each address within a round and a call that has failed. */
const GREETING_WAIT_MS = 2 * ROUND_MS + MEET_TIMEOUT_MS;
const LOG_MS = 5000;
/** How long a stop waits for the handover of etcd. */
const YIELD_MS = 1000;
/** The next round tries again after these. */
const PASSING = ["RUTILE:Pd:Etcd", "RUTILE:Net:Listen", "RUTILE:Host:EtcdProgram"];
const NOT_ADMITTED: Admission = { isAdmitted: false };

export class HostAgent {
  private readonly id: string;
  private readonly roles: HostRoles;
  private readonly meetings: Meetings;
  private readonly firstJoin: FirstJoin;
  private keeper: RosterKeeper | undefined;
  private address = "";
  private store = { storeAddress: "", keyMode: "" };
  /** The last answer of a leader. */
  private leader: { readonly address: string; readonly heardMs: number } | undefined;
  /** Where else to ask, from the last host that knew the cluster. */
  private hints: readonly string[] = [];
  private obstacle = "no host has answered yet";
  /** Whether a new host has seen the cluster, and found that it fits. */
  private mayJoin = false;
  private leadsEtcd = false;
  private isGreeted = false;
  private loggedMs: number;
  private rounds: Promise<void> | undefined;
  private wake = (): void => {};

  /** Throws RUTILE:Host:File. */
  constructor(
    private readonly settings: HostSettings,
    fronts: PdFronts,
    private readonly deps: HostDeps,
  ) {
    const file = readHostFile(settings.dir);
    this.id = file?.id ?? randomBytes(8).toString("hex");
    this.roles = new HostRoles(file, () => this.name, settings, fronts, deps);
    this.firstJoin = new FirstJoin(this.roles, settings.dir === "", () => this.startRounds(), deps);
    this.meetings = new Meetings(settings.tls?.client);
    this.loggedMs = deps.clock.monotonicMs();
    deps.signal.addEventListener("abort", () => this.wake());
  }

  /** The key mode of the cluster's hosts; empty if none has told it. */
  get keyMode(): string {
    return keyModeOf(this.roster);
  }

  /** The PDs of the other hosts that can lead. */
  get voterAddresses(): string[] {
    const voters = present(this.roster).filter(
      ({ id, seat }) => seat === "voter" && id !== this.id,
    );
    return voters.map(({ address }) => address);
  }

  /** Undefined unless this host leads. */
  get leading(): RosterKeeper | undefined {
    const { keeper } = this;
    return keeper?.pd.leads() === true && keeper.epoch === this.roster.epoch ? keeper : undefined;
  }

  /** Resolves once PD's port serves a cluster. It waits for other hosts, and says so. */
  async start(): Promise<void> {
    const { founders, hasOwnCluster, join, mayBeKnown } = this.settings;
    const { roles } = this;
    const isAlone = join.length === 0 && founders.size === 0;
    if (roles.file === undefined && (hasOwnCluster || (isAlone && !mayBeKnown)))
      return this.startSole();
    this.checkRemoval(this.roster);
    // What is missing for a join shows before anybody is asked.
    const file = roles.file ?? (isAlone ? undefined : await roles.newFile(this.id, NO_ROSTER));
    this.address = advertisedAddressOf(await roles.startStandby());
    if (roles.file === undefined && join.length === 0 && !(await this.awaitGreeting())) {
      if (file === undefined) return this.startSole();
      roles.save(this.asFounder(file));
    } else roles.save(file ?? (await roles.newFile(this.id, NO_ROSTER)));
    roles.checkMemberData();
    // The others may have given this host up. Then it must not form a majority with another such host.
    if (this.roster.clusterId !== "") await this.meetAll();
    if (this.settings.forcesNewCluster) await this.force();
    await roles.follow();
    this.startRounds();
    while (this.leader === undefined || (roles.voter ?? roles.standby) === undefined) {
      await sleep(QUICK_ROUND_MS / 4);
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
    this.meetings.close();
    await Promise.race([this.rounds, sleep(YIELD_MS)]);
    await this.roles.stop();
    await this.rounds;
  }

  report(): HostReport {
    const { file, sole } = this.roles;
    const { hasStore, join } = this.settings;
    const seat = file?.seat;
    const host: HostRecord = {
      ...{ id: this.id, name: this.name, address: this.address, hasStore, ...this.store },
      peerAddress: this.roles.peerAddress(file ?? { peerPort: 0 }),
      founds: join.length === 0,
      memberId: seat?.memberId ?? "",
      state: "up",
      seat: seat === undefined ? "none" : seat.isVoter ? "voter" : "learner",
    };
    const alone = sole && { clusterId: `${sole.clusterId}`, epoch: 0, hosts: [host] };
    const roster = this.leading?.roster ?? file?.roster ?? alone ?? NO_ROSTER;
    const { leaderAddress: leader, leadsEtcd } = this;
    return { host, roster, leader, leadsEtcd, droppedMemberId: file?.droppedMemberId ?? "" };
  }

  /** Answers another host. */
  async receive(caller: HostReport, isJoining: boolean): Promise<Admission> {
    if (caller.host.id === this.id) return NOT_ADMITTED;
    if (this.roles.file === undefined && this.roles.sole !== undefined)
      return this.firstJoin.receive(this.report(), caller, isJoining);
    // A host that was told where to join believes nobody else.
    const isExpected = this.roster.clusterId !== "" || this.settings.join.length === 0;
    const isOurs = isExpected && this.learn(caller);
    this.isGreeted ||= isOurs;
    const isWelcome = isJoining && (isOurs || caller.roster.clusterId === "");
    const keeper = this.leading;
    if (!isWelcome || keeper === undefined || isBanned(keeper.roster, caller.host.id))
      return NOT_ADMITTED;
    return keeper.admit(caller);
  }

  /** Asks all hosts which are lost; if confirmed and needed, founds a new etcd on this one. */
  async recover(isConfirmed: boolean): Promise<Loss> {
    if (this.roles.sole !== undefined) {
      const advice = "if stores are lost, use `rutile ctl unsafe remove-failed-stores`";
      throw new TikvError("RUTILE:Host:Recover", `no other host has joined this one; ${advice}`);
    }
    let loss = await this.survey();
    // A host may only be restarting, and a leader outlives its majority by a lease.
    if (loss.lost.length > 0) loss = await sleep(SILENT_MS).then(() => this.survey());
    if (isConfirmed && loss.isForced) {
      const { lost } = loss;
      await this.roles.beginRestore(refounded(this.roster, this.id, lost));
      const addresses = lost.map(({ address }) => address);
      this.deps.logger.warn("pd goes on from this host's copy of its data", { lost: addresses });
      this.wake();
    }
    return loss;
  }

  private async survey(): Promise<Loss> {
    const reports = await this.meetAll();
    const own = this.report();
    const loss = assessLoss(own.roster, own, [own, ...reports]);
    if (!loss.ok) throw new TikvError("RUTILE:Host:Recover", loss.error);
    return loss.value;
  }

  private get name(): string {
    return this.settings.name ?? `pd-${this.id.slice(0, 8)}`;
  }

  private get roster(): Roster {
    return this.roles.file?.roster ?? NO_ROSTER;
  }

  /** A voter knows it from etcd, and others from its last answer. */
  private get leaderAddress(): string {
    const { leader, roles } = this;
    if (roles.voter !== undefined) return roles.voter.leaderAddress() ?? "";
    const isFresh =
      leader !== undefined && this.deps.clock.monotonicMs() - leader.heardMs < SILENT_MS;
    return isFresh ? leader.address : "";
  }

  private async startSole(): Promise<void> {
    this.address = advertisedAddressOf(await this.roles.startSole());
  }

  private async awaitGreeting(): Promise<boolean> {
    for (
      let waitedMs = 0;
      waitedMs < GREETING_WAIT_MS && !this.isGreeted;
      waitedMs += QUICK_ROUND_MS
    ) {
      await sleep(QUICK_ROUND_MS);
      this.deps.signal.throwIfAborted();
    }
    return this.isGreeted;
  }

  private asFounder(file: HostFile): HostFile {
    const entries = [...this.settings.founders].map(([name, peer]) => `${name}=${peerUrlOf(peer)}`);
    const seat = { memberId: "", initialCluster: entries.join(), isVoter: true };
    return { ...file, roster: { ...NO_ROSTER, epoch: 1 }, seat, token: "founders" };
  }

  private async force(): Promise<void> {
    if (!(await this.recover(true)).isForced)
      this.deps.logger.warn(
        "force-new-cluster has no effect, because a majority of the PDs answers",
      );
  }

  private startRounds(): void {
    const run = async (): Promise<void> => {
      while (!this.deps.signal.aborted) {
        await this.round().catch((error: unknown) => this.onFailure(error));
        const isQuick =
          this.leaderAddress === "" || this.leader === undefined || isSettling(this.roster);
        const woken = new Promise<void>((resolve) => {
          this.wake = resolve;
        });
        if (!this.deps.signal.aborted)
          await Promise.race([woken, sleep(isQuick ? QUICK_ROUND_MS : ROUND_MS)]);
      }
      // If this fails, etcd tries it again when it stops.
      await this.yieldEtcd().catch(() => {});
    };
    this.loggedMs = this.deps.clock.monotonicMs();
    this.rounds ??= run();
  }

  private onFailure(error: unknown): void {
    if (this.deps.signal.aborted) return;
    if (!(error instanceof TikvError) || !PASSING.includes(error.code)) this.deps.onFatal(error);
    else this.warnAtTimes("this host cannot take its role yet", error.message);
  }

  private warnAtTimes(message: string, reason: string): void {
    const nowMs = this.deps.clock.monotonicMs();
    if (nowMs - this.loggedMs < LOG_MS) return;
    this.loggedMs = nowMs;
    this.deps.logger.warn(message, { reason });
  }

  private async round(): Promise<void> {
    const targets = this.targets();
    this.meetings.keepOnly(targets);
    for (const address of targets) {
      if (!this.meetings.isBusy(address))
        this.meet(address).catch((error) => this.onFailure(error));
    }
    if (this.leaderAddress !== "" && this.leader !== undefined)
      this.obstacle = "its leader does not answer";
    else this.warnAtTimes("this host waits for its cluster", this.obstacle);
    this.tellStandby();
    await this.roles.follow();
    await this.lead();
    await this.yieldEtcd();
  }

  private targets(): Set<string> {
    const { leader, leaderAddress } = this;
    const hosts = present(this.roster);
    const founders = hosts.filter(({ founds }) => founds).map(({ address }) => address);
    const isLost = leaderAddress !== leader?.address || this.meetings.isBusy(leaderAddress);
    const others = isLost ? [...this.hints, ...hosts.map(({ address }) => address)] : [];
    const silent = this.leading?.silentAddresses() ?? [];
    const targets = new Set([
      ...this.settings.join,
      ...founders,
      leaderAddress,
      ...others,
      ...silent,
    ]);
    for (const own of ["", this.address]) targets.delete(own);
    return targets;
  }

  /** Returns the reports of the hosts of this cluster that answer. */
  private async meetAll(): Promise<HostReport[]> {
    const others = present(this.roster).filter(({ id }) => id !== this.id);
    const reports = await Promise.all(others.map(({ address }) => this.meet(address)));
    this.deps.signal.throwIfAborted();
    return reports.filter((report) => report !== undefined);
  }

  private async meet(address: string): Promise<HostReport | undefined> {
    const isNew = this.roles.file?.seat === undefined && this.roster.clusterId === "";
    const met = await this.meetings.meet(address, this.report(), !isNew || this.mayJoin);
    if (this.deps.signal.aborted) return undefined;
    const isOurs = met.ok && met.value.report.host.id !== this.id && this.hear(met.value);
    const admission = met.ok ? met.value.admission : { isAdmitted: false, obstacle: met.error };
    if (isOurs && admission.isAdmitted) return met.value.report;
    if (this.leader?.address === address) this.leader = undefined;
    const obstacle = "obstacle" in admission ? admission.obstacle : undefined;
    if (obstacle?.isFinal === true && isNew) this.giveUp(obstacle.text);
    // What a leader says counts for more than the silence of others.
    if (obstacle !== undefined && (met.ok || this.hints.length === 0 || !isNew))
      this.obstacle = obstacle.text;
    return isOurs ? met.value.report : undefined;
  }

  /** Takes what an answer says. Returns whether it is of this host's cluster. */
  private hear({ admission, report }: Meeting): boolean {
    if (report.roster.clusterId === "")
      this.obstacle = `${report.host.address} has no cluster either; the first host starts without --join`;
    if (!this.learn(report)) return false;
    const { file } = this.roles;
    if (file === undefined) return false;
    // The leader of an earlier etcd has no say.
    if (!admission.isAdmitted || report.roster.epoch < file.roster.epoch) {
      if (file.roster.clusterId === "") this.judgeCluster(report.roster);
      return true;
    }
    // Versions that know no hosts must not found a cluster in this directory either.
    if (file.roster.clusterId === "")
      writeClusterNote(this.settings.dir, {
        clusterId: BigInt(report.roster.clusterId),
        prefix: OWN_PREFIX,
      });
    this.roles.save({ ...file, roster: report.roster });
    const seatBefore = file.seat;
    this.roles.takeSeat(admission.seat);
    this.leader = { address: report.host.address, heardMs: this.deps.clock.monotonicMs() };
    this.tellStandby();
    if (JSON.stringify(seatBefore) !== JSON.stringify(this.roles.file?.seat)) this.wake();
    return true;
  }

  /** Takes what any host of the cluster may say: where the others are, a new etcd, this host's removal. */
  private learn({ host, leader, roster }: HostReport): boolean {
    const own = this.roster;
    if (roster.clusterId === "") return false;
    if (roster.epoch < own.epoch) return roster.clusterId === own.clusterId;
    if (own.clusterId !== "" && own.clusterId !== roster.clusterId) {
      this.warnAtTimes("a host of another cluster has a known address", host.address);
      return false;
    }
    const { file } = this.roles;
    if (file !== undefined && isBanned(roster, this.id)) this.roles.save({ ...file, roster });
    this.checkRemoval(roster);
    if (file !== undefined && own.clusterId !== "" && roster.epoch > own.epoch)
      this.roles.save({ id: file.id, peerPort: file.peerPort, roster, droppedMemberId: "" });
    this.hints = [leader, host.address, ...present(roster).map(({ address }) => address)];
    return true;
  }

  private checkRemoval(roster: Roster): void {
    if (!isBanned(roster, this.id)) return;
    const text = `its directory has no place in cluster ${roster.clusterId} any more`;
    throw new TikvError("RUTILE:Host:Removed", text);
  }

  /** A store must know the key mode before it starts, or the first one to start would choose it. */
  private judgeCluster(roster: Roster): void {
    const keyMode = keyModeOf(roster);
    const refusal = keyMode === "" ? undefined : this.settings.whyNotKeyMode(keyMode);
    if (refusal !== undefined) this.giveUp(refusal);
    this.mayJoin = keyMode !== "" || !present(roster).some(({ hasStore }) => hasStore);
    if (!this.mayJoin) this.obstacle = "the first store has not started yet";
  }

  private giveUp(reason: string): never {
    removeHostFile(this.settings.dir);
    throw new TikvError("RUTILE:Host:Join", `cannot join: ${reason}`);
  }

  private tellStandby(): void {
    const { leaderAddress, obstacle, roster } = this;
    const voters = present(roster).filter(({ seat }) => seat === "voter");
    const clusterId = BigInt(roster.clusterId);
    this.roles.standby?.follow({ clusterId, voters, leaderAddress, obstacle });
  }

  private async lead(): Promise<void> {
    const { member, voter } = this.roles;
    if (member === undefined || voter?.leads() !== true) {
      this.keeper = undefined;
      return;
    }
    const deps = { ...this.deps, tls: this.settings.tls?.client };
    if (this.keeper?.pd !== voter)
      this.keeper = await RosterKeeper.open(this.report(), voter, member.api, deps);
    const { keeper } = this;
    const admission = await keeper.admit(this.report());
    this.hear({ admission, report: this.report() });
    await keeper.round();
  }

  /** A host that leaves or stops gives up the lead of etcd, so that nobody waits for that later. */
  private async yieldEtcd(): Promise<void> {
    const { member, voter } = this.roles;
    this.leadsEtcd =
      member !== undefined && voter !== undefined && (await member.api.status()).isLeader;
    const hosts = present(this.roster);
    const isLeaving = hosts.some(({ id, state }) => id === this.id && state === "leaving");
    if (!this.leadsEtcd || !(isLeaving || this.deps.signal.aborted)) return;
    // etcd takes no writes for a second if it hands over to a dead member.
    const silent = this.leading?.silentAddresses();
    const runs = (address: string): boolean =>
      silent === undefined ? address === this.leaderAddress : !silent.includes(address);
    const successor = hosts.find(
      ({ address, id, seat }) => id !== this.id && seat === "voter" && runs(address),
    );
    if (successor !== undefined) await member?.api.handOver(successor.memberId);
  }
}
