/**
 * One unary call to PD's leader: adds the request header, checks the response header, and tries
 * once more at the new leader if the old one is gone. PdClient's queries are built on it.
 */

import { status } from "@grpc/grpc-js";
import { err, ok } from "../base/index.js";
import { monotonicMs } from "../base/timers/index.js";
import { fromBigInt, type MethodInfo, type pdpb, toBigInt } from "../format/pb/index.js";
import type { PdReply } from "../format/region/index.js";
import { callUnary } from "./channel.js";
import { callFailure, headerFailure, isLeaderChange, unavailable } from "./failure.js";
import type { Leader, PdMembers } from "./members.js";
import type { PdClientOptions } from "./options.js";
import type { CallOptions } from "./types.js";

interface Answer {
  readonly header: pdpb.ResponseHeader | null;
}

type Build<ReqIn> = (header: pdpb.IRequestHeader) => ReqIn;

/** Returns the header of a request to `leader`'s cluster. */
export function requestHeader(leader: Leader): pdpb.IRequestHeader {
  return { clusterId: fromBigInt(leader.clusterId) };
}

export class PdCaller {
  readonly members: PdMembers;
  readonly options: PdClientOptions;

  constructor(members: PdMembers, options: PdClientOptions) {
    this.members = members;
    this.options = options;
  }

  /**
   * Calls `info` at the leader. A call that may have reached a lost leader is repeated once at the
   * next one, so set `retry` to false for a call that must not run twice.
   */
  call<ReqIn, Res extends Answer>(
    info: MethodInfo<ReqIn, unknown, never, Res>,
    build: Build<ReqIn>,
    options: CallOptions = {},
    retry = true,
  ): Promise<PdReply<Res>> {
    return this.send(info, build, options, retry, (response, leader) => this.check(response, leader));
  }

  /** As `call`, for the etcd API on the leader's port, whose messages have no header of PD. */
  callEtcd<ReqIn, Res>(info: MethodInfo<ReqIn, unknown, never, Res>, request: ReqIn): Promise<PdReply<Res>> {
    return this.send(info, () => request, {}, true, ok);
  }

  private async send<ReqIn, Res>(
    info: MethodInfo<ReqIn, unknown, never, Res>,
    build: Build<ReqIn>,
    options: CallOptions,
    retry: boolean,
    read: (response: Res, leader: Leader) => PdReply<Res>,
  ): Promise<PdReply<Res>> {
    const deadline = monotonicMs() + (options.timeoutMs ?? this.options.requestTimeoutMs);
    for (let attempt = 0; ; attempt++) {
      const leader = await this.members.leader();
      if (!leader.ok) return leader;
      if (options.signal?.aborted === true) return err(unavailable("aborted", status.CANCELLED));
      const leftMs = deadline - monotonicMs();
      if (leftMs <= 0) return err(unavailable("timed out", status.DEADLINE_EXCEEDED));
      const { member } = leader.value;
      const request = build({
        callerComponent: this.options.callerComponent ?? null,
        ...requestHeader(leader.value),
      });
      member.expect();
      const reply = await callUnary(member.channel(), info, request, leftMs, options.signal);
      member.release();
      if (reply.ok) return read(reply.value, leader.value);
      const lost = isLeaderChange(reply.error) || member.isSilent;
      if (lost || reply.error.status === status.DEADLINE_EXCEEDED) this.members.forget(leader.value);
      if (!lost || !retry || attempt > 0) return err(callFailure(reply.error));
    }
  }

  private check<Res extends Answer>(response: Res, leader: Leader): PdReply<Res> {
    const failure = headerFailure(response.header);
    if (failure !== undefined) {
      if (failure.kind === "unavailable") this.members.forget(leader);
      return err(failure);
    }
    const clusterId = toBigInt(response.header?.clusterId ?? 0);
    if (clusterId === leader.clusterId) return ok(response);
    const message = `mismatch cluster id, need ${leader.clusterId} but got ${clusterId}`;
    return err({ kind: "clusterMismatch", message });
  }
}
