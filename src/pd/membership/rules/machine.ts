/**
 * A host's state machine. It decides whether it bootstraps, joins, waits or stops, whom it calls, and what its
 * file says. Pure: ../agent.ts supplies time, answers and the state of the roles, and carries out the rest.
 *
 *   listening ─ nobody calls ─► sole ─ a host asks to join ─► moving ─┐
 *       │ a host calls           ▲ all of --join are empty            ▼
 *       └──────────────────► joining ───── the leader admits it ─► running ─► ended
 *   a start with a file of a cluster: asking ─ all were asked ────────┘
 *   a start with own data and --join: checking ─ no other host has data ─► sole
 *
 * A sole PD keeps its data in its directory; `moving` starts the etcd into which it migrates. The roster lists the
 * hosts of a cluster. Its epoch grows whenever the cluster gets a new etcd, as in a recovery from quorum loss. `seat`
 * is the etcd member assigned to a host, and the keeper (../keeper.ts) is the part of the leading PD that assigns it.
 *
 * Within one etcd, consensus prevents split-brain. This file covers what etcd cannot see:
 * - A host whose file names a cluster never becomes `sole`. An empty host with --join does so only on answers from all
 *   hosts of that list, never on a timeout.
 * - A host that restarts calls the others before it starts its member, in case it was expelled or is a clone.
 * - A member whose data is lost never starts again, because it could vote twice in one Raft term.
 * - A partition can still leave two sides serving, for example after a recovery that declared running hosts lost. So
 *   hosts keep comparing rosters, and when the sides meet, one ends (lineage.ts, sole.ts). `ended` is final.
 *
 * It assumes that ../driver.ts saves `file` synchronously after each input, and that ../roles.ts starts a member only
 * in `moving` and `running`. An answer may arrive in a later phase than the one in which the call was made.
 */
import { assert, clockGapText, err, ok, type Result, SNAPSHOTS_ADVICE } from "../../../base/index.js";
import { bootstrapListOf, whyNotBootstrapping } from "./bootstrap.js";
import { clockGapMs } from "./clocks.js";
import { elsewhereText, hasMoved, listsOthers, unlistedText } from "./clones.js";
import { Contacts } from "./contacts.js";
import { isReplacement, isSecondCluster, relationOf, replacedText, SET_ASIDE, secondClusterText } from "./lineage.js";
import {
  asInitialMember,
  bootstrapping,
  type HostFile,
  withAssignment,
  withMemberDropped,
  withoutAssignment,
} from "./memory.js";
import type { Ending, EtcdConfig, HostSetup, Inputs, Phase } from "./phases.js";
import { RELOCATION_WAIT_MS, relocatorOf } from "./relocation.js";
import {
  type HostRecord,
  type HostReport,
  isBanned,
  type JoinVerdict,
  keyModeOf,
  lineageField,
  type Meeting,
  NO_ROSTER,
  type Obstacle,
  present,
  type Roster,
  rebootstrapped,
  recordOf,
  SILENT_MS,
  votersOf,
  withNewsOf,
} from "./roster.js";
import { isChecking, judgeCaller, whyGivingWay, whyUndecided } from "./sole.js";
import { whyNotBeside, whyNotInCluster } from "./versions.js";

/** How long a starting host waits to be called by an existing cluster: more than a round plus a call's timeout. */
const GREETING_WAIT_MS = 4000;
/** Longer than the pauses between the calls of a leader, also to a host that it has expelled. */
const ELSEWHERE_MS = 15_000;
/** The most reachable hosts that a report lists. */
const SEEN_MAX = 16;
const SILENCE_ADVICE = "start that host, or fix the network to it";
const HALF_JOINED =
  "this directory has begun to join a cluster; name its hosts with --join, " +
  "or keep it, and bootstrap one on an empty directory";
/** A healthy cluster also lacks a leader for a moment, while it starts or elects one. That needs no advice. */
const ELECTION_MS = 15_000;
const LEADERLESS_ADVICE =
  "; start its other hosts, or fix the network; if their data is lost, run `rutile ctl host recover`";
const leaderlessText = (address: string, forMs: number): string =>
  `the cluster of ${address} has no leader to admit this host${forMs < ELECTION_MS ? " yet" : LEADERLESS_ADVICE}`;
/** A member that has a leader within reach has caught up in this time, unless their logs contradict each other. */
const FOLLOW_MS = 15_000;
const unfollowedText = (leader: string): string =>
  `${leader} leads without it; fix the network between the hosts' etcd ports; ${SNAPSHOTS_ADVICE}`;
const NOT_ADMITTED: JoinVerdict = { isAdmitted: false };

