/**
 * Runs what the host's file calls for: a front on PD's port, and a member of etcd. The file is written
 * first and the roles follow it, so a start after a kill takes the same way as a running host.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { assert, TikvError } from "../base/index.js";
import { formatAddress } from "../config/index.js";
import { rutilepb } from "../pb/index.js";
import { type ElectedPd, isElectionKey, type Pd, type StandbyPd } from "../pd/index.js";
import { readDatabase } from "./etcd/database.js";
import { databaseIn, freeAddress, hasMemberData, OWN_PREFIX, OwnMember } from "./etcd/member.js";
import { findEtcd } from "./etcd/program.js";
import { type HostFile, writeHostFile } from "./host_file.js";
import { ROSTER_KEY } from "./keeper.js";
import type { Front, HostDeps, HostSettings, PdFronts } from "./ports.js";
import { peerUrlOf, type Roster, type Seat } from "./rules/roster.js";
import { OWN_MEMBER } from "./rules/seats.js";
import { Turns } from "./turns.js";
import { rosterToPb } from "./wire.js";

/** A member that fails to start so often in a row will not start. */
const STARTS_MAX = 3;

/** Tells the members apart that a host has in its life. */
function memberKey({ roster, seat, token }: HostFile): string | undefined {
  return seat && `${roster.epoch}/${token ?? seat.memberId}`;
}

export class HostRoles {
  /** At most one of the three is set, and only once that front has started. */
  sole: Pd | undefined;
  standby: StandbyPd | undefined;
  voter: ElectedPd | undefined;
  member: OwnMember | undefined;
  private front: { readonly kind: keyof PdFronts; stop(): Promise<void> } | undefined;
  private runningKey: string | undefined;
  private readonly turns = new Turns();

  /** `file` is undefined until the host has to do with others. */
  constructor(
    public file: HostFile | undefined,
    private readonly name: () => string,
    private readonly settings: HostSettings,
    private readonly fronts: PdFronts,
    private readonly deps: HostDeps,
  ) {}

  /** Writes the file, unless it stays as it is. */
  save(file: HostFile): void {
    if (JSON.stringify(file) !== JSON.stringify(this.file)) writeHostFile(this.settings.dir, file);
    this.file = file;
  }

  peerAddress({ peerPort }: Pick<HostFile, "peerPort">): string {
    const { peerAdvertised, peerListen } = this.settings;
    const port = peerAdvertised.port || peerListen.port || peerPort;
    return formatAddress({ host: peerAdvertised.host, port });
  }

  /** Returns the file of a new host. Rejects if this one could not run a member of etcd. */
  async newFile(id: string, roster: Roster): Promise<HostFile> {
    await findEtcd(this.settings.etcdProgram);
    const { port: peerPort } = await freeAddress(this.settings.peerListen);
    return { id, peerPort, roster, droppedMemberId: "" };
  }

  /** Returns `file` for the only member of a new etcd, which begins with `task`. */
  founding(file: HostFile, task: HostFile["task"]): HostFile {
    const initialCluster = `${OWN_MEMBER}=${peerUrlOf(this.peerAddress(file))}`;
    const seat = { memberId: "", initialCluster, isVoter: true };
    return { ...file, seat, token: `${file.id}-${file.roster.epoch}`, droppedMemberId: "", task };
  }

  /** Takes the seat that the leader gives, or gives up the member if there is none. */
  takeSeat(given: Seat | undefined): void {
    const file = this.mustFile();
    const own = file.seat;
    // A founder learns the id of its member from the leader.
    const isOwn = own !== undefined && ["", given?.memberId].includes(own.memberId);
    if (given !== undefined && isOwn) {
      this.save({ ...file, seat: { ...given, initialCluster: own.initialCluster } });
    } else if (own !== undefined) this.dropMember();
    else if (given !== undefined && given.memberId !== file.droppedMemberId && !this.member) {
      this.wipe(file);
      this.save({ ...file, seat: given, token: undefined });
    }
  }

  /** Gives up a voter whose folder is gone. Started anew, it would have forgotten its votes. */
  checkMemberData(): void {
    const { file } = this;
    if (!file?.seat?.isVoter || file.seat.memberId === "" || hasMemberData(this.dirOf(file)))
      return;
    this.deps.logger.warn("the data of this host's etcd is gone; the host asks for a new member");
    this.dropMember();
  }

  startSole(): Promise<Pd> {
    return this.inTurn(async () => (this.sole = await this.open("sole", () => this.fronts.sole())));
  }

  startStandby(): Promise<StandbyPd> {
    return this.inTurn(() => this.openStandby());
  }

  /** Starts the etcd of `file` beside the sole PD, and only then commits to it. A failure changes nothing. */
  beginMove(file: HostFile): Promise<void> {
    return this.inTurn(async () => {
      this.wipe(file);
      try {
        await (await this.startMember(file)).serving(this.deps.signal);
      } catch (error) {
        await this.stopMember();
        this.wipe(file);
        throw error;
      }
      this.save(file);
    });
  }

