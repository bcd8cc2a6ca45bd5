/** One request of TiDB with its answer: how to ask it again in another way, and what then differs. */
import { createHash } from "node:crypto";
import { concatBytes, EMPTY_BYTES, type KeyRange, type Prng } from "../../../../src/base/index.js";
import { type coprocessor, type kvrpcpb, type metapb, toNumber } from "../../../../src/format/pb/index.js";
import { decodePlan, tipb } from "../../../../src/format/pb/tipb/index.js";
import { REQUEST } from "../../../../src/store/storage/index.js";
import { PlanAnswer } from "./merge.js";
import type { Content } from "./mirror.js";
import { analyzeTotals, checksumTotals } from "./totals.js";
import { type Ask, askBatched, askInPages, type Part, tasksOf } from "./ways.js";

/** A request cannot be asked again: it meets a lock, its Region has changed, or the store is gone. */
export class Interrupted extends Error {}

/** The store that TiDB has asked. Its methods throw Interrupted. */
export interface LawStore {
  coprocess: Ask;
  scan(request: kvrpcpb.IScanRequest): Promise<Content["pairs"]>;
  split(request: kvrpcpb.ISplitRegionRequest): Promise<metapb.IRegion[]>;
}

/** Far more than a table of the tests has. */
const PAIRS_MAX = 1_000_000;

/** How a request is asked. */
export interface Way {
  readonly name: string;
  readonly ask: Ask;
  /** Comes before each key. */
  readonly prefix?: Uint8Array;
  readonly fields?: Pick<coprocessor.IRequest, "context" | "startTs">;
  /** Keys at which Regions meet, ascending. */
  readonly cuts: readonly Uint8Array[];
  /** The Regions between the cuts; absent: the one Region stands for them all. */
  readonly contexts?: readonly kvrpcpb.IContext[];
  readonly isBatched: boolean;
  /** 0 = no pages. Batched tasks have none. */
  readonly pageSize: number;
  readonly hasOtherEncoding: boolean;
}

export class Question {
  /** Undefined: it asks for statistics or a checksum. */
  readonly plan: tipb.DAGRequest | undefined;
  readonly differenceOf: (parts: Part[], isPrefixed: boolean) => Promise<string | undefined>;

  constructor(
    readonly store: LawStore,
    readonly request: Omit<coprocessor.IRequest, "ranges"> & {
      data: Uint8Array;
      ranges: KeyRange[];
    },
    answer: Part,
  ) {
    const tp = toNumber(request.tp ?? 0);
    if (tp === REQUEST.dag) {
      this.plan = decodePlan(tipb.DAGRequest, request.data);
      const known = new PlanAnswer(this.plan, answer, (plan) =>
        store.coprocess({ ...request, data: tipb.DAGRequest.encode(plan).finish() }),
      );
      this.differenceOf = (parts) => known.differenceOf(parts);
      return;
    }
    const totals = tp === REQUEST.checksum ? checksumTotals : analyzeTotals(tipb.AnalyzeReq.decode(request.data));
    this.differenceOf = async (parts, isPrefixed) => {
      const [got, expected] = [totals(parts, isPrefixed), totals([answer], isPrefixed)];
      return got === expected ? undefined : `the answer is ${got}, not ${expected}`;
    };
  }

  /** From the start of the first range to the end of the last. */
  get hull(): KeyRange {
    const { ranges } = this.request;
    return { start: (ranges[0] as KeyRange).start, end: (ranges.at(-1) as KeyRange).end };
  }

  /** Returns the pairs of the hull: those between the ranges must stay out of an answer. */
  async content(): Promise<Content> {
    const { context = null, startTs: version = 0 } = this.request;
    const { start: startKey, end: endKey } = this.hull;
    const pairs = await this.store.scan({ context, version, startKey, endKey, limit: PAIRS_MAX });
    const hash = createHash("sha1");
    for (const { key, value } of pairs) hash.update(key).update(value);
    return { name: hash.digest("base64"), pairs };
  }

  /** Returns the parts of the answer in the order of the scan. */
  async ask(way: Way, prng: Prng): Promise<Part[]> {
    const { plan } = this;
    const { ask, contexts, fields, prefix = EMPTY_BYTES } = way;
    const data = way.hasOtherEncoding ? this.inOtherEncoding() : this.request.data;
    const request = { ...this.request, ...fields, data };
    const inside = (key: Uint8Array): Uint8Array => concatBytes(prefix, key);
    const ranges = request.ranges.map(({ start, end }) => ({
      start: inside(start),
      end: inside(end),
    }));
    const scan = plan?.executors[0];
    const isDesc = (scan?.tblScan ?? scan?.idxScan)?.desc === true;
    const contextOf = (place: number): kvrpcpb.IContext => contexts?.[place] ?? request.context ?? {};
    const tasks = tasksOf(ranges, way.cuts.map(inside), isDesc, contextOf);
    if (way.isBatched) return askBatched(ask, request, tasks);
    const size = plan === undefined ? 0 : way.pageSize;
    const paging = { size, grows: prng.ratio(1, 2), isDesc };
    return (await Promise.all(tasks.map((task) => askInPages(ask, request, task, paging)))).flat();
  }

  private inOtherEncoding(): Uint8Array {
    const { plan } = this;
    if (plan === undefined) return this.request.data;
    const { TypeChunk, TypeDefault } = tipb.EncodeType;
    const encodeType = plan.encodeType === TypeChunk ? TypeDefault : TypeChunk;
    // Of a field that comes twice, the last one counts.
    return concatBytes(this.request.data, tipb.DAGRequest.encode({ encodeType }).finish());
  }
}
