/**
 * Watches the members of etcd. PD's own requests go on undisturbed while a minority of them is dead, so
 * without this nobody would know that the next loss stops the cluster.
 */

import { hostOf, rethrowAssertion } from "../../../base/index.js";
import { firstFulfilled, startTimer, type Timer } from "../../../base/timers/index.js";
import { type etcdserverpb, methodInfo, toBigInt } from "../../../format/pb/index.js";
import { addressOf } from "../../../pd_client/index.js";
import { isSignedBy } from "../../../rpc/tls/index.js";
import type { EtcdFacts, EtcdMemberFacts, MemberFacts } from "../../tolerance/index.js";
import type { PdDeps } from "../deps.js";
import { ask, questionMs } from "../tolerance/ask.js";
import { type EtcdLink, STATUS } from "./etcd_link.js";
import { EtcdSpace } from "./etcd_space.js";

const MEMBER_LIST = methodInfo("etcdserverpb.Cluster", "MemberList");
const CHECK_MS = 10_000;
/** A member that fails this many checks in a row is logged, and again after so many more. */
const WARN_AT_MISSES = 2;
const REPEAT_MISSES = 60;

/** What was found at one address. */
interface Visit extends MemberFacts {
  readonly address: string;
  /** Of the member that has answered there, which behind a proxy the address does not tell. */
  readonly id: bigint | undefined;
}

function clientAddresses({ clientURLs }: etcdserverpb.IMember): string[] {
  return (clientURLs ?? []).flatMap((url) => addressOf(url) ?? []);
}

export class EtcdHealth {
  private readonly space: EtcdSpace;
  /** As etcd has named them last. */
  private members: readonly etcdserverpb.IMember[] = [];
  /** By name: in how many checks in a row a member has failed. */
  private misses: ReadonlyMap<string, number> = new Map();
  private isStopped = false;
  private timer: Timer | undefined;

  constructor(
    private readonly link: EtcdLink,
    private readonly deps: Pick<PdDeps, "clock" | "logger" | "metrics" | "tls">,
  ) {
    this.space = new EtcdSpace(link, deps);
  }

  start(): void {
    void this.space.start();
    if (this.link.options.isOwn) return;
    this.warnOfSharedAuthority();
    this.checkLater();
  }

  stop(): void {
    this.isStopped = true;
    this.space.stop();
    this.timer?.stop();
  }

  /** Asks all members now. Of PD's own etcd it only lists them: other hosts cannot reach them. */
  async facts(patience = 1): Promise<EtcdFacts> {
    const limitMs = questionMs(patience);
    const { endpoints, isOwn = false } = this.link.options;
    const { isNearQuota } = this.space;
    const lists = endpoints.map((address) => this.list(address, limitMs));
    const visiting = isOwn ? [] : endpoints.map((address, at) => this.visit(address, limitMs, lists[at]));
    // The first list is enough to go on, so that a frozen member is waited for only once.
    const named = lists.map(async (list) => (await list)?.members ?? Promise.reject());
    this.members = (await firstFulfilled(named).catch(rethrowAssertion)) ?? this.members;
    const listed = this.members;
    const further = isOwn ? [] : listed.flatMap(clientAddresses).filter((address) => !endpoints.includes(address));
    const visits = await Promise.all([...visiting, ...further.map((each) => this.visit(each, limitMs))]);
    const members = listed.map((member) => this.memberFacts(member, visits));
    return { isOwn, members, endpoints: visits.slice(0, visiting.length), isNearQuota };
  }

  private memberFacts(member: etcdserverpb.IMember, visits: readonly Visit[]): EtcdMemberFacts {
    const id = toBigInt(member.ID ?? 0);
    const addresses = clientAddresses(member);
    const [peerUrl = ""] = member.peerURLs ?? [];
    const answered = visits.find((visit) => visit.id === id);
    const visit = answered ?? visits.find(({ address }) => addresses.includes(address));
    // A member that has never started has neither a name nor client URLs.
    return {
      name: member.name || id.toString(16),
      host: hostOf(this.link.options.isOwn ? peerUrl : (addresses[0] ?? peerUrl)),
      isLearner: member.isLearner === true,
      isDown: answered === undefined,
      obstacle: answered?.obstacle,
      certificateEndMs: visit?.certificateEndMs,
    };
  }

  private async list(address: string, limitMs: number): Promise<etcdserverpb.MemberListResponse | undefined> {
    const reply = await this.link.callAt(address, MEMBER_LIST, {}, limitMs);
    return reply.ok ? reply.value : undefined;
  }

  private async visit(address: string, limitMs: number, listing = this.list(address, limitMs)): Promise<Visit> {
    const { tls } = this.link.options;
    const [list, status, shown] = await Promise.all([
      listing,
      this.link.callAt(address, STATUS, {}, limitMs),
      tls && ask(address, "/version", tls, limitMs),
    ]);
    // Some releases answer Status only to root; then the list has to do as a sign of life.
    const header = list?.header ?? (status.ok ? status.value.header : undefined);
    const ends = [shown?.certificateEndMs, tls?.certificates.current().texts.until?.date.getTime()];
    return {
      address,
      host: hostOf(address),
      id: header ? toBigInt(header.memberId ?? 0) : undefined,
      isDown: !header,
      // Among them is "no leader", from a member that is cut off from the others.
      obstacle: status.ok ? status.value.errors[0] : undefined,
      // The connection needs PD's certificate for etcd as much as the member's.
      certificateEndMs: tls && Math.min(...ends.map((endMs) => endMs ?? Infinity)),
    };
  }

  private checkLater(): void {
    this.timer = startTimer(() => void this.check(), CHECK_MS);
  }

  private async check(): Promise<void> {
    const { members } = await this.facts();
    if (this.isStopped) return;
    const { logger } = this.deps;
    const misses = new Map<string, number>();
    for (const { host, isDown, isLearner, name, obstacle } of members) {
      const before = this.misses.get(name) ?? 0;
      const reason = isDown ? "it does not answer" : obstacle;
      if (reason === undefined || isLearner) {
        if (before >= WARN_AT_MISSES) logger.info("an etcd member is back", { name, host });
        continue;
      }
      misses.set(name, before + 1);
      if ((before + 1) % REPEAT_MISSES !== WARN_AT_MISSES) continue;
      const advice = "start or replace it; `rutile ctl status` says whether another may fail";
      logger.warn("an etcd member is out of service", { name, host, reason, advice });
    }
    this.misses = misses;
    this.checkLater();
  }

  /** An etcd that lets PD in by a certificate of the clients' authority lets them in too. */
  private warnOfSharedAuthority(): void {
    const clients = this.deps.tls?.client.certificates.current().texts.ca;
    const { ca, cert = ca } = this.link.options.tls?.certificates.current().texts ?? {};
    if (clients === undefined || cert === undefined || !isSignedBy(cert, clients)) return;
    this.deps.logger.warn("etcd shares the CA of the cluster's clients", {
      risk: "unless etcd's users keep it out, an application's certificate can write PD's records",
      advice:
        "give etcd its own CA, and set etcd.ca-path, etcd.cert-path and " +
        "etcd.key-path (docs/operate/security.md, An external etcd)",
    });
  }
}
