/**
 * The leading PD's part of membership: it keeps the roster (the list of hosts) in etcd, admits hosts, and changes
 * etcd's members as rules/voters.ts decides.
 *
 * - A host is in the stored roster before it is admitted or gets a member, so the next leader knows it.
 * - Reads and changes of the roster run one at a time (`serial`). Each write is a compare-and-swap, because a deposed
 *   leader's keeper may still be running.
 * - Changes of members are not fenced, and one that fails may still take effect. So each is computed from a new read of
 *   etcd, and the next round starts from whatever has happened.
 *
 * It assumes that rules/machine.ts passes on no report of an expelled host or of another cluster. Which hosts are alive
 * is known only in memory, and each keeper learns it anew.
 */
import { type Clock, errorMessage, type Logger, rethrowAssertion } from "../../base/index.js";
import { Serial } from "../../base/timers/index.js";
import { rutilepb, toBigInt } from "../../format/pb/index.js";
import type { ElectedPd } from "../index.js";
import type { Versioned } from "./etcd/api.js";
import { OWN_PREFIX } from "./etcd/member.js";
import type { Member } from "./ports.js";
import { admit } from "./rules/admission.js";
import {
  type EtcdMember,
  type HostReport,
  isSame,
  type JoinVerdict,
  type LossVerdict,
  lineageField,
  type Obstacle,
  peerUrlOf,
  present,
  type Roster,
  SILENT_MS,
  votersOf,
  withHost,
  withState,
} from "./rules/roster.js";
import {
  assignmentOf,
  type MembershipStep,
  nextStep,
  type Presence,
  rosterWithRoles,
  type Topology,
  whyNotRemovable,
} from "./rules/voters.js";
import { rosterFromPb, rosterToPb } from "./wire.js";

/** PERSISTED: a rutilepb.Roster. */
export const ROSTER_KEY = `${OWN_PREFIX}/hosts`;
/** etcd refuses many steps for a few seconds. A step that fails for longer is worth a warning. */
const STUCK_MS = 30_000;

export interface KeeperDeps {
  readonly clock: Clock;
  readonly logger: Logger;
}

interface LastHeartbeat {
  readonly report: HostReport;
  readonly heardMs: number;
  readonly memberSinceMs: number;
  /** When another address first claimed its id. */
  readonly contestedMs?: number | undefined;
}

/** agent.ts discards it in the first round in which its PD does not lead. Its methods reject with RUTILE:Pd:Etcd. */
export class RosterKeeper {
  private stored: Versioned | undefined;
  private members: readonly EtcdMember[] = [];
  private readonly heard = new Map<string, LastHeartbeat>();
  private readonly serial = new Serial();
  private readonly ownId: string;
  private readonly ownAddress: string;
  private readonly wereSilent: readonly string[];
  private readonly startMs: number;
  private failingSinceMs: number | undefined;

  /** `kept` is the initial roster, used if etcd has none yet. */
  private constructor(
    private kept: Roster,
    own: HostReport,
    readonly pd: ElectedPd,
    private readonly api: Member["api"],
    private readonly deps: KeeperDeps,
  ) {
    this.ownId = own.host.id;
    this.ownAddress = own.host.address;
    this.wereSilent = own.roster.silentIds ?? [];
    this.startMs = deps.clock.monotonicMs();
  }

  static async open(own: HostReport, pd: ElectedPd, api: Member["api"], deps: KeeperDeps): Promise<RosterKeeper> {
    const first = { clusterId: `${pd.clusterId}`, epoch: own.roster.epoch, hosts: [] };
    const keeper = new RosterKeeper(first, own, pd, api, deps);
    await keeper.read();
    return keeper;
  }

  get epoch(): number {
    return this.kept.epoch;
  }

  /** The revision at which etcd has stored the roster; 0 before. */
  get revision(): number {
    return Number(toBigInt(this.stored?.revision ?? 0));
  }

  /** With the current etcd roles and unreachable hosts. */
  get roster(): Roster {
    const topology = this.topology();
    // A new leader inherits the list of unreachable hosts until it has its own. If such a host has recovered without
    // this side, the list shows that this side went on serving, and may have writes that the other lacks
    // (rules/lineage.ts). A change of leader must not erase that.
    const silentIds = present(this.kept)
      .map(({ id }) => id)
      .filter((id) => !topology.heard.has(id) && (this.hasWaited || this.wereSilent.includes(id)));
    return {
      ...rosterWithRoles(topology),
      ...lineageField(this.pd.lineage?.()),
      silentIds: silentIds.length === 0 ? undefined : silentIds,
    };
  }