  /** Commits to a new etcd for `roster`, if the copy of this host can fill it. Rejects with RUTILE:Host:Recover. */
  beginRestore(roster: Roster): Promise<void> {
    return this.inTurn(async () => {
      const file = this.mustFile();
      if (file.roster.epoch >= roster.epoch) return;
      // The front must stay for the answer, and with it the member. Without a majority that writes nothing.
      if (!readDatabase(databaseIn(this.dirOf(file))).has(ROSTER_KEY))
        throw new TikvError("RUTILE:Host:Recover", "this host's etcd has not got PD's data yet");
      this.save(this.founding({ ...file, roster }, "restore"));
    });
  }

  /** Starts and stops what it takes to match the file. After a failure it may be called again. */
  follow(): Promise<void> {
    return this.inTurn(async () => {
      const { file } = this;
      if (file === undefined) return;
      if (this.runningKey !== memberKey(file)) await this.stopMember();
      if (file.task === "restore" && this.member === undefined) this.wipe(file);
      const member = file.seat && (this.member ?? (await this.startMember(file)));
      if (member !== undefined && file.task !== undefined) await this.finishTask(file, member);
      if (member === undefined || file.seat?.isVoter !== true) await this.openStandby();
      else if (this.front?.kind !== "voter") await this.openVoter(member);
    });
  }

  /** The signal has been aborted, so no work begins afterwards. */
  stop(): Promise<void> {
    return this.turns.take(async () => {
      await this.closeFront();
      await this.member?.stop();
    });
  }

  private inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.turns.take(() => {
      this.deps.signal.throwIfAborted();
      return work();
    });
  }

  private mustFile(): HostFile {
    assert(this.file !== undefined, "a host that has a member has a file");
    return this.file;
  }

  /** The folder of an earlier epoch stays, as the last copy of what that etcd held. */
  private dirOf({ roster }: HostFile, back = 0): string {
    return join(this.settings.dir, `etcd-${roster.epoch - back}`);
  }

  private wipe(file: HostFile): void {
    rmSync(this.dirOf(file), { recursive: true, force: true });
  }

  private dropMember(): void {
    const file = this.mustFile();
    const droppedMemberId = file.seat?.memberId ?? "";
    this.save({ ...file, seat: undefined, token: undefined, droppedMemberId });
  }

  private async finishTask(file: HostFile, member: OwnMember): Promise<void> {
    await member.serving(this.deps.signal);
    if (file.task === "move") {
      await this.closeFront();
      await this.fronts.move(member.options);
    } else {
      const copy = readDatabase(databaseIn(this.dirOf(file, 1)));
      copy.set(ROSTER_KEY, rutilepb.Roster.encode(rosterToPb(file.roster)).finish());
      await member.api.putAll(
        [...copy].filter(([key]) => !isElectionKey(key.slice(OWN_PREFIX.length))),
      );
    }
    this.save({ ...this.mustFile(), task: undefined });
    this.deps.logger.info("pd keeps its data in a new etcd", { epoch: file.roster.epoch });
  }

  private async startMember(file: HostFile): Promise<OwnMember> {
    assert(file.seat !== undefined, "a member has a seat");
    const { etcdProgram, leaseMs, peerListen, tls } = this.settings;
    const name = this.name();
    const named = (entry: string): string =>
      entry.startsWith(`${OWN_MEMBER}=`) ? name + entry.slice(OWN_MEMBER.length) : entry;
    this.member = await OwnMember.start(
      {
        ...{ name, leaseMs, token: file.token, peerTls: tls?.peers, dir: this.dirOf(file) },
        program: await findEtcd(etcdProgram),
        peerListen: { host: peerListen.host, port: peerListen.port || file.peerPort },
        peerUrl: peerUrlOf(this.peerAddress(file)),
        initialCluster: file.seat.initialCluster.split(",").map(named).join(),
      },
      { ...this.deps, onExit: (reason, starts) => this.onMemberExit(reason, starts) },
    );
    this.runningKey = memberKey(file);
    return this.member;
  }

  private onMemberExit(reason: string, failedStarts: number): void {
    const { file } = this;
    if (failedStarts < STARTS_MAX || file === undefined || memberKey(file) !== this.runningKey)
      return;
    // The member of a host that leaves ends when the leader removes it.
    if (file.roster.hosts.some(({ id, state }) => id === file.id && state !== "up")) return;
    const dir = this.dirOf(file);
    // A learner, or a member that has never run, holds nothing that others count on.
    const isSpare = file.seat?.isVoter === false || (!file.token && !hasMemberData(dir));
    if (isSpare) this.dropMember();
    else if (failedStarts === STARTS_MAX) {
      const advice = `if ${dir} is damaged and the other voters run, move it aside and restart this host`;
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
    return pd;
  }

  private async openStandby(): Promise<StandbyPd> {
    this.standby ??= await this.open("standby", () => this.fronts.standby());
    return this.standby;
  }

  /** Does not wait for a leader: without a majority, the host must still be able to change its role. */
  private async openVoter(member: OwnMember): Promise<void> {
    await this.closeFront();
    const { started, stop } = this.fronts.voter(member.options, this.name());
    const front = { kind: "voter", stop } as const;
    this.front = front;
    started.then(
      (pd) => {
        if (this.front === front) this.voter = pd;
      },
      (error: unknown) => {
        if (this.front === front) this.deps.onFatal(error);
      },
    );
  }
}