export class HostMachine {
  /**
   * Invariant: a change of this host's cluster, epoch or member is on disk before its roles follow it, and before
   * another host hears of it. Otherwise a crash could bring back a member that the host has reported as dropped.
   */
  file: HostFile | undefined;
  phase: Phase;
  /** Why it has no leader. */
  obstacle = "no host has answered yet";
  private readonly contacts = new Contacts();
  /** The time of the first tick, since which its port is open. */
  private openMs: number | undefined;
  /** The last answer of a leader. */
  private leader: { readonly address: string; readonly heardMs: number; readonly stretchedMs: number } | undefined;
  /** The last host that knew the cluster. */
  private seedPeer: HostReport | undefined;
  /** The last host of another cluster that it has met. */
  private stranger: { readonly report: HostReport; readonly atMs: number } | undefined;
  /** The last host of a side that has moved or was cloned. */
  private elsewhere: { readonly address: string; readonly atMs: number } | undefined;
  /** Since when it has been a voter that hears a leader, of which its own etcd member knows nothing. */
  private unfollowedMs: number | undefined;
  /** Since when no host that answers has known a leader. */
  private leaderlessMs: number | undefined;

  constructor(
    private readonly setup: HostSetup,
    file: HostFile | undefined,
  ) {
    const { initialMembers, hasOwnCluster, join, mayBeKnown } = setup;
    this.file = file;
    const isAlone = join.length === 0 && initialMembers.size === 0;
    if (file === undefined && hasOwnCluster && join.length > 0) this.phase = { kind: "checking" };
    else if (file === undefined && (hasOwnCluster || (isAlone && !mayBeKnown))) this.phase = { kind: "sole" };
    else if (file === undefined && join.length === 0) this.phase = { kind: "listening" };
    else if (this.roster.clusterId !== "") this.phase = { kind: "asking" };
    else if (file?.seat !== undefined) this.phase = { kind: "running" };
    else this.phase = { kind: "joining", mayJoin: false };
    if (this.phase.kind === "joining" && join.length === 0) this.obstacle = HALF_JOINED;
    if (isBanned(this.roster, setup.id)) this.endAsRemoved();
  }

  get roster(): Roster {
    return this.file?.roster ?? NO_ROSTER;
  }

  get hasHeardLeader(): boolean {
    return this.leader !== undefined;
  }

  /** The extended leader timeout of the other PDs while the cluster is slow, which this host adopts; else 0. */
  get stretchedMs(): number {
    return this.leader?.stretchedMs ?? 0;
  }

  /** Whether it waits for `onEtcdConfig`. Prerequisites of a join are checked before any host is called. */
  get needsEtcdConfig(): boolean {
    const { kind } = this.phase;
    if (kind !== "listening") return kind === "joining" && this.file === undefined;
    return this.setup.initialMembers.size > 0 && this.phase.etcdConfig === undefined;
  }

  /** Whether its calls ask the leader for admission, and tell an empty host of the cluster. */
  get isJoining(): boolean {
    return this.phase.kind === "joining" ? this.phase.mayJoin : !this.isSoleOfList;
  }

  /** As `isJoining`, for one call. The cluster that a clone was made of must not take it for a host that has moved. */
  asksAdmissionAt(target: string, address: string): boolean {
    const { roster, setup } = this;
    const isUnlisted =
      listsOthers(setup.join, { address, id: setup.id }, roster) && roster.hosts.some((it) => it.address === target);
    return this.isJoining && !isUnlisted;
  }

  /** Whether it is a single host with data, and so checks that no other host of --join has data. */
  get isSoleOfList(): boolean {
    return ["checking", "sole"].includes(this.phase.kind) && this.setup.join.length > 0;
  }

  /**
   * A voter knows it from etcd, and others from its last answer, so they trust a dead leader for SILENT_MS beyond its
   * stretched lease. Empty if it knows none.
   */
  leaderAddress({ monotonicMs, votersLeader }: Inputs): string {
    const { leader } = this;
    const isFresh = leader !== undefined && monotonicMs - leader.heardMs < SILENT_MS + leader.stretchedMs;
    return votersLeader ?? (isFresh ? leader.address : "");
  }

