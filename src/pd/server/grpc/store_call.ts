/**
 * One unary call from PD to a store, on a connection of its own.
 *
 * node:http2 instead of grpc-js: a grpc-js channel that is closed while it connects keeps its
 * socket until the other side gives up, and the address asked here may never answer.
 */
import { type ClientHttp2Session, constants } from "node:http2";
import { status } from "@grpc/grpc-js";
import { rethrowAssertion } from "../../../base/index.js";
import { startTimer } from "../../../base/timers/index.js";
import { FrameSplitter, frameOf, messageOf } from "../../../rpc/grpc/index.js";
import { type ClientTls, connectSession } from "../../../rpc/tls/index.js";
import type { ProbeAnswer } from "../../core/index.js";

/** The message of the answer, or why there is none. */
export type StoreCallOutcome = Uint8Array | Exclude<ProbeAnswer, "same"> | "unimplemented";

export interface StoreCallOptions {
  readonly tls: ClientTls | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

/** What PD asks of stores has short answers; a longer one comes from another service. */
const ANSWER_MAX_BYTES = 64 * 1024;

function outcomeOf(grpcStatus: number, body: Buffer): StoreCallOutcome {
  if (grpcStatus === status.UNAVAILABLE) return "silent";
  if (grpcStatus === status.UNIMPLEMENTED) return "unimplemented";
  const [frame] = new FrameSplitter().push(body);
  const message = frame === undefined ? undefined : messageOf(frame);
  return grpcStatus !== status.OK || message === undefined ? "other" : message;
}

function ask(session: ClientHttp2Session, path: string, request: Uint8Array): Promise<StoreCallOutcome> {
  return new Promise((resolve) => {
    const stream = session.request({
      [constants.HTTP2_HEADER_METHOD]: "POST",
      [constants.HTTP2_HEADER_PATH]: path,
      [constants.HTTP2_HEADER_CONTENT_TYPE]: "application/grpc",
      [constants.HTTP2_HEADER_TE]: "trailers",
    });
    const chunks: Buffer[] = [];
    let length = 0;
    let grpcStatus = Number.NaN;
    const note = (headers: Readonly<Record<string, unknown>>): void => {
      if (headers["grpc-status"] !== undefined) grpcStatus = Number(headers["grpc-status"]);
    };
    stream.on("response", note);
    stream.on("trailers", note);
    stream.on("data", (chunk: Buffer) => {
      length += chunk.length;
      if (length > ANSWER_MAX_BYTES) resolve("other");
      else chunks.push(chunk);
    });
    stream.on("end", () => resolve(outcomeOf(grpcStatus, Buffer.concat(chunks))));
    stream.on("error", () => resolve("other"));
    stream.end(frameOf(request));
  });
}

/** Calls the method at `path`; always resolves, within `timeoutMs` or when `signal` fires. */
export function callStore(
  address: string,
  path: string,
  request: Uint8Array,
  { signal, timeoutMs, tls }: StoreCallOptions,
): Promise<StoreCallOutcome> {
  if (signal?.aborted) return Promise.resolve("silent");
  return new Promise((resolve) => {
    let session: ClientHttp2Session;
    try {
      session = connectSession(address, tls);
    } catch (error) {
      rethrowAssertion(error);
      // Not a valid address, so no store can be there.
      resolve("gone");
      return;
    }
    let connected = false;
    const giveUp = (): void => done("silent");
    const done = (outcome: StoreCallOutcome): void => {
      timer.stop();
      signal?.removeEventListener("abort", giveUp);
      session.destroy();
      resolve(outcome);
    };
    const timer = startTimer(giveUp, timeoutMs);
    signal?.addEventListener("abort", giveUp);
    session.on("error", () => done(connected ? "other" : "gone"));
    session.on("connect", () => {
      connected = true;
      ask(session, path, request).then(done, (error: unknown) => {
        rethrowAssertion(error);
        done("other");
      });
    });
  });
}
