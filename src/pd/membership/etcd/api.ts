/** The calls by which a host administers its etcd member. Each is sent once, unlike those of PD's data. */
import { TikvError, utf8 } from "../../../base/index.js";
import {
  etcdserverpb,
  fromBigInt,
  type MethodInfo,
  methodInfo,
  toBigInt,
  type Wire64,
} from "../../../format/pb/index.js";
import { EtcdLink, type EtcdOptions, TxnLimits } from "../../index.js";
import type { EtcdMember } from "../rules/roster.js";

const TIMEOUT_MS = 3000;
const DEFRAGMENT_TIMEOUT_MS = 120_000;
const RANGE = methodInfo("etcdserverpb.KV", "Range");
const TXN = methodInfo("etcdserverpb.KV", "Txn");
const { AlarmAction } = etcdserverpb.AlarmRequest;

const hexOf = (id: Wire64): string => toBigInt(id).toString(16);
const idOf = (hex: string): Wire64 => fromBigInt(BigInt(`0x${hex}`));

export interface MemberStatus {
  readonly isLeader: boolean;
  /** Of the newest change that it has applied. */
  readonly revision: number;
  readonly sizeBytes: number;
  readonly usedBytes: number;
  /** Whether this member has stopped all writes because its file is too large. */
  readonly isFull: boolean;
}

export interface Versioned {
  readonly value: Uint8Array;
  readonly revision: Wire64;
}

/** Each method rejects with RUTILE:Pd:Etcd; a change may happen all the same. */
export class EtcdApi {
  private readonly link: EtcdLink;

  /** Keys are given whole, whatever the prefix of `options`. */
  constructor(options: EtcdOptions) {
    this.link = new EtcdLink({ ...options, prefix: "" });
  }

  /** A linearizable read, so this member's later answers are up to date. */
  async get(key: string): Promise<Versioned | undefined> {
    // An etcd above its quota answers this, but may refuse even a transaction that only reads.
    const [pair] = (await this.call(RANGE, { key: utf8(key) })).kvs;
    return pair && { value: pair.value, revision: pair.modRevision };
  }

  /** Compare-and-swap: writes only if the key is unchanged since it was `seen`. */
  async replace(name: string, seen: Versioned | undefined, value: Uint8Array): Promise<Versioned> {
    const { header, succeeded } = await this.call(TXN, {
      compare: [this.link.isUnchanged(name, seen && { modRevision: seen.revision })],
      success: [this.link.set(name, value)],
    });
    if (!succeeded) throw new TikvError("RUTILE:Pd:Etcd", `another PD has changed ${name}`);
    return { value, revision: header?.revision ?? 0 };
  }

  async putAll(pairs: Iterable<readonly [key: string, value: Uint8Array]>): Promise<void> {
    const ops = [...pairs].map(([key, value]) => this.link.set(key, value));
    for (let at = 0; at < ops.length;) {
      const success = [...new TxnLimits().take(ops, at)];
      await this.call(TXN, { success });
      at += success.length;
    }
  }

  async members(): Promise<EtcdMember[]> {
    const { members } = await this.call(methodInfo("etcdserverpb.Cluster", "MemberList"), {});
    return members.map(({ ID, isLearner, name, peerURLs: [peerUrl = ""] }) => {
      return { id: hexOf(ID), name, peerUrl, isLearner };
    });
  }

  async addLearner(peerUrl: string): Promise<void> {
    const request = { peerURLs: [peerUrl], isLearner: true };
    await this.call(methodInfo("etcdserverpb.Cluster", "MemberAdd"), request);
  }

  /** etcd refuses a learner that has not caught up. */
  async promote(id: string): Promise<void> {
    await this.call(methodInfo("etcdserverpb.Cluster", "MemberPromote"), { ID: idOf(id) });
  }

  async remove(id: string): Promise<void> {
    await this.call(methodInfo("etcdserverpb.Cluster", "MemberRemove"), { ID: idOf(id) });
  }

  async move(id: string, peerUrl: string): Promise<void> {
    const request = { ID: idOf(id), peerURLs: [peerUrl] };
    await this.call(methodInfo("etcdserverpb.Cluster", "MemberUpdate"), request);
  }

  /** Only the leader of etcd can. */
  async handOver(id: string): Promise<void> {
    await this.call(methodInfo("etcdserverpb.Maintenance", "MoveLeader"), { targetID: idOf(id) });
  }

  async status(): Promise<MemberStatus> {
    const status = await this.call(methodInfo("etcdserverpb.Maintenance", "Status"), {});
    return {
      isLeader: hexOf(status.leader) === hexOf(status.header?.memberId ?? 0),
      revision: Number(toBigInt(status.header?.revision ?? 0)),
      sizeBytes: Number(toBigInt(status.dbSize)),
      usedBytes: Number(toBigInt(status.dbSizeInUse)),
      isFull: status.errors.some((text) => text.includes("NOSPACE")),
    };
  }

  /** Rewrites this member's file without its free pages. It answers nothing meanwhile. */
  async defragment(): Promise<void> {
    await this.call(methodInfo("etcdserverpb.Maintenance", "Defragment"), {}, DEFRAGMENT_TIMEOUT_MS);
  }

  /** Lets etcd write again. A member that is still full raises its alarm anew. */
  async disarm(): Promise<void> {
    const method = methodInfo("etcdserverpb.Maintenance", "Alarm");
    const { alarms } = await this.call(method, { action: AlarmAction.GET });
    for (const { alarm, memberID } of alarms) {
      if (alarm === etcdserverpb.AlarmType.NOSPACE)
        await this.call(method, { action: AlarmAction.DEACTIVATE, alarm, memberID });
    }
  }

  close(): void {
    this.link.close();
  }

  private async call<Request, Response>(
    method: MethodInfo<Request, unknown, never, Response>,
    request: Request,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Response> {
    const address = this.link.options.endpoints[0] as string;
    const reply = await this.link.callAt(address, method, request, timeoutMs);
    if (reply.ok) return reply.value;
    throw new TikvError("RUTILE:Pd:Etcd", `this host's etcd: ${reply.error.message}`);
  }
}