  report(inputs: Inputs): HostReport {
    const { file, setup } = this;
    const { address, etcdMinor, keyMode, soleClusterId, storeAddress } = inputs;
    const list = bootstrapListOf(setup.join, address);
    const seat = file?.seat;
    const host: HostRecord = {
      id: setup.id,
      name: setup.name,
      address,
      peerAddress: setup.peerAddress(file?.peerPort ?? 0),
      hasStore: setup.hasStore,
      storeAddress,
      keyMode,
      founds: setup.join.length === 0 || list?.[0] === address,
      memberId: seat?.memberId ?? "",
      etcdMinor,
      state: "up",
      seat: seat === undefined ? "none" : seat.isVoter ? "voter" : "learner",
    };
    const alone =
      soleClusterId === undefined
        ? NO_ROSTER
        : {
            clusterId: soleClusterId,
            epoch: 0,
            hosts: [host],
            ...lineageField(inputs.soleLineage),
          };
    const leader = this.leaderAddress(inputs);
    return {
      host,
      roster: inputs.keptRoster ?? file?.roster ?? alone,
      leader,
      droppedMemberId: file?.droppedMemberId ?? "",
      leadsEtcd: inputs.member.isLeader,
      wallMs: inputs.wallMs,
      foundingList: this.phase.kind === "joining" ? list : undefined,
      soleList: this.isSoleOfList ? setup.join : undefined,
      seen: leader === "" ? this.heardAddresses(inputs).slice(0, SEEN_MAX) : undefined,
      revision: inputs.member.revision,
      isMisplaced: inputs.member.isMisplaced,
      stretchedMs: inputs.stretchedMs,
    };
  }

  /** Returns the addresses to call in this round. `isLate` tells whether a call to one is still under way. */
  targets(inputs: Inputs, isLate: (address: string) => boolean): Set<string> {
    if (this.isSoleOfList) return new Set(this.setup.join.filter((it) => it !== inputs.address));
    if (!["joining", "asking", "running"].includes(this.phase.kind)) return new Set();
    const { roster } = this;
    const leader = this.leaderAddress(inputs);
    const isLost = leader !== this.leader?.address || isLate(leader);
    // Besides the leader and --join, a host always calls those that would bootstrap a cluster if they came back with an
    // empty disk (`founds`), so that they hear of this one within GREETING_WAIT_MS. Voters call each other to compare
    // clocks, and the leader calls the silent hosts, which may have recovered without it.
    const isRegular = ({ founds, id, seat }: HostRecord): boolean =>
      founds ||
      (seat === "voter" && this.file?.seat?.isVoter === true) ||
      inputs.keptRoster?.silentIds?.includes(id) === true;
    const hosts = present(roster).filter((host) => isLost || isRegular(host));
    const searched = isLost ? this.hints(inputs) : [];
    const targets = new Set([...this.setup.join, ...hosts.map(({ address }) => address)]);
    for (const address of [leader, ...searched]) targets.add(address);
    for (const own of ["", inputs.address]) targets.delete(own);
    return targets;
  }

  /** Returns the addresses of expelled hosts, which the leader probes periodically to detect split-brain. */
  splitBrainProbes({ keptRoster }: Inputs): string[] {
    if (keptRoster?.origin === undefined) return [];
    const taken = new Set(present(keptRoster).map(({ address }) => address));
    const ended = new Set(keptRoster.hosts.map(({ address }) => address));
    return [...ended].filter((address) => !taken.has(address) && !this.contacts.wasTried(address));
  }

  /** Returns where the other hosts are, as far as this one knows. */
  others(inputs: Inputs): HostRecord[] {
    const heard = this.contacts.reports(inputs.monotonicMs).map(({ host }) => host);
    return present(this.roster)
      .filter(({ id }) => id !== this.setup.id)
      .map((host) => ({
        ...host,
        address: heard.find(({ id }) => id === host.id)?.address ?? host.address,
      }));
  }

  /** Returns how far its wall clock is ahead of the voters', or behind if negative; 0 if it is near. */
  clockGapMs({ monotonicMs, wallMs }: Inputs): number {
    const clocks = votersOf(this.roster).flatMap(
      ({ id }) => (id === this.setup.id ? wallMs : this.contacts.clockOf(id, monotonicMs)) ?? [],
    );
    return clockGapMs(wallMs, clocks);
  }

  /** Whether it has met another voter since its start, if there is one. Until then its clock may be wrong. */
  get hasComparedClocks(): boolean {
    const others = votersOf(this.roster).filter(({ id }) => id !== this.setup.id);
    return others.length === 0 || others.some(({ id }) => this.contacts.knows(id));
  }