  /**
   * Whether every host has reported or timed out. Until then no member is changed, because running hosts would look
   * silent: a healthy learner could be replaced, or a leaving voter removed without a check of the majority.
   */
  get hasHeardAll(): boolean {
    const { heard } = this.topology();
    return this.hasWaited || present(this.roster).every(({ id }) => heard.has(id));
  }

  silentAddresses(): string[] {
    const { heard } = this.topology();
    return present(this.kept).flatMap(({ address, id }) => (heard.has(id) ? [] : [address]));
  }

  async admit(report: HostReport): Promise<JoinVerdict> {
    const { host } = report;
    // This comes first, because `admit` overwrites the recorded address: a clone would take the original's record, and
    // be assigned its member.
    const twin = this.twinOf(report);
    if (twin !== undefined) return { isAdmitted: false, obstacle: twin };
    const asked = admit(this.kept, host);
    if (!asked.ok) return { isAdmitted: false, obstacle: asked.error };
    // Most reports change nothing, and need not wait for a step that is under way.
    if (!isSame(asked.value, this.kept)) {
      const obstacle = await this.serial.run(() => this.enter(report));
      if (obstacle !== undefined) return { isAdmitted: false, obstacle };
    }
    const heardMs = this.deps.clock.monotonicMs();
    const before = this.heard.get(host.id);
    const isSameMember = before?.report.host.memberId === host.memberId && this.isFresh(before);
    this.heard.set(host.id, {
      report,
      heardMs,
      memberSinceMs: isSameMember ? before.memberSinceMs : heardMs,
      contestedMs: before?.report.host.address === host.address ? before.contestedMs : undefined,
    });
    return { isAdmitted: true, seat: assignmentOf(host, this.topology()) };
  }

  /** Starts removing hosts. If that is not possible, returns the reason and changes nothing. */
  remove(ids: readonly string[], isCheck: boolean, verdict?: LossVerdict): Promise<string | undefined> {
    return this.serial.run(async () => {
      // The check and the write share one `serial` task. Otherwise two concurrent removals could each count on the host
      // that the other removes.
      const named = present(this.roster).filter(({ id }) => ids.includes(id));
      const refusal = named.length === 0 ? undefined : whyNotRemovable(ids, this.topology());
      if (refusal !== undefined || isCheck) return refusal;
      // An initial member whose host never reported is listed in `roster` only, and needs a record to be marked.
      const left = withState(named.reduce(withHost, this.kept), ids, "leaving");
      await this.write({ ...left, verdict: verdict ?? left.verdict });
      return undefined;
    });
  }

  /** Applies every membership change that is possible now. */
  round(): Promise<void> {
    return this.serial.run(async () => {
      await this.read();
      if (!this.hasHeardAll) return;
      for (let step = nextStep(this.topology()); step && this.pd.leads(); step = nextStep(this.topology())) {
        // A step that has timed out may have been applied, so no other follows before the next round has read etcd.
        if (!(await this.attempt(step))) break;
        await this.read();
      }
      const voters = votersOf(this.roster);
      for (const name of this.pd.memberNames())
        if (!voters.some((host) => host.name === name)) await this.pd.forget(name);
    });
  }

  private get hasWaited(): boolean {
    return this.deps.clock.monotonicMs() - this.startMs >= SILENT_MS;
  }

  /**
   * A known id at a new address is a host that has moved, or a clone of its directory. It waits until the old address
   * is silent, and is refused if that keeps reporting.
   */
  private twinOf({ host }: HostReport): Obstacle | undefined {
    const recorded = this.kept.hosts.find(({ id }) => id === host.id)?.address;
    if (recorded === undefined || recorded === host.address) return undefined;
    const heard = this.heard.get(host.id);
    const isOwn = host.id === this.ownId && host.address === this.ownAddress;
    // Before `hasWaited`, the original may be running and just not have reported to this leader yet.
    if (isOwn || (this.hasWaited && (heard === undefined || !this.isFresh(heard)))) return undefined;
    const nowMs = this.deps.clock.monotonicMs();
    const contestedMs = heard?.contestedMs ?? nowMs;
    if (heard !== undefined) this.heard.set(host.id, { ...heard, contestedMs });
    // A host that has moved quickly may still have a fresh or delayed report from its old address. Only a report from
    // there that arrives well after the first claim shows that two hosts run.
    const isFinal = heard !== undefined && heard.heardMs - contestedMs > SILENT_MS;
    return { text: `the leader waits until this host is silent at ${recorded}`, isFinal };
  }

  /** The leader always counts as alive, although its own reports may be delayed by etcd. */
  private isFresh({ heardMs, report }: LastHeartbeat): boolean {
    return report.host.id === this.ownId || this.deps.clock.monotonicMs() - heardMs < SILENT_MS;
  }

