/**
 * Refuses a request that no Raft entry could hold by its length alone, and discards its bytes as they
 * arrive. The answer is RaftEntryTooLarge, as storage gives it for a write that it has read, so
 * clients do not repeat the request, and the other requests of its batch are served.
 */
import type { ServerInterceptingCallInterface, ServerInterceptor } from "@grpc/grpc-js";
import { MIB } from "../../../base/index.js";
import { BATCH_STATUS_MALFORMED, BATCH_STATUS_MISMATCH, BATCH_STATUS_TOO_MANY } from "../../../base/kernel/index.js";
import { fromBigInt, kvrpcpb, type MethodName, tikvpb } from "../../../format/pb/index.js";
import { divertChunks, http2Stream, lowerMessageLimit } from "../../../rpc/grpc/index.js";
import { LINK_MESSAGE, LINK_PATH } from "../../../rpc/link/index.js";
import { BATCH_COMMANDS_PATH } from "../batch/commands.js";
import { frameStatus } from "../batch/oversize.js";
import { OK } from "../grpc_status.js";
import type { ServerOptions } from "../options.js";
import type { Rpc } from "../rpc.js";
import { FRAME_HEAD_BYTES, RequestSieve, type SieveEvents } from "./request_sieve.js";

/**
 * The writes that carry values, and the commands that have one or two keys. Reads of many keys or
 * ranges are not among them: they never enter the log, so they may be longer than an entry.
 */
const BOUNDED: ReadonlySet<MethodName<"tikvpb.Tikv">> = new Set([
  "RawPut",
  "RawBatchPut",
  "RawCompareAndSwap",
  "RawDelete",
  "RawBatchDelete",
  "RawDeleteRange",
  "RawGet",
  "RawGetKeyTTL",
  "RawScan",
  "KvPrewrite",
  "KvGet",
  "KvScan",
] as const);

const STATUS_OF = {
  malformed: BATCH_STATUS_MALFORMED,
  tooMany: BATCH_STATUS_TOO_MANY,
  mismatch: BATCH_STATUS_MISMATCH,
} as const;

/** What a client may send after the answer to its call, before the stream is reset. */
const DISCARDED_BYTES_MAX = MIB;

const ignore = (): void => {};

/** A compare-and-swap carries two values, and every request has a context and keys beside them. */
function requestBytesMaxOf(entryBytesMax: number): number {
  return 2 * entryBytesMax + MIB;
}

/** Returns the response to a request of `bytes`: all bounded commands have the same first field. */
function refusalOf(bytes: number, entryBytesMax: number): kvrpcpb.IRawPutResponse {
  const message = `the request has ${bytes} bytes; raftstore.raft-entry-max-size is ${entryBytesMax}`;
  return { regionError: { message, raftEntryTooLarge: { entrySize: fromBigInt(BigInt(bytes)) } } };
}

function guardUnary(call: ServerInterceptingCallInterface, entryBytesMax: number): void {
  const bytesMax = requestBytesMaxOf(entryBytesMax);
  if (!lowerMessageLimit(call, bytesMax)) return;
  let discarded = 0;
  const discard = (chunk: Buffer): void => {
    const stream = http2Stream(call);
    if (stream?.sentTrailers === undefined) return;
    discarded += chunk.length;
    if (discarded > DISCARDED_BYTES_MAX) stream.close();
  };
  let held: Buffer | undefined;
  let take = (chunk: Buffer): void => {
    const first = held === undefined ? chunk : Buffer.concat([held, chunk]);
    held = first.length < FRAME_HEAD_BYTES ? first : undefined;
    if (held !== undefined) return;
    const bytes = first.readUInt32BE(1);
    take = bytes > bytesMax ? discard : pass;
    if (bytes > bytesMax) {
      call.sendMessage(kvrpcpb.RawPutResponse.encode(refusalOf(bytes, entryBytesMax)).finish(), ignore);
      call.sendStatus(OK);
    } else pass(first);
  };
  const pass = divertChunks(call, (chunk) => take(chunk));
}

/** Returns the interceptor. It must come before every interceptor that wraps calls. */
export function largeRequests(
  { batchRequestsMax: requestsMax, receiveMessageMaxBytes }: ServerOptions,
  rpcs: readonly Rpc[],
  entryBytesMax: number,
): ServerInterceptor {
  const bounded = rpcs.filter(({ method }) => BOUNDED.has(method));
  const paths = new Set(bounded.map(({ method }) => `/tikvpb.Tikv/${method}`));
  // BatchCommands names the commands of transactions without their "Kv".
  const names = new Map(
    bounded.filter(({ cmd }) => cmd > 0).map(({ cmd, method }) => [cmd, method.replace(/^Kv/, "")]),
  );
  const limits = {
    requestBytesMax: requestBytesMaxOf(entryBytesMax),
    cmds: new Set(names.keys()),
    requestsMax,
    messageBytesMax: receiveMessageMaxBytes === -1 ? Infinity : receiveMessageMaxBytes,
  };
  const guardBatch = (call: ServerInterceptingCallInterface): void => {
    const sift = (chunk: Buffer): void => sieve.push(chunk);
    const events: SieveEvents = {
      pass: divertChunks(call, sift),
      dropped: ({ bytes, cmd }, id) => {
        const responses = [{ [names.get(cmd) as string]: refusalOf(bytes, entryBytesMax) }];
        const message = tikvpb.BatchCommandsResponse.encode({ responses, requestIds: [id] });
        call.sendMessage(message.finish(), ignore);
      },
      failed: (reason) => call.sendStatus(frameStatus(STATUS_OF[reason], requestsMax)),
    };
    const sieve = new RequestSieve(limits, events);
  };
  return ({ path }, call) => {
    if (path === BATCH_COMMANDS_PATH) guardBatch(call);
    else if (path === LINK_PATH) lowerMessageLimit(call, LINK_MESSAGE.bytesMax);
    else if (paths.has(path)) guardUnary(call, entryBytesMax);
    return call as never;
  };
}