  /** Returns the current warnings, as messages with their reasons. */
  warnings(inputs: Inputs): (readonly [message: string, reason: string])[] {
    const { kind } = this.phase;
    const hasLeader = this.leader !== undefined && this.leaderAddress(inputs) !== "";
    const waits = !hasLeader && ["checking", "joining", "asking", "running"].includes(kind);
    const gapMs = this.clockGapMs(inputs);
    const { host, roster } = this.report(inputs);
    const { elsewhere, leader, unfollowedMs = inputs.monotonicMs } = this;
    const reasons = {
      "the etcd of this host does not follow the others":
        leader !== undefined && inputs.monotonicMs - unfollowedMs > FOLLOW_MS
          ? unfollowedText(leader.address)
          : undefined,
      "this host does not follow hosts that have moved or were cloned":
        waits && elsewhere !== undefined && inputs.monotonicMs - elsewhere.atMs < ELSEWHERE_MS
          ? elsewhereText(elsewhere.address)
          : undefined,
      "this host waits for its cluster": waits ? this.obstacle : undefined,
      "a host of another cluster has a known address":
        kind === "joining" ? undefined : this.strangerAt(inputs.monotonicMs),
      "this host cannot get an etcd member": host.seat === "none" ? whyNotBeside(host, roster) : undefined,
      "the clock of this host is wrong, so its PD does not lead":
        gapMs === 0 ? undefined : `it is ${clockGapText(gapMs)}; set the clock, for example with NTP`,
    };
    return Object.entries(reasons).flatMap(([message, reason]) =>
      reason === undefined ? [] : [[message, reason] as const],
    );
  }

  /** Returns whether this host is to bootstrap a new etcd, because all voters have new addresses. */
  isRelocating(nowMs: number): boolean {
    const { phase } = this;
    return phase.kind === "running" && nowMs - (phase.strandedMs ?? nowMs) >= RELOCATION_WAIT_MS;
  }

  onEtcdConfig(etcdConfig: EtcdConfig): void {
    const { phase } = this;
    if (phase.kind === "listening") this.phase = { ...phase, etcdConfig };
    else if (this.needsEtcdConfig) this.file = this.blankFile(etcdConfig);
  }

  onTick(inputs: Inputs): void {
    const { phase } = this;
    const { monotonicMs: nowMs } = inputs;
    this.contacts.forgetOld(
      nowMs,
      votersOf(this.roster).map(({ id }) => id),
    );
    this.openMs ??= nowMs;
    const hasListened = nowMs - this.openMs >= GREETING_WAIT_MS;
    const unlisted = this.unlistedVoter(inputs);
    if (unlisted !== undefined) this.end({ kind: "refused", text: unlistedText(unlisted) });
    else if (phase.kind === "listening" && hasListened) {
      if (this.setup.initialMembers.size === 0) this.phase = { kind: "sole" };
      else if (phase.etcdConfig !== undefined) {
        this.file = asInitialMember(this.blankFile(phase.etcdConfig), this.setup.initialMembers);
        this.phase = { kind: "running" };
      }
    } else if (phase.kind === "joining") this.foundIfAllAreEmpty(hasListened, inputs);
    else if (phase.kind === "checking") this.serveIfNoOtherDoes(hasListened, inputs);
    else if (phase.kind === "asking" && this.hasAskedAll(inputs)) this.phase = { kind: "running" };
    else if (phase.kind === "running") {
      const reports = [this.report(inputs), ...this.contacts.reports(nowMs)];
      // The choice must hold at every tick for RELOCATION_WAIT_MS. If the old addresses still reach the members, etcd
      // elects a leader in that time, and no new etcd is needed.
      const isChosen = relocatorOf(this.roster, reports) === this.setup.id;
      this.phase = {
        kind: "running",
        strandedMs: isChosen ? (phase.strandedMs ?? nowMs) : undefined,
      };
      if (this.leader !== undefined && this.leaderAddress(inputs) !== "") this.obstacle = "its leader does not answer";
      const hearsLeader = this.leaderAddress({ ...inputs, votersLeader: undefined }) !== "";
      const isUnfollowed = hearsLeader && this.file?.seat?.isVoter && !inputs.votersLeader;
      this.unfollowedMs = isUnfollowed ? (this.unfollowedMs ?? nowMs) : undefined;
    }
  }

  /** Handles a call from another host. Returns the answer, or undefined if that is up to the leader's keeper. */
  onCall(caller: HostReport, isJoining: boolean, inputs: Inputs): JoinVerdict | undefined {
    const { kind } = this.phase;
    if (caller.host.id === this.setup.id || kind === "ended" || kind === "checking") return NOT_ADMITTED;
    if (kind === "sole" || kind === "moving") return this.answerAlone(caller, isJoining, inputs);
    const hasCluster = caller.roster.clusterId !== "";
    if (kind === "listening" && hasCluster && isJoining) {
      this.phase = { kind: "joining", mayJoin: false };
    } else if (this.roster.clusterId === "" && (this.setup.join.length > 0 || !isJoining)) {
      // A host with --join trusts only the hosts in that list.
      if (hasCluster && isJoining) this.stranger = { report: caller, atMs: inputs.monotonicMs };
      return NOT_ADMITTED;
    }
    // The keeper checks neither the cluster id nor whether a host was expelled, so such callers must not reach it.
    const isOurs = hasCluster && this.learn(caller, inputs, isJoining);
    const isWelcome = isJoining && (isOurs || !hasCluster);
    const kept = inputs.keptRoster;
    return isWelcome && kept !== undefined && !isBanned(kept, caller.host.id) ? undefined : NOT_ADMITTED;
  }

