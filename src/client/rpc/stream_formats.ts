/** The wire formats of a store's two streams: BatchCommands and the link. Hot path. */
import { status } from "@grpc/grpc-js";
import { err, ok, utf8Decode } from "../../base/index.js";
import { setImmediate } from "../../base/timers/index.js";
import { methodInfo, type tikvpb, toSafeNumber } from "../../format/pb/index.js";
import { batchOf, FRAME, framesOf, LINK_MESSAGE, LINK_PATH, MicrotaskBatcher } from "../../rpc/link/index.js";
import type { StreamFormat } from "./batch_conn.js";
import type { AnyResponse } from "./commands.js";

const BATCH_COMMANDS = methodInfo("tikvpb.Tikv", "BatchCommands");

/** Requests are named by their command. All requests of one event loop turn are sent together. */
export const COMMANDS_FORMAT: StreamFormat<object, AnyResponse> = {
  path: BATCH_COMMANDS.path,
  requestsMax: Infinity,
  scheduler(flush) {
    let isScheduled = false;
    return () => {
      if (isScheduled) return;
      isScheduled = true;
      setImmediate(() => {
        isScheduled = false;
        flush();
      });
    };
  },
  encode: (calls) =>
    BATCH_COMMANDS.request
      .encode({
        requests: calls.map(({ name, request }) => ({ [name]: request })),
        requestIds: calls.map(({ id }) => id),
      })
      .finish(),
  decode(message, onResponse) {
    const { requestIds, responses } = BATCH_COMMANDS.response.decode(message);
    for (const [i, id] of requestIds.entries()) {
      onResponse(toSafeNumber(id) ?? 0, (name) => {
        const { cmd = "nothing" } = responses[i] ?? {};
        const value = responses[i]?.[name as keyof tikvpb.BatchCommandsResponse.Response];
        if (cmd === name && value) return ok(value as unknown as AnyResponse);
        return err({ kind: "protocol", message: `answered ${name} with ${cmd}`, sent: true });
      });
    }
  },
};

/** These statuses mean that the store rejected a call before executing any of it. */
const NOT_BEGUN: ReadonlySet<status> = new Set([
  status.PERMISSION_DENIED,
  status.INVALID_ARGUMENT,
  status.UNIMPLEMENTED,
]);

/** Requests are named by their path. They do not wait for the end of the turn. */
export const LINK_FORMAT: StreamFormat<Uint8Array, Uint8Array> = {
  path: LINK_PATH,
  requestsMax: LINK_MESSAGE.framesMax,
  scheduler(flush) {
    const batcher = new MicrotaskBatcher(flush);
    return () => batcher.onAdded();
  },
  encode: (calls) =>
    batchOf(
      calls.map(({ id, name, request }) => ({
        kind: FRAME.call,
        id: id >>> 0,
        label: name,
        body: request,
      })),
    ),
  decode(message, onResponse) {
    const frames = framesOf(message);
    if (frames === undefined) throw new Error("a batch is truncated");
    for (const { body, id, kind, label } of frames) {
      if (kind === FRAME.message) onResponse(id, () => ok(body));
      if (kind !== FRAME.end) continue;
      const sent = !NOT_BEGUN.has(Number(label));
      const code = Number(label) === status.PERMISSION_DENIED && ({ code: "RUTILE:Client:Refused" } as const);
      onResponse(id, () => err({ kind: "protocol", message: utf8Decode(body), sent, ...code }));
    }
  },
};
