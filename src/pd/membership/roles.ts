/**
 * Reconciles a host's roles with its state machine: a front end on PD's port, and an etcd member. The host file is
 * written first and the roles follow it, so crash recovery uses the same code path as normal operation.
 */
import { assert, EMPTY_BYTES, err, errorMessage, type Result, rethrowAssertion, TikvError } from "../../base/index.js";
import { Serial } from "../../base/timers/index.js";
import { rutilepb } from "../../format/pb/index.js";
import {
  advertisedAddressOf,
  type ElectedPd,
  isElectionKey,
  type Pd,
  type StandbyPd,
  withoutOldAddress,
} from "../index.js";
import { type Driver, errorOf } from "./driver.js";
import { OWN_PREFIX } from "./etcd/member.js";
import { ROSTER_KEY } from "./keeper.js";
import type { Front, HostDeps, HostPorts, Member, PdFronts } from "./ports.js";
import { isOnMovedHost } from "./rules/clones.js";
import { NO_COPY } from "./rules/loss.js";
import { type HostFile, memberKey } from "./rules/memory.js";
import type { EtcdConfig, HostSetup } from "./rules/phases.js";
import { type HostRecord, type Roster, recordOf } from "./rules/roster.js";
import { rosterFromPb, rosterToPb } from "./wire.js";

/** After this many consecutive failed starts, the failure counts as permanent. */
const STARTS_MAX = 3;
/**
 * etcd exits with this message when a leader expects entries that it lacks. Then it may also have forgotten votes. A
 * heartbeat for the member that had its address can end it in the same way.
 */
const LOST_LOG = /tocommit\(\d+\) is out of range/;

/** Returns the pairs of a new etcd with `roster`, from the copy of the last one. */
function carriedOver(copy: Map<string, Uint8Array>, roster: Roster): [string, Uint8Array][] {
  const before = rosterFromPb(rutilepb.Roster.decode(copy.get(ROSTER_KEY) ?? EMPTY_BYTES));
  const hasMoved = (address: string): boolean => isOnMovedHost(address, before, roster);
  copy.set(ROSTER_KEY, rutilepb.Roster.encode(rosterToPb(roster)).finish());
  return [...copy].flatMap(([key, value]) => {
    const path = key.slice(OWN_PREFIX.length);
    if (isElectionKey(path)) return [];
    return [[key, withoutOldAddress(path, value, BigInt(roster.clusterId), hasMoved)]];
  });
}

export class HostRoles {
  /** At most one of the three is set, and only once that front has started. */
  sole: Pd | undefined;
  standby: StandbyPd | undefined;
  voter: ElectedPd | undefined;
  member: Member | undefined;
  /** Of PD; empty until the first front has started. */
  address = "";
  private front: { readonly kind: keyof PdFronts; stop(): Promise<void> } | undefined;
  private runningKey: string | undefined;
  private readonly serial = new Serial();

  constructor(
    private readonly driver: Driver,
    private readonly setup: HostSetup,
    private readonly ports: HostPorts,
    private readonly deps: HostDeps,
  ) {}

  /** Opens PD's port, and starts no member. */
  prepare(): Promise<void> {
    return this.serially(() => this.openPort());
  }

  /** Starts and stops what it takes to match the machine. After a failure it may be called again. */
  follow(): Promise<void> {
    return this.serially(async () => {
      if (this.driver.machine.phase.kind === "moving") await this.beginMove();
      const { file, machine } = this.driver;
      if (machine.phase.kind !== "running" || file === undefined) return this.openPort();
      if (this.runningKey !== memberKey(file)) await this.stopMember();
      if (file.task === "restore" && this.member === undefined) this.ports.disk.wipeMember(file.roster.epoch);
      const member = file.seat && (this.member ?? (await this.startMember(file)));
      if (member !== undefined && file.task !== undefined) await this.finishTask(file, member);
      if (member === undefined || file.seat?.isVoter !== true) await this.openStandby();
      else if (this.front?.kind !== "voter") await this.openVoter(member);
    });
  }