  /** Handles the result of a call to `address`. */
  onAnswer(address: string, met: Result<Meeting, Obstacle>, inputs: Inputs): void {
    const { kind } = this.phase;
    if (this.isSoleOfList) this.hearAlone(address, met.ok ? met.value.report : undefined, inputs);
    if (kind !== "joining" && kind !== "asking" && kind !== "running") return;
    this.contacts.noteCall(address, met.ok ? met.value.report : undefined, inputs.monotonicMs);
    if (met.ok && met.value.report.host.id === this.setup.id) {
      // This host has called itself under another name, or two hosts run on copies of one directory. Both copies may
      // get here, so the roster decides: the one at the recorded address stays.
      const other = met.value.report.host.address;
      if (other !== inputs.address && this.isRecordedAt(other)) this.endAsClone(`the host that runs at ${other}`);
      return;
    }
    const isOurs = met.ok && this.hear(met.value, inputs);
    const admission = met.ok ? met.value.admission : { isAdmitted: false, obstacle: met.error };
    if (isOurs && admission.isAdmitted) return;
    if (this.leader?.address === address) this.leader = undefined;
    const obstacle = "obstacle" in admission ? admission.obstacle : undefined;
    if (obstacle === undefined) return;
    const recorded = isOurs ? recordOf(met.value.report.roster, this.setup.id)?.address : undefined;
    if (obstacle.isFinal && kind === "joining") this.giveUp(obstacle.text);
    else if (obstacle.isFinal && recorded !== undefined && recorded !== inputs.address)
      this.endAsClone(`the host that runs at ${recorded}`);
    // A leader's answer, or its absence, takes precedence over timeouts of other hosts.
    else if (met.ok || kind !== "joining" || this.isLastResort(address, inputs))
      this.obstacle = met.ok || obstacle.isFinal ? obstacle.text : `${obstacle.text}; ${SILENCE_ADVICE}`;
  }

  /** Handles the result of a call that did not request admission. */
  onLook(address: string, met: Result<Meeting, Obstacle>, inputs: Inputs): void {
    const report = met.ok ? met.value.report : undefined;
    this.contacts.noteCall(address, report, inputs.monotonicMs);
    const { clusterId } = this.roster;
    if (this.phase.kind === "running" && clusterId !== "" && report?.roster.clusterId === clusterId)
      this.learn(report, inputs, false);
  }

  /** Handles the answer of its own keeper. */
  onOwnAdmission(admission: JoinVerdict, inputs: Inputs): void {
    if (this.phase.kind === "running") this.hear({ admission, report: this.report(inputs) }, inputs);
  }

  /** Returns the file with which the sole PD's data moves into etcd, or why it cannot. */
  planMove(etcdConfig: EtcdConfig): Result<HostFile, string> {
    const { phase } = this;
    assert(phase.kind === "moving", "only a sole PD moves, and only for a caller");
    const { callerMinor, roster } = phase;
    const misfit = callerMinor && whyNotInCluster(callerMinor, etcdConfig.etcdMinor);
    if (misfit) return err(misfit);
    const file = { ...this.blankFile(etcdConfig), roster };
    return ok(bootstrapping(file, this.setup.peerAddress(file.peerPort), "move"));
  }

  /**
   * The etcd of `planMove` serves, or has failed; then the next host that asks gets the reason. The file is set only
   * now: once it names a cluster, the host cannot serve as a sole PD again, even if etcd never starts.
   */
  onMoveBegun(begun: Result<HostFile, string>): void {
    if (this.phase.kind !== "moving") return;
    this.phase = begun.ok ? { kind: "running" } : { kind: "sole", failure: begun.error };
    this.obstacle = "PD's data is being migrated to etcd";
    if (begun.ok) this.file = begun.value;
  }

  /**
   * Handles the roster that its etcd member holds, before a recovery or relocation. The last leader may have stored a
   * join or a removal and failed before announcing it. A new etcd built from the file alone would undo that change.
   */
  onStoredRoster(stored: Roster): void {
    const { file } = this;
    if (file === undefined || stored.epoch !== file.roster.epoch) return;
    this.file = { ...file, roster: withNewsOf(file.roster, stored) };
    if (isBanned(this.roster, this.setup.id)) this.endAsRemoved();
  }

