/** Three hosts on virtual time, each with a PD of default settings and a member of one etcd. */
import { status } from "@grpc/grpc-js";
import { defaultsOf, PD_FIELDS } from "../../../../src/base/config/index.js";
import { assert, err, NULL_METRICS, ok, Prng } from "../../../../src/base/index.js";
import { startTimer } from "../../../../src/base/timers/index.js";
import { etcdserverpb } from "../../../../src/format/pb/index.js";
import { Candidate } from "../../../../src/pd/server/election/candidate.js";
import { EtcdLink } from "../../../../src/pd/server/election/etcd_link.js";
import type { EtcdWire } from "../../../../src/pd/server/election/etcd_members.js";
import { OwnUrls } from "../../../../src/pd/server/member.js";
import { PD_DEFAULTS } from "../../../../src/pd/server/options.js";
import { SimHost } from "../../../sim/machine/host.js";
import { SimLoop } from "../../../sim/machine/loop.js";
import { useVirtualTimers } from "../../../sim/machine/timers.js";
import { SimEtcd } from "../../../sim/pd/etcd.js";
import { LogLines } from "../../../support/log_lines.js";

const { TxnRequest, TxnResponse } = etcdserverpb;
const NAMES = ["a", "b", "c"];
const LEADER_CHANGED = err({ status: status.UNAVAILABLE, message: "etcdserver: leader changed" });

export class Hosts {
  private readonly loop = new SimLoop();
  readonly machines = NAMES.map((name) => new SimHost(name, this.loop, new Prng(1n)));
  readonly pds: Candidate[] = [];
  /** Each way between a PD and etcd. */
  delayMs = 1;
  /** Returns how long etcd's disks take for a transaction. Writes keep their order, as in its log. */
  diskMs = (_isWrite: boolean): number => 0;
  private writtenUs = 0;
  /** For how long loading blocks a new leader. */
  loadMs = 0;
  silentMember: number | undefined;
  /** A PD whose requests arrive, and which gets no answer. */
  deafPd: number | undefined;
  /** Whether watches report nothing, without breaking. */
  areWatchesMute = false;
  /** How much longer the answer to a read takes than other messages. */
  readLagMs = 0;
  /** The transactions that only read, from all PDs. */
  reads = 0;
  private electedUs = 0;
  private keepsWrites = false;
  private readonly log = new LogLines();
  private readonly etcd = new SimEtcd(new SimHost("etcd", this.loop, new Prng(1n)));

  /** Runs `work` once PD 0 has led for a second and `phaseMs`. All PDs ask member 0. */
  static async with(phaseMs: number, work: (hosts: Hosts) => Promise<void>): Promise<void> {
    const hosts = new Hosts();
    const restore = useVirtualTimers(hosts.loop);
    try {
      for (const [at, machine] of hosts.machines.entries()) {
        machine.start();
        machine.afterUs(at * 70_000, () => hosts.startPd(at, machine));
      }
      await hosts.run(1000 + phaseMs);
      assert(hosts.leader === 0, "the first PD leads");
      await work(hosts);
    } finally {
      restore();
    }
  }

  get leader(): number | undefined {
    const serving = this.machines.flatMap((machine, at) =>
      machine.isUp && machine.peek(() => this.pds[at]?.term) ? [at] : [],
    );
    assert(serving.length <= 1, "no two PDs serve at once");
    return serving[0];
  }

  get terms(): number {
    return this.log.lines.filter(({ message }) => message === "pd leads").length;
  }

  /** Member 0 led etcd and is lost. Writes get no answer until the election; `keepsWrites`: they happen then. */
  loseEtcdLeader(electionMs: number, keepsWrites = false): void {
    this.silentMember = 0;
    this.electedUs = this.loop.nowUs + electionMs * 1000;
    this.keepsWrites = keepsWrites;
  }

  /** Writes a key as another user of this etcd does. */
  put(key: string): void {
    const request = TxnRequest.encode({ success: [{ requestPut: { key: Buffer.from(key), value: Buffer.of(1) } }] });
    this.etcd.txn(TxnRequest.decode(request.finish()));
  }

  /** Lets time pass; returns for how much of it no PD served. */
  async run(ms: number): Promise<number> {
    const { loop } = this;
    let [lastUs, idleUs] = [loop.nowUs, 0];
    await loop.run(loop.nowUs + ms * 1000, () => {
      if (this.leader === undefined) idleUs += loop.nowUs - lastUs;
      lastUs = loop.nowUs;
    });
    return idleUs / 1000;
  }

  private sender(pd: number, machine: SimHost): EtcdWire["send"] {
    const { etcd, loop } = this;
    return (member, given) =>
      new Promise((resolve) => {
        const request = TxnRequest.decode(TxnRequest.encode(given).finish());
        const apply = () => TxnResponse.decode(TxnResponse.encode(etcd.txn(request)).finish());
        const answer: typeof resolve = (reply) => {
          if (pd === this.deafPd || member === this.silentMember) return;
          machine.afterUs((this.delayMs + (isWrite ? 0 : this.readLagMs)) * 1000, () => resolve(reply));
        };
        const isWrite = request.success.some((op) => !op.requestRange);
        if (!isWrite) this.reads++;
        let dueUs = machine.localUs + (this.delayMs + this.diskMs(isWrite)) * 1000;
        if (isWrite) dueUs = this.writtenUs = Math.max(dueUs, this.writtenUs);
        loop.at(dueUs, () => {
          if (loop.nowUs >= this.electedUs) {
            if (member !== this.silentMember) answer(ok(apply()));
          } else if (!isWrite) {
            loop.at(this.electedUs, () => answer(LEADER_CHANGED));
          } else if (this.keepsWrites) loop.at(this.electedUs, apply);
        });
      });
  }

  private watcher(pd: number, machine: SimHost): EtcdWire["watch"] {
    return (member, { onResponse, ranges, signal }) => {
      const report: typeof onResponse = (response) => {
        if (this.areWatchesMute || pd === this.deafPd || member === this.silentMember) return;
        machine.afterUs(this.delayMs * 1000, () => onResponse(response));
      };
      this.etcd.watch({ ranges, signal, onResponse: report });
    };
  }

  private startPd(at: number, machine: SimHost): void {
    const leaseMs = defaultsOf(PD_FIELDS).lease * 1000;
    const link = new EtcdLink(
      { endpoints: NAMES, prefix: "/rutile", leaseMs, tls: undefined },
      {
        send: this.sender(at, machine),
        watch: this.watcher(at, machine),
        monotonicMs: () => machine.monotonicMs(),
        startDeadline: startTimer,
      },
    );
    const options = { ...PD_DEFAULTS, name: machine.name, dataDir: "" };
    const onFatal = (error: unknown): void => this.loop.fail(error);
    const pd = new Candidate(new OwnUrls(options, false), link, options, {
      openEngine: () => Promise.reject(new Error("the data is in etcd")),
      clock: machine,
      logger: this.log,
      metrics: NULL_METRICS,
      onFatal,
      // A term draws its seed while it loads.
      randomU32: () => {
        machine.pauseAtRead(0, this.loadMs * 1000);
        return 1;
      },
    });
    // A channel to the leader would be a real one.
    pd.forwarder.follow = () => undefined;
    this.pds[at] = pd;
    pd.start(new AbortController().signal).catch(onFatal);
  }
}