  private topology(): Topology {
    const nowMs = this.deps.clock.monotonicMs();
    const heard = new Map<string, Presence>();
    for (const [id, entry] of this.heard) {
      const { droppedMemberId, leadsEtcd } = entry.report;
      if (!this.isFresh(entry)) this.heard.delete(id);
      else heard.set(id, { droppedMemberId, leadsEtcd, memberAgeMs: nowMs - entry.memberSinceMs });
    }
    return { roster: this.kept, members: this.members, heard, leaderId: this.ownId };
  }

  private async read(): Promise<void> {
    // The get is linearizable, so the local member has applied all earlier changes when it lists the members. In the
    // other order, the list could lack a member that the last leader has added, and its host would be told to drop it.
    const stored = await this.api.get(ROSTER_KEY);
    this.members = await this.api.members();
    // Revision and roster change together. With the new revision alone, the next write would pass its compare-and-swap
    // and erase what another leader has stored.
    this.stored = stored;
    if (this.stored !== undefined) this.kept = rosterFromPb(rutilepb.Roster.decode(this.stored.value));
  }

  private async write(roster: Roster): Promise<void> {
    const value = rutilepb.Roster.encode(rosterToPb(roster)).finish();
    // `kept` changes only afterwards, because `admit` answers from it outside `serial`. If the write is applied but its
    // answer is lost, further writes fail on the old revision until the next `read`.
    this.stored = await this.api.replace(ROSTER_KEY, this.stored, value);
    this.kept = roster;
  }

  private async enter({ host }: HostReport): Promise<Obstacle | undefined> {
    // The roster may have changed while this waited in `serial`. If two hosts join at once, writing the rosters
    // computed before the wait would erase the first host, or miss that both have the same name.
    const admitted = admit(this.kept, host);
    if (!admitted.ok) return admitted.error;
    const isNew = !this.kept.hosts.some(({ id }) => id === host.id);
    const isSecond = isNew && host.hasStore && present(this.kept).filter((it) => it.hasStore).length === 1;
    const obstacle = isSecond ? await this.avoidTwoVoters() : undefined;
    if (obstacle !== undefined) return obstacle;
    await this.write(admitted.value);
    if (isNew) this.deps.logger.info("a host has joined", { address: host.address, name: host.name });
    return undefined;
  }

  /**
   * Keeps Regions from getting two voters, with which the loss of either store would stop them. It precedes the write
   * of the roster: after a crash in the other order, the host would no longer be new, and the setting would stay off.
   */
  private async avoidTwoVoters(): Promise<Obstacle | undefined> {
    const failure = await this.pd.changeConfig({ "replication.avoid-two-voters": true }).catch((error: unknown) => {
      rethrowAssertion(error);
      return errorMessage(error);
    });
    if (failure === undefined) return undefined;
    return { text: `PD cannot change its configuration: ${failure}`, isFinal: false };
  }

  private async attempt(step: MembershipStep): Promise<boolean> {
    const { clock, logger } = this.deps;
    const subject = "member" in step ? step.member.peerUrl : step.host.address;
    try {
      await this.make(step);
      logger.info("etcd membership is changing", { step: step.kind, subject });
      this.failingSinceMs = undefined;
      return true;
    } catch (error) {
      rethrowAssertion(error);
      this.failingSinceMs ??= clock.monotonicMs();
      if (clock.monotonicMs() - this.failingSinceMs < STUCK_MS) return false;
      this.failingSinceMs = undefined;
      const advice = "hosts must reach each other at their peer URLs";
      logger.warn("etcd membership cannot be changed", { step: step.kind, subject, advice }, error);
      if (errorMessage(error).includes("unhealthy cluster")) await this.letAnotherTry();
      return false;
    }
  }

  /**
   * Hands PD's leadership to another voter, so that another etcd member gets the request. A member answers "unhealthy
   * cluster" from its cached connection states, which it refreshes only when it connects. If every other voter's PD
   * sees the leader through its own member, etcd is healthy and that cache is stale.
   */
  private async letAnotherTry(): Promise<void> {
    const others = votersOf(this.roster).filter(({ id }) => id !== this.ownId);
    const [successor] = others;
    const areWell = others.every(({ id }) => Boolean(this.heard.get(id)?.report.leader));
    if (successor !== undefined && areWell) await this.pd.resign(successor.name);
  }

  private make(step: MembershipStep): Promise<void> {
    switch (step.kind) {
      case "add":
        return this.api.addLearner(peerUrlOf(step.host.peerAddress));
      case "promote":
        return this.api.promote(step.member.id);
      case "remove":
        return this.api.remove(step.member.id);
      case "move":
        return this.api.move(step.member.id, peerUrlOf(step.host.peerAddress));
      case "resign":
        return this.pd.resign(step.host.name);
      case "retire":
        return this.write(withState(this.kept, [step.host.id], "removed"));
    }
  }
}