  /** Commits to a new etcd from this host's copy, without the hosts `lost`. */
  onRebootstrap(lost: readonly HostRecord[], inputs: Inputs): void {
    const { file, setup } = this;
    assert(file !== undefined, "a host with a copy of PD's data has a file");
    assert(this.phase.kind !== "ended", "a host that has ended begins no new epoch");
    const found = [...this.others(inputs), { id: setup.id, address: inputs.address }];
    const hosts = file.roster.hosts.map((host) => ({
      ...host,
      address: found.find(({ id }) => id === host.id)?.address ?? host.address,
    }));
    const roster = rebootstrapped({ ...file.roster, hosts }, setup.id, lost, inputs.wallMs);
    // The epoch and the task are saved together. With the epoch alone, a restart would run PD on an etcd that has not
    // been filled yet.
    this.file = bootstrapping({ ...file, roster }, setup.peerAddress(file.peerPort), "restore");
    this.phase = { kind: "running" };
  }

  onTaskDone(): void {
    this.file &&= { ...this.file, task: undefined };
  }

  /**
   * Drops its member, which may have forgotten its votes and log. The file keeps the id, because the leader goes on
   * assigning that member until it has removed it. Then the host can get a new one.
   */
  onMemberLost(): void {
    this.file &&= withMemberDropped(this.file);
  }

  private blankFile({ peerPort }: EtcdConfig): HostFile {
    return withoutAssignment({ id: this.setup.id, peerPort }, NO_ROSTER);
  }

  private strangerAt(nowMs: number): string | undefined {
    const { stranger } = this;
    return stranger && nowMs - stranger.atMs < SILENT_MS ? stranger.report.host.address : undefined;
  }

  /** Whether a failed call to `address` is the best reason to show: that is the leader, or no host is heard. */
  private isLastResort(address: string, inputs: Inputs): boolean {
    return address === this.seedPeer?.leader || this.heardAddresses(inputs).length === 0;
  }

  private heardAddresses({ monotonicMs }: Inputs): string[] {
    return this.contacts.reports(monotonicMs).map(({ host }) => host.address);
  }

  /** Where else to ask. Hosts that have all moved know each other only from their calls. */
  private hints(inputs: Inputs): string[] {
    const { seedPeer } = this;
    if (seedPeer === undefined) return [];
    const { host, leader, roster } = seedPeer;
    const seen = this.contacts.reports(inputs.monotonicMs).flatMap((it) => it.seen ?? []);
    const listed = present(roster).map(({ address }) => address);
    return [leader, host.address, ...listed, ...this.heardAddresses(inputs), ...seen];
  }

  private isRecordedAt(address: string): boolean {
    return [this.roster, this.seedPeer?.roster ?? NO_ROSTER].some(
      (roster) => recordOf(roster, this.setup.id)?.address === address,
    );
  }

  /**
   * Returns the address of a voter of the original cluster, if this host seems to be a clone that reaches it: this host
   * has a new address, and --join lists only new ones. An entry of --join may be an alias of such a voter, so all
   * entries are tried first.
   */
  private unlistedVoter({ address, monotonicMs: nowMs }: Inputs): string | undefined {
    const { contacts, roster, setup } = this;
    if (!listsOthers(setup.join, { address, id: setup.id }, roster)) return undefined;
    const isAtHome = (report: HostReport | undefined): boolean =>
      report?.roster.clusterId === roster.clusterId &&
      votersOf(roster).some((it) => it.id === report.host.id && !hasMoved(report.host, roster));
    const mayBeListed = setup.join.some(
      (it) => it !== address && (!contacts.wasTried(it) || isAtHome(contacts.answerAt(it, nowMs))),
    );
    return mayBeListed ? undefined : contacts.reports(nowMs).find(isAtHome)?.host.address;
  }

  /** Returns whether this host has a new address, and has met a copy of `host`, which runs at its recorded one. */
  private isAmongClones(own: HostReport, { host }: HostReport): boolean {
    const { roster } = own;
    const before = this.contacts.addressOf(host.id) ?? host.address;
    return hasMoved(own.host, roster) && before !== host.address && recordOf(roster, host.id)?.address === host.address;
  }

  /**
   * Returns whether a restarted host may start its member without a leader's admission. It cannot always wait for one,
   * because after a restart of all hosts there is no leader until members run.
   *
   * Suppose that A and B were down, and C has recovered without them. If they started their members at once, they would
   * form a majority of the old etcd and serve beside C. By calling C first they learn that they are expelled. A failed
   * call counts too, or one dead host would block every restart.
   */
  private hasAskedAll(inputs: Inputs): boolean {
    const { seedPeer } = this;
    const recorded = recordOf(seedPeer?.roster ?? NO_ROSTER, this.setup.id)?.address;
    // At a new address this host may be a clone, and would run a second member with the original's id. If there is a
    // leader, the host waits for its admission, which comes only once the old address is silent.
    const isDoubtful = recorded !== undefined && recorded !== inputs.address;
    if (isDoubtful && this.contacts.reports(inputs.monotonicMs).some(({ leader }) => leader !== "")) return false;
    // A host in `checking` names no cluster yet. It may hold a restored backup that replaces this cluster.
    const answers = present(this.roster).flatMap(
      ({ address }) => this.contacts.answerAt(address, inputs.monotonicMs) ?? [],
    );
    if (answers.some(isChecking)) return false;
    return [...this.targets(inputs, () => true)].every((address) => this.contacts.wasTried(address));
  }

