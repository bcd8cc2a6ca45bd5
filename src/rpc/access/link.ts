/**
 * The calls inside a message of the link. Those that are refused get their own answers, so that the others and the
 * stream go on. A call that is in no table here needs "admin" for everything.
 */

import { status } from "@grpc/grpc-js";
import { concatBytes, errorMessage, type KeyRange, prefixNext, rethrowAssertion } from "../../base/index.js";
import { kvrpcpb } from "../../format/pb/index.js";
import {
  addingWriteOf,
  batchOf,
  checkedWriteOf,
  checkRequestOf,
  DIRECT,
  FRAME,
  framesOf,
  LINK_MESSAGE,
  type LinkFrame,
  type Lookups,
  lockReadOf,
  packAddingWrite,
  packCheckedWrite,
  packLockRead,
  packPage,
  packPrewritePart,
  packWrite,
  pageRequestOf,
  prewritePartOf,
  readOf,
  responseFrame,
  stampRequestOf,
  TIMESTAMPS_PATH,
  UPDATE,
  updateOf,
  writeOf,
} from "../link/index.js";
import { between, needOf } from "./needs.js";
import { type Need, onEverything, single } from "./rules.js";

/** What a call needs, and its request as it was understood, if another reader could understand it otherwise. */
type Judge = (request: Uint8Array) => {
  readonly need: Need;
  readonly also?: Need;
  readonly body?: Uint8Array;
  /** A client that lacks this right is served the request `without` what needs it. */
  readonly optional?: { readonly need: Need; readonly without: () => Uint8Array } | undefined;
};

/** Above the first byte of every array. */
const ABOVE_ARRAYS = Uint8Array.of(0xff);

const like = (method: string, request: object): Need => needOf("tikvpb.Tikv", method, request);

/** Judges the request of one of TiKV's methods. */
function message<M extends object>(
  method: string,
  type: { decode(bytes: Uint8Array): M; encode(message: NoInfer<M>): { finish(): Uint8Array } },
  bytes: Uint8Array,
): { readonly need: Need; readonly body: Uint8Array } {
  const decoded = type.decode(bytes);
  return { need: like(method, decoded), body: type.encode(decoded).finish() };
}

const inOrder = (ranges: readonly KeyRange[]): KeyRange[] => ranges.map(({ end, start }) => between(start, end));

function judgeWrite(request: Uint8Array): { readonly need: Need; readonly body: Uint8Array } {
  const write = writeOf(request);
  const { body: prewrite, need } = message("KvPrewrite", kvrpcpb.PrewriteRequest, write.prewrite);
  return { need, body: packWrite(write.startTs, { ...write, prewrite }) };
}

const judgePart: Judge = (request) => {
  const part = prewritePartOf(request);
  const { body: prewrite, need } = message("KvPrewrite", kvrpcpb.PrewriteRequest, part.prewrite);
  return { need, body: packPrewritePart({ ...part, prewrite }) };
};

/** The entries decide which records are read, so it takes the right to read them all. */
function needOfLookups({ key, records }: Lookups): Need {
  const all = records ? [between(records.recordPrefix, prefixNext(records.recordPrefix))] : [];
  return { right: "read", keys: [single(key), ...all] };
}

const JUDGES: Readonly<Record<keyof typeof DIRECT, Judge>> = {
  read: (request) => ({ need: like("KvBatchGet", readOf(request)) }),
  scan: (request) => {
    const { lookups, ...page } = pageRequestOf(request);
    const optional = lookups && { need: needOfLookups(lookups), without: () => packPage(page) };
    return { need: like("KvScan", page), optional };
  },
  write: judgeWrite,
  checkedWrite: (request) => {
    const { reads, write } = checkedWriteOf(request);
    const { body, need } = judgeWrite(write);
    const keys = [...reads.keys, ...(reads.held ? [reads.held.key] : [])].map(single);
    const also = { right: "read", keys: [...keys, ...inOrder(reads.ranges)] } as const;
    return { need, also, body: packCheckedWrite({ write: body, reads }) };
  },
  add: (request) => {
    const call = addingWriteOf(request);
    const judged = JUDGES[call.isChecked ? "checkedWrite" : "write"](call.write);
    return { ...judged, body: packAddingWrite({ ...call, write: judged.body ?? call.write }) };
  },
  countAdds: (request) => ({ need: { right: "write", keys: readOf(request).keys.map(single) } }),
  check: (request) => {
    const keys = checkRequestOf(request).items.map(({ end, key }) => (end ? between(key, end) : single(key)));
    return { need: { right: "read", keys } };
  },
  update: (request) => {
    const { key, kind } = updateOf(request);
    return { need: { right: kind === UPDATE.look ? "read" : "write", keys: [single(key)] } };
  },
  stamp: (request) => {
    const { pairs, fenceKey } = stampRequestOf(request);
    const keys = pairs.map(({ prefix }): KeyRange => ({ start: prefix, end: concatBytes(prefix, ABOVE_ARRAYS) }));
    return { need: { right: "write", keys: fenceKey ? [...keys, single(fenceKey)] : keys } };
  },
  prewrite: judgePart,
  firstPhase: judgePart,
  commit: (request) => message("KvCommit", kvrpcpb.CommitRequest, request),
  lock: (request) => message("KvPessimisticLock", kvrpcpb.PessimisticLockRequest, request),
  lockRead: (request) => {
    const { lock: given, reads } = lockReadOf(request);
    const { body: lock, need } = message("KvPessimisticLock", kvrpcpb.PessimisticLockRequest, given);
    return { need, also: like("KvBatchGet", { keys: reads }), body: packLockRead({ lock, reads }) };
  },
};

const BY_PATH = new Map<string, Judge>([
  ...Object.entries(DIRECT).map(([name, path]) => [path, JUDGES[name as keyof typeof DIRECT]] as const),
  [TIMESTAMPS_PATH, () => ({ need: "membership" })],
]);

/**
 * Returns the answers to the calls that `refusalOf` refuses, and the batch of the others; undefined for one that is
 * empty. Throws if the message is no batch.
 */
export function checkLink(
  batch: Buffer,
  refusalOf: (need: Need) => string | undefined,
): { readonly answer: Buffer | undefined; readonly rest: Buffer | undefined } {
  const frames = framesOf(batch, LINK_MESSAGE.framesMax);
  if (frames === undefined) throw new Error("it is not a link batch");
  const [answers, rest]: [LinkFrame[], LinkFrame[]] = [[], []];
  for (const frame of frames.filter(({ kind }) => kind === FRAME.call)) {
    try {
      const judged = BY_PATH.get(frame.label)?.(frame.body);
      const details = refusalOf(judged?.need ?? onEverything("admin")) ?? (judged?.also && refusalOf(judged.also));
      const lesser = judged?.optional && refusalOf(judged.optional.need) ? judged.optional.without() : undefined;
      if (details === undefined) rest.push({ ...frame, body: lesser ?? judged?.body ?? frame.body });
      else answers.push(responseFrame(frame.id, { code: status.PERMISSION_DENIED, details }));
    } catch (error) {
      rethrowAssertion(error);
      const details = `cannot decode the request: ${errorMessage(error)}`;
      answers.push(responseFrame(frame.id, { code: status.INVALID_ARGUMENT, details }));
    }
  }
  const packed = (part: LinkFrame[]) => (part.length === 0 ? undefined : batchOf(part));
  return { answer: packed(answers), rest: packed(rest) };
}
