/** The two streams on which PD gives timestamps: TiKV's, and the link, which only Rutile's PD serves. Hot path. */
import { err, ok, utf8Decode } from "../../base/index.js";
import { composeTsUnchecked } from "../../format/codec/index.js";
import { methodInfo, toBigInt } from "../../format/pb/index.js";
import type { PdReply } from "../../format/region/index.js";
import { batchOf, FRAME, framesOf, LINK_PATH, leadingU64, TIMESTAMPS_PATH, U64_BYTES } from "../../rpc/link/index.js";
import { requestHeader } from "../caller.js";
import { callFailure, headerFailure } from "../failure.js";
import type { Leader } from "../members.js";

/** `largest` is undefined if an answer lacks it. */
export type TsoReply = PdReply<{ readonly count: number; readonly largest: bigint | undefined }>;

export interface TsoWire {
  readonly path: string;
  request(leader: Leader, count: number): Uint8Array;
  /** Returns the answers in a message. Throws if it is damaged. */
  replies(message: Buffer): readonly TsoReply[];
}

const TSO = methodInfo("pdpb.PD", "Tso");

export const TSO_WIRE: TsoWire = {
  path: TSO.path,
  request: (leader, count) => TSO.request.encode({ header: requestHeader(leader), count }).finish(),
  replies(message) {
    const { count, header, timestamp: given } = TSO.response.decode(message);
    const failure = headerFailure(header);
    if (failure !== undefined) return [err(failure)];
    const ts = given && composeTsUnchecked(toBigInt(given.physical), toBigInt(given.logical));
    return [ok({ count, largest: ts ?? undefined })];
  },
};

/** Answers keep their order, so the id of a call is free to carry its count. */
export const LINK_WIRE: TsoWire = {
  path: LINK_PATH,
  request({ clusterId }, count) {
    const body = Buffer.allocUnsafe(2 * U64_BYTES);
    body.writeBigUInt64LE(clusterId, body.writeBigUInt64LE(BigInt(count)));
    return batchOf([{ kind: FRAME.call, id: count, label: TIMESTAMPS_PATH, body }]);
  },
  replies(message) {
    const frames = framesOf(message);
    if (frames === undefined) throw new Error("a batch is truncated");
    return frames.map(({ body, id, kind, label }) =>
      kind === FRAME.message
        ? ok({ count: id, largest: leadingU64(body) })
        : err(callFailure({ status: Number(label), message: utf8Decode(body) })),
    );
  },
};