  /**
   * Bootstraps a cluster if this host is the first of the sorted --join, and all others answer that they are empty and
   * have the same list. Silence is not enough: a first host that returns with an empty disk during a partition would
   * bootstrap a second cluster.
   */
  private foundIfAllAreEmpty(hasListened: boolean, inputs: Inputs): void {
    const { address, monotonicMs: nowMs } = inputs;
    const list = bootstrapListOf(this.setup.join, address);
    if (list === undefined) return;
    const lack = whyNotBootstrapping(list, address, (at) => this.contacts.answerAt(at, nowMs));
    // A host that has seen a cluster gets its reason for waiting from that cluster.
    if (this.seedPeer !== undefined && lack !== undefined) return;
    const clusterHost = this.seedPeer?.host.address ?? this.strangerAt(nowMs);
    const obstacle =
      clusterHost === undefined
        ? lack
        : `${clusterHost} has a cluster; add that host to --join, or stop it and restart this one`;
    this.obstacle = obstacle ?? `${list[0]} is about to bootstrap it`;
    // Further hosts that --join does not name get the time to call.
    if (obstacle !== undefined || list[0] !== address || !hasListened) return;
    assert(this.roster.clusterId === "", "a host whose file names a cluster never bootstraps one");
    this.file = undefined;
    this.phase = { kind: "sole" };
  }

  /**
   * Lets a host with data serve unless another host of --join may have data too. The others may start much later, so
   * silence delays it only for GREETING_WAIT_MS and one call. It keeps calling them as `sole`, and if two hosts with
   * data meet then, one ends in `hearAlone`.
   */
  private serveIfNoOtherDoes(hasListened: boolean, inputs: Inputs): void {
    const own = this.report(inputs);
    const obstacles = [...this.targets(inputs, () => true)].map((address) => {
      const other = this.contacts.answerAt(address, inputs.monotonicMs);
      if (other !== undefined) return other.host.id === own.host.id ? undefined : whyUndecided(own, other);
      return hasListened && this.contacts.wasTried(address) ? undefined : `${address} has not answered yet`;
    });
    const obstacle = obstacles.find(Boolean);
    if (obstacle === undefined) this.phase = { kind: "sole" };
    else this.obstacle = obstacle;
  }

  private hearAlone(address: string, other: HostReport | undefined, inputs: Inputs): void {
    this.contacts.noteCall(address, other, inputs.monotonicMs);
    if (other === undefined || other.host.id === this.setup.id) return;
    const text = whyGivingWay(this.report(inputs), other);
    if (text !== undefined) this.end({ kind: "conflict", text });
  }

  private answerAlone(caller: HostReport, isJoining: boolean, inputs: Inputs): JoinVerdict {
    const { phase } = this;
    const own = this.report(inputs);
    if (own.roster.clusterId === "") return NOT_ADMITTED;
    const verdict = judgeCaller(own, caller, isJoining);
    if (verdict.kind === "stop") this.end({ kind: "conflict", text: verdict.text });
    if (verdict.kind !== "move") return NOT_ADMITTED;
    const answer = (text: string, isFinal: boolean): JoinVerdict => ({
      isAdmitted: false,
      obstacle: { text: `${inputs.address}${text}`, isFinal },
    });
    if (this.setup.isInMemory) return answer(": its data is in memory; start it without --memory", true);
    if (phase.kind === "sole" && phase.failure !== undefined) {
      this.phase = { kind: "sole" };
      return answer(`: ${phase.failure}`, true);
    }
    // An empty caller has epoch 0. If this PD was rebuilt for a cluster that lost all voters, the caller still has the
    // epoch of the lost etcd, and the new one must supersede it.
    const roster = { ...own.roster, epoch: caller.roster.epoch + 1 };
    if (phase.kind === "sole") this.phase = { kind: "moving", roster, callerMinor: caller.host.etcdMinor };
    return answer(" starts its etcd", false);
  }