  /** Drops a voter whose data directory is gone. If restarted, it would have forgotten its votes. */
  checkMemberData(): void {
    const { roster, seat } = this.driver.file ?? {};
    if (!roster || !seat?.isVoter || seat.memberId === "" || this.ports.disk.hasMember(roster.epoch)) return;
    this.giveUpMember("is gone");
  }

  /** Gives the state machine the roster stored in its etcd member, if any. Throws if this host was removed. */
  readStoredRoster(): void {
    const { file } = this.driver;
    if (file?.seat === undefined || !this.ports.disk.hasMember(file.roster.epoch)) return;
    const stored = this.ports.disk.readCopy(file.roster.epoch).get(ROSTER_KEY);
    if (stored === undefined) return;
    const roster = rosterFromPb(rutilepb.Roster.decode(stored));
    this.driver.tell((machine) => machine.onStoredRoster(roster));
    this.throwIfEnded();
  }

  /** Commits to a new etcd without `lost`, if the copy of this host can fill it. Rejects with RUTILE:Host:Recover. */
  rebootstrap(lost: readonly HostRecord[]): Promise<void> {
    const { epoch } = this.driver.machine.roster;
    return this.serially(async () => {
      this.throwIfEnded();
      if (this.driver.machine.roster.epoch > epoch) return;
      // The front end and the member must stay up to send the answer. Without a quorum the member writes nothing.
      if (!this.ports.disk.readCopy(epoch).has(ROSTER_KEY)) throw new TikvError("RUTILE:Host:Recover", NO_COPY);
      this.driver.tell((machine, inputs) => machine.onRebootstrap(lost, inputs));
    });
  }

  /** The signal has been aborted, so no work begins afterwards. */
  stop(): Promise<void> {
    return this.serial.run(async () => {
      await this.closeFront();
      await this.member?.stop();
    });
  }

  private throwIfEnded(): void {
    const { phase } = this.driver.machine;
    if (phase.kind === "ended") throw errorOf(phase.ending);
  }

  private serially<T>(work: () => Promise<T>): Promise<T> {
    return this.serial.run(() => {
      this.deps.signal.throwIfAborted();
      return work();
    });
  }

  /** Rejects if this host could not run an etcd member. */
  private async prepareEtcd(): Promise<EtcdConfig> {
    const { etcd } = this.ports;
    return { etcdMinor: await etcd.find(), peerPort: await etcd.peerPort() };
  }

  private async openPort(): Promise<void> {
    const { machine } = this.driver;
    if (machine.needsEtcdConfig) {
      const etcdConfig = await this.prepareEtcd();
      this.driver.tell(() => machine.onEtcdConfig(etcdConfig));
    }
    const { kind } = machine.phase;
    if (kind === "sole") this.sole ??= await this.open("sole", () => this.ports.fronts.sole());
    else if (kind !== "ended" && this.front === undefined) await this.openStandby();
  }

  /** Starts an etcd beside the sole PD, and only then commits to it. A failure changes nothing. */
  private async beginMove(): Promise<void> {
    const { disk } = this.ports;
    const { machine } = this.driver;
    const begin = async (): Promise<Result<HostFile, string>> => {
      const plan = machine.planMove(await this.prepareEtcd());
      if (!plan.ok) return plan;
      const { epoch } = plan.value.roster;
      disk.wipeMember(epoch);
      try {
        await (await this.startMember(plan.value)).serving(this.deps.signal);
      } catch (error) {
        await this.stopMember();
        disk.wipeMember(epoch);
        throw error;
      }
      return plan;
    };
    const begun = await begin().catch((error: unknown) => {
      rethrowAssertion(error);
      return err(errorMessage(error));
    });
    if (!begun.ok) this.deps.logger.warn("a host cannot join", { reason: begun.error });
    this.driver.tell(() => machine.onMoveBegun(begun));
  }

