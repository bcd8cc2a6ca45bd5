/**
 * CoprocessorStream: the rows of a query in pieces, each with the range that it covers. TiDB asked so up to
 * 3.0; later ones ask for pages. Source: tikv src/coprocessor/endpoint.rs and dag/mod.rs.
 */
import type { ServerWritableStream } from "@grpc/grpc-js";
import { compareBytes, type KeyRange, rethrowAssertion } from "../../../base/index.js";
import { coprocessor, toNumber } from "../../../format/pb/index.js";
import { decodePlan, tipb } from "../../../format/pb/tipb/index.js";
import { pacedWrite } from "../../../rpc/net/index.js";
import { REQUEST } from "../../storage/index.js";
import { rangesOf } from "./requests.js";

type Answer = coprocessor.IResponse;
type Stream = ServerWritableStream<Uint8Array, Uint8Array>;

/** TiKV's end-point-stream-batch-row-limit. */
const PIECE_ROWS = 128;

/** Returns what is left of ranges after a page has read `read`. */
function restOf(ranges: readonly KeyRange[], read: KeyRange, isDesc: boolean): KeyRange[] {
  const left = ranges.map(({ start, end }): KeyRange => {
    if (isDesc) return { start, end: compareBytes(end, read.start) < 0 ? end : read.start };
    return { start: compareBytes(start, read.end) < 0 ? read.end : start, end };
  });
  return left.filter(({ start, end }) => compareBytes(start, end) < 0);
}

/** Returns a page as a piece of a stream; an answer without data is one as it is. */
function pieceOf(answer: Answer, range: coprocessor.IKeyRange | undefined): Uint8Array {
  const { data, ...rest } = answer;
  if (data == null || data.length === 0) return coprocessor.Response.encode(answer).finish();
  const { chunks, ...page } = tipb.SelectResponse.decode(data);
  const rowsData = Buffer.concat(chunks.map((chunk) => chunk.rowsData));
  const { error, outputCounts, warningCount, warnings } = page;
  const piece = tipb.StreamResponse.encode({
    ...{ error, outputCounts, warningCount, warnings },
    data: tipb.Chunk.encode({ rowsData }).finish(),
  });
  return coprocessor.Response.encode({
    ...rest,
    data: piece.finish(),
    ...(range !== undefined && { range }),
  }).finish();
}

/** Returns the plan of a query; undefined: it is none, or damaged, which an ordinary answer reports. */
function planOf({ data, tp }: coprocessor.Request): tipb.DAGRequest | undefined {
  if (toNumber(tp) !== REQUEST.dag) return undefined;
  try {
    return decodePlan(tipb.DAGRequest, data);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** Answers a request by pages, until nothing is left or an error ends it. */
export async function streamPages(
  stream: Stream,
  request: coprocessor.Request,
  ask: (request: coprocessor.Request) => Promise<Answer>,
): Promise<void> {
  const plan = planOf(request);
  if (plan === undefined) {
    await pacedWrite(stream, coprocessor.Response.encode(await ask(request)).finish());
    return;
  }
  if (plan.intermediateOutputChannels.length > 0) {
    const otherError = "a stream has no place for the entries that IndexLookUp hands back";
    await pacedWrite(stream, coprocessor.Response.encode({ otherError }).finish());
    return;
  }
  const [scan] = plan.executors;
  const isDesc = (scan?.tblScan ?? scan?.idxScan)?.desc === true;
  plan.encodeType = tipb.EncodeType.TypeDefault;
  const data = tipb.DAGRequest.encode(plan).finish();
  const paged = { ...request, data, pagingSize: PIECE_ROWS, isCacheEnabled: false, tasks: [] };
  let ranges = request.ranges;
  while (!stream.cancelled) {
    const answer = await ask(new coprocessor.Request({ ...paged, ranges }));
    const read = answer.range as KeyRange | null | undefined;
    // The last page has read all that was left.
    const whole = ranges.length > 0 && { start: ranges[0]?.start, end: ranges.at(-1)?.end };
    await pacedWrite(stream, pieceOf(answer, read ?? (whole || undefined)));
    if (read == null) return;
    ranges = restOf(rangesOf(ranges), read, isDesc);
    if (ranges.length === 0) return;
  }
}