  /** Processes an answer. Returns whether it comes from this host's cluster. */
  private hear({ admission, report }: Meeting, inputs: Inputs): boolean {
    const { host, roster } = report;
    if (roster.clusterId === "") {
      const advice = "give all hosts a --join that names them all, or start the first without it";
      if (isChecking(report)) this.obstacle = `${host.address} has data, and is starting`;
      else if (this.phase.kind === "joining" && this.seedPeer === undefined)
        this.obstacle = `${host.address} has no cluster either; ${advice}`;
      return false;
    }
    if (!this.learn(report, inputs, false)) return false;
    // Read after `learn`, which replaces the file when the report is of a newer etcd.
    const { file, phase } = this;
    // `learn` has set `seedPeer` unless the report is of a superseded etcd. That etcd may still have a leader, or its
    // answer was delayed across a recovery. Its admission would take this host back to the old roster.
    const hasSay = this.seedPeer === report;
    if (file === undefined || !hasSay) return true;
    const nowMs = inputs.monotonicMs;
    const leaderlessMs = this.leaderlessMs ?? nowMs;
    this.leaderlessMs = report.leader === "" ? leaderlessMs : undefined;
    if (admission.isAdmitted) {
      this.file = withAssignment({ ...file, roster }, admission.seat, inputs.hasMember);
      const { stretchedMs = 0 } = report;
      this.leader = { address: host.address, heardMs: inputs.monotonicMs, stretchedMs };
      if (phase.kind !== "running") this.phase = { kind: "running" };
    } else if (phase.kind === "joining") {
      if (report.leader === "") this.obstacle = leaderlessText(host.address, nowMs - leaderlessMs);
      this.judgeCluster(roster);
    }
    return true;
  }

  /** Processes the report of any host with a cluster: addresses, a new etcd, or the removal of this host. */
  private learn(report: HostReport, inputs: Inputs, isCaller: boolean): boolean {
    const own = this.report(inputs);
    const relation = relationOf(own, report, this.setup.join);
    const { file } = this;
    switch (relation.kind) {
      case "stranger":
        this.stranger = { report, atMs: inputs.monotonicMs };
        if (isCaller && own.roster.clusterId !== "" && isSecondCluster(own, report, this.setup.join))
          this.end({ kind: "conflict", text: secondClusterText(own, report) });
        else if (this.isReplacedBy(own, report, isCaller))
          this.end({ kind: "conflict", text: replacedText(own, report) });
        return false;
      case "elsewhere":
        this.elsewhere = { address: report.host.address, atMs: inputs.monotonicMs };
        return false;
      case "conflict":
        this.end(relation);
        return false;
      case "removed":
        // With this roster saved, a restart ends in the constructor, even if no other host is reachable then.
        this.file = file && { ...file, roster: report.roster };
        this.endAsRemoved(report.roster);
        return false;
      case "ahead":
        // Its member belongs to the superseded etcd, and must stop so that it adds to no majority there.
        this.file = file && withoutAssignment(file, report.roster);
        this.seedPeer = report;
        break;
      case "same":
        if (this.isAmongClones(own, report)) {
          this.endAsClone(`a host of the cluster that runs at ${report.host.address}`);
          return false;
        }
        this.seedPeer = report;
        break;
      case "behind":
        break;
    }
    if (report.host.id !== this.setup.id) this.contacts.noteHost(report, inputs.monotonicMs);
    return true;
  }

  /** A running cluster yields only to a restore that other hosts have joined: a single host may be a mistake. */
  private isReplacedBy(own: HostReport, other: HostReport, isCaller: boolean): boolean {
    return isReplacement(other, own, isCaller) && (this.phase.kind === "asking" || other.roster.epoch > 0);
  }

  /** A store must know the key mode before it starts, or the first one to start would choose it. */
  private judgeCluster(roster: Roster): void {
    const keyMode = keyModeOf(roster);
    const refusal = keyMode === "" ? undefined : this.setup.whyNotKeyMode(keyMode);
    const mayJoin = keyMode !== "" || !present(roster).some(({ hasStore }) => hasStore);
    this.phase = { kind: "joining", mayJoin };
    if (refusal !== undefined) this.giveUp(refusal);
    if (!mayJoin) this.obstacle = "the first store has not started yet";
  }

  private giveUp(reason: string): void {
    this.file = undefined;
    this.end({ kind: "refused", text: `cannot join: ${reason}` });
  }

  private endAsRemoved({ clusterId } = this.roster): void {
    this.end({
      kind: "removed",
      text: `its directory no longer belongs to cluster ${clusterId}`,
    });
  }

  private endAsClone(original: string): void {
    const advice = `to add a host, ${SET_ASIDE}, and start this one again`;
    const text = `this directory is a copy of ${original}; ${advice}`;
    this.end({ kind: "conflict", text });
  }

  private end(ending: Ending): void {
    if (this.phase.kind !== "ended") this.phase = { kind: "ended", ending };
  }
}
