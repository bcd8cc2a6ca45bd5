/** The calls by which a host tends its own member of etcd. PD's data takes another way (pd/server/election). */
import type { Client } from "@grpc/grpc-js";
import { MIB, TikvError, utf8 } from "../../../base/index.js";
import {
  etcdserverpb,
  fromBigInt,
  type MethodInfo,
  methodInfo,
  toBigInt,
  type Wire64,
} from "../../../format/pb/index.js";
import { callUnary, openChannel } from "../../../pd_client/index.js";
import type { ClientTls } from "../../../rpc/tls/index.js";
import type { EtcdMember } from "../rules/roster.js";

const TIMEOUT_MS = 3000;
const DEFRAGMENT_TIMEOUT_MS = 120_000;
/** Below etcd's default limits for one transaction. */
const BATCH_PAIRS = 100;
const BATCH_BYTES = MIB;
const { CompareResult, CompareTarget } = etcdserverpb.Compare;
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
  private readonly channel: Client;

  constructor(address: string, tls: ClientTls) {
    this.channel = openChannel(address, tls);
  }

  /** Reads through the majority. So what this member says afterwards is up to date. */
  async get(key: string): Promise<Versioned | undefined> {
    const [pair] = (await this.call(methodInfo("etcdserverpb.KV", "Range"), { key: utf8(key) }))
      .kvs;
    return pair && { value: pair.value, revision: pair.modRevision };
  }

  /** Writes only if the key is as it was `seen`. */
  async replace(name: string, seen: Versioned | undefined, value: Uint8Array): Promise<Versioned> {
    const key = utf8(name);
    const modRevision = seen?.revision ?? 0;
    const { header, succeeded } = await this.call(methodInfo("etcdserverpb.KV", "Txn"), {
      compare: [{ key, target: CompareTarget.MOD, result: CompareResult.EQUAL, modRevision }],
      success: [{ requestPut: { key, value } }],
    });
    if (!succeeded) throw new TikvError("RUTILE:Pd:Etcd", `another PD has changed ${name}`);
    return { value, revision: header?.revision ?? 0 };
  }

  async putAll(pairs: Iterable<readonly [key: string, value: Uint8Array]>): Promise<void> {
    let success: etcdserverpb.IRequestOp[] = [];
    let bytes = 0;
    const flush = async (): Promise<void> => {
      await this.call(methodInfo("etcdserverpb.KV", "Txn"), { success });
      [success, bytes] = [[], 0];
    };
    for (const [name, value] of pairs) {
      const key = utf8(name);
      if (success.length === BATCH_PAIRS || bytes + key.length + value.length > BATCH_BYTES)
        await flush();
      success.push({ requestPut: { key, value } });
      bytes += key.length + value.length;
    }
    await flush();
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
    await this.call(
      methodInfo("etcdserverpb.Maintenance", "Defragment"),
      {},
      DEFRAGMENT_TIMEOUT_MS,
    );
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
    this.channel.close();
  }

  private async call<Request, Response>(
    method: MethodInfo<Request, unknown, never, Response>,
    request: Request,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Response> {
    const reply = await callUnary(this.channel, method, request, timeoutMs);
    if (reply.ok) return reply.value;
    throw new TikvError("RUTILE:Pd:Etcd", `this host's etcd: ${reply.error.message}`);
  }
}
