/**
 * Passes requests on to the leader, for clients that ask any member: those of the etcd API and of HTTP.
 * A request is passed on once only, so members that disagree about the leader make no loop.
 */
import type { EventEmitter } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished, pipeline, Readable, Writable } from "node:stream";
import {
  type Client,
  Metadata,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type StatusObject,
  type sendUnaryData,
  status,
} from "@grpc/grpc-js";
import type { Result } from "../../../base/index.js";
import { startTimer } from "../../../base/timers/index.js";
import { deserializer, type MethodInfo, methodInfo, serializer } from "../../../format/pb/index.js";
import { addressOf, type CallFailure, callUnary, openChannel } from "../../../pd_client/index.js";
import { type ClientTls, openHttp } from "../../../rpc/tls/index.js";
import { sendJson } from "../http/api.js";
import type { Member } from "../member.js";

/** A call of any kind; only one with a single answer has a callback for it. */
export type AnyCall = ServerUnaryCall<object, object> | ServerDuplexStream<object, object>;
export type Reply = sendUnaryData<object> | undefined;

const FORWARDED = "pd-redirector";
/** etcd's clients try again after this. TiCDC knows its exact text, and restarts at errors that are not etcd's. */
export const LEADER_CHANGED = { code: status.UNAVAILABLE, details: "etcdserver: leader changed" };
const NO_LEADER_HTTP = "[PD:apiutil:ErrRedirect]no leader";
const HEALTH = methodInfo("grpc.health.v1.Health", "Check");
/** How often the leader is asked for a sign of life while requests wait for it. */
const CHECK_MS = 500;
/** A leader that resigns waits for its successor's health, and then for etcd. */
const RESIGN_MS = 5000;

export function askHealth(channel: Client, timeoutMs: number): Promise<Result<unknown, CallFailure>> {
  return callUnary(channel, HEALTH, { service: "pdpb.PD" }, timeoutMs);
}

export function addressOfMember({ clientUrls: [url = ""] }: Member): string {
  return addressOf(url) ?? url;
}

export function refuse(call: AnyCall, reply: Reply, end: Partial<StatusObject>): void {
  if (reply === undefined) call.emit("error", end);
  else reply(end);
}

/** Whether a call has ended because its connection broke or its peer leads no longer, and not with an answer. */
function isLeaderLost(code: status, details: string): boolean {
  if (code === status.UNAVAILABLE || code === status.CANCELLED) return true;
  // grpc-js has only this text for a stream that ends without a status.
  return code === status.INTERNAL && details.startsWith("Received RST_STREAM");
}

export class Forwarder {
  private leader: { readonly address: string; readonly channel: Client } | undefined;
  /** Each ends a request that waits for the leader. */
  private readonly running = new Set<() => void>();
  private isChecking = false;

  /** Requests end when the leader has been silent for `silenceMs`. */
  constructor(
    private readonly tls: ClientTls | undefined,
    private readonly silenceMs: () => number,
  ) {}

  /** Sets the leader. Requests to the one before end: a frozen process would hold them forever. */
  follow(leader: Member | undefined): void {
    const address = leader && addressOfMember(leader);
    if (address === this.leader?.address) return;
    for (const end of this.running) end();
    this.leader?.channel.close();
    this.leader = address === undefined ? undefined : { address, channel: openChannel(address, this.tls) };
  }

  /** On the wire, every kind of call is a stream both ways. */
  grpc(method: MethodInfo<object, object, object, object>, call: AnyCall, reply: Reply): void {
    if (this.leader === undefined || call.metadata.get(FORWARDED).length > 0) {
      refuse(call, reply, LEADER_CHANGED);
      return;
    }
    const metadata = new Metadata();
    metadata.set(FORWARDED, "1");
    const { path, request, response } = method;
    const onward = this.leader.channel.makeBidiStreamRequest(
      path,
      serializer(request),
      deserializer(response),
      metadata,
    );
    const cancel = (): void => onward.cancel();
    this.running.add(cancel);
    this.checkSoon();
    (call as EventEmitter).once("cancelled", cancel);
    onward.on("error", () => {});
    onward.on("status", ({ code, details }: StatusObject) => {
      this.running.delete(cancel);
      if (code !== status.OK) refuse(call, reply, isLeaderLost(code, details) ? LEADER_CHANGED : { code, details });
      else if (call instanceof Writable) finished(onward as Readable, { writable: false }, () => call.end());
    });
    if (call instanceof Readable) call.pipe(onward as Writable);
    else onward.end(call.request);
    if (call instanceof Writable) onward.pipe(call as Writable, { end: false });
    else onward.once("data", (answer: object) => reply?.(null, answer));
  }

  /** Passes on the dashboard too, because a browser may not be able to reach the leader's address. */
  http(request: IncomingMessage, response: ServerResponse, obstacle = "try again in a few seconds"): void {
    const { leader, tls } = this;
    const { method = "GET", url = "/" } = request;
    const fail = (): void => {
      if (response.headersSent) response.destroy();
      else sendJson(response, 503, `${NO_LEADER_HTTP}: ${obstacle}`);
    };
    if (leader === undefined || FORWARDED in request.headers) fail();
    else {
      const headers = { [FORWARDED]: "1", "transfer-encoding": "chunked" };
      const onward = openHttp(leader.address, url, { method, headers }, tls);
      const cancel = (): void => void onward.destroy();
      // The answer to a resignation leaves when the leader is one no longer.
      if (url.startsWith("/pd/api/v1/leader/")) {
        const timer = startTimer(cancel, RESIGN_MS + this.silenceMs());
        response.once("close", () => timer.stop());
      } else this.running.add(cancel);
      this.checkSoon();
      response.once("close", () => {
        this.running.delete(cancel);
        cancel();
      });
      onward.on("error", fail).on("response", (answer) => {
        pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
      });
      request.pipe(onward);
    }
  }

  private checkSoon(): void {
    if (this.isChecking || this.running.size === 0) return;
    this.isChecking = true;
    startTimer(() => void this.check(), CHECK_MS).unref();
  }

  /** etcd does not tell of a leader that only this PD cannot reach, and tells nothing while it elects. */
  private async check(): Promise<void> {
    const { leader } = this;
    if (leader !== undefined && this.running.size > 0) {
      const reply = await askHealth(leader.channel, this.silenceMs());
      const isSilent = !reply.ok && reply.error.status === status.DEADLINE_EXCEEDED;
      if (isSilent && this.leader === leader) this.follow(undefined);
    }
    this.isChecking = false;
    this.checkSoon();
  }
}
