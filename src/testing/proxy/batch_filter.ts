/** Applies faults to single commands inside a BatchCommands message, and sends direct calls that way. */

import { startTimer } from "../../base/timers/index.js";
import { kvrpcpb, tikvpb } from "../../format/pb/index.js";
import { frameOf, messageOf } from "../../rpc/grpc/index.js";
import { batchOf, DECLINED, framesOf, responseFrame } from "../../rpc/link/index.js";
import { regionError } from "../region_errors.js";
import type { RpcFault } from "../rpc_faults.js";

export interface BatchFilterDeps {
  /** Returns the fault of a command, if any. */
  readonly faultOf: (method: string) => RpcFault | undefined;
  /** Sends a frame to the store. */
  readonly forward: (frame: Buffer) => void;
  /** Sends a frame to the client. */
  readonly answer: (frame: Buffer) => void;
}

type Command = tikvpb.BatchCommandsRequest.IRequest;

/** The commands of a message that are forwarded together. */
interface CommandGroup {
  readonly requests: Command[];
  readonly requestIds: tikvpb.BatchCommandsRequest["requestIds"];
}

/** Handles one frame of requests: forwards, delays, answers or drops each of its commands. */
export function filterBatch(frame: Buffer, { answer, faultOf, forward }: BatchFilterDeps): void {
  const message = messageOf(frame);
  if (message === undefined) {
    forward(frame);
    return;
  }
  const batch = tikvpb.BatchCommandsRequest.decode(message);
  const passing: CommandGroup = { requests: [], requestIds: [] };
  const failed: { response: tikvpb.BatchCommandsResponse.IResponse; index: number }[] = [];
  batch.requests.forEach((request, index) => {
    const id = batch.requestIds[index] as (typeof batch.requestIds)[number];
    const { cmd } = tikvpb.BatchCommandsRequest.Request.create(request);
    const fault = cmd === undefined ? undefined : faultOf(cmd);
    if (cmd === undefined || fault === undefined) {
      passing.requests.push(request);
      passing.requestIds.push(id);
    } else if (fault.kind === "delay") {
      const late = encode({ requests: [request], requestIds: [id] });
      startTimer(() => forward(late), fault.ms);
    } else if (fault.kind === "regionError") {
      failed.push({ response: failure(request, cmd, fault.error), index });
    }
  });
  if (passing.requests.length === batch.requests.length) forward(frame);
  else if (passing.requests.length > 0) forward(encode(passing));
  if (failed.length === 0) return;
  const responses = failed.map(({ response }) => response);
  const requestIds = failed.map(({ index }) => batch.requestIds[index] as never);
  answer(frameOf(tikvpb.BatchCommandsResponse.encode({ responses, requestIds }).finish()));
}

/** Returns the frame that declines all calls in a frame of the link. */
export function declineCalls(frame: Buffer): Buffer {
  const calls = framesOf(messageOf(frame) ?? Buffer.alloc(0)) ?? [];
  return frameOf(batchOf(calls.map(({ id }) => responseFrame(id, DECLINED))));
}

function encode(group: CommandGroup): Buffer {
  return frameOf(tikvpb.BatchCommandsRequest.encode(group).finish());
}

function failure(
  request: Command,
  cmd: string,
  kind: Extract<RpcFault, { kind: "regionError" }>["error"],
): tikvpb.BatchCommandsResponse.IResponse {
  // A command has the same name in the oneofs of requests and responses.
  const { context } = request[cmd as keyof Command] as { context?: object };
  const error = regionError(kind, kvrpcpb.Context.create(context));
  return { [cmd]: { regionError: error } };
}