  /** The folder of the epoch before stays, as the last copy of what that etcd held. */
  private async finishTask(file: HostFile, member: Member): Promise<void> {
    await member.serving(this.deps.signal);
    if (file.task === "move") {
      await this.closeFront();
      await this.ports.fronts.move(member.options);
    } else {
      const copy = this.ports.disk.readCopy(file.roster.epoch - 1);
      await member.api.putAll(carriedOver(copy, file.roster));
    }
    this.driver.tell((machine) => machine.onTaskDone());
    this.deps.logger.info("pd keeps its data in a new etcd", { epoch: file.roster.epoch });
  }

  private async startMember(file: HostFile): Promise<Member> {
    const key = memberKey(file);
    assert(key !== undefined, "a member has an assignment");
    const current = (): HostFile | undefined => this.driver.file;
    this.member = await this.ports.etcd.start({
      name: this.setup.name,
      peerAddress: this.setup.peerAddress(file.peerPort),
      file: () => [current()].find((it) => it !== undefined && memberKey(it) === key) ?? file,
      onExit: (reason, failedStarts) => this.onMemberExit(reason, failedStarts),
    });
    this.runningKey = key;
    return this.member;
  }

  private giveUpMember(state: string): void {
    this.deps.logger.warn(`the data of this host's etcd ${state}; the host asks for a new member`);
    this.driver.tell((machine) => machine.onMemberLost());
  }

  private onMemberExit(reason: string, failedStarts: number): void {
    const { file } = this.driver;
    const { disk } = this.ports;
    if (file === undefined || memberKey(file) !== this.runningKey) return;
    if (LOST_LOG.test(reason)) {
      this.giveUpMember("is an old copy, or seems so after an address swap");
      return;
    }
    if (failedStarts < STARTS_MAX) return;
    // The member of a host that leaves ends when the leader removes it.
    if ((recordOf(file.roster, file.id)?.state ?? "up") !== "up") return;
    const { epoch } = file.roster;
    // A learner, or a member that has never run, holds nothing that others count on.
    const isSpare = file.seat?.isVoter === false || (!file.token && !disk.hasMember(epoch));
    // One that etcd has removed must not count as a voter, or no recovery would see the need for a new etcd.
    if (isSpare || reason.includes("permanently removed")) this.driver.tell((machine) => machine.onMemberLost());
    else if (failedStarts === STARTS_MAX) {
      const dir = disk.folderOf(epoch);
      const advice = `if ${dir} is damaged and the other voters run, move it aside and keep it, and restart this host`;
      this.deps.logger.error("etcd does not start", { reason, advice });
    }
  }

  private async stopMember(): Promise<void> {
    if (this.front?.kind === "voter") await this.openStandby();
    const { member } = this;
    await member?.stop();
    this.member = undefined;
    this.runningKey = undefined;
  }

  private async closeFront(): Promise<void> {
    const { front } = this;
    this.front = this.sole = this.standby = this.voter = undefined;
    await front?.stop();
  }

  private async open<P extends Pd>(kind: keyof PdFronts, start: () => Front<P>): Promise<P> {
    await this.closeFront();
    const { started, stop } = start();
    const pd = await started;
    this.front = { kind, stop };
    this.address = advertisedAddressOf(pd);
    return pd;
  }

  private async openStandby(): Promise<void> {
    this.standby ??= await this.open("standby", () => this.ports.fronts.standby());
  }

  /** Does not wait for a leader: without a majority, the host must still be able to change its role. */
  private async openVoter(member: Member): Promise<void> {
    await this.closeFront();
    const { started, stop } = this.ports.fronts.voter(member.options, this.setup.name);
    const front = { kind: "voter", stop } as const;
    this.front = front;
    started.then(
      (pd) => {
        if (this.front === front) this.voter = pd;
      },
      (error: unknown) => {
        rethrowAssertion(error);
        if (this.front === front) this.deps.onFatal(error);
      },
    );
  }
}
