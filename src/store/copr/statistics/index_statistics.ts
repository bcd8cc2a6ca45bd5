/**
 * Statistics of an index, or of a clustered primary key: from its keys alone.
 * Source: tikv src/coprocessor/statistics/analyze.rs handle_index.
 */
import { equalBytes } from "../../../base/index.js";
import { toNumber } from "../../../format/pb/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";
import { datumEnd } from "../datum/datum.js";
import { ColumnHistogram } from "./histogram.js";
import { CmSketch, FmSketch } from "./sketches.js";

/** A value and how often it came. */
interface Frequent {
  readonly value: Uint8Array;
  readonly count: number;
}

/** Statistics of this version have the most frequent values apart from the sketch. */
const WITH_TOP_N = 2;

export class IndexStatistics {
  private readonly histogram: ColumnHistogram;
  private readonly fmSketch: FmSketch;
  private readonly cmSketch: CmSketch | undefined;
  private readonly columns: number;
  private readonly topMax: number;
  /** The most frequent values so far, and a few more. */
  private top: Frequent[] = [];
  private current: Frequent | undefined;

  constructor(request: tipb.AnalyzeIndexReq) {
    const withTop = request.version >= WITH_TOP_N;
    this.histogram = new ColumnHistogram(toNumber(request.bucketSize), withTop);
    this.fmSketch = new FmSketch(toNumber(request.sketchSize));
    this.cmSketch = CmSketch.of(request.cmsketchDepth, request.cmsketchWidth);
    this.columns = request.numColumns;
    // Without a sketch there is nothing that the frequent values would be taken out of.
    this.topMax = withTop && this.cmSketch !== undefined ? request.topNSize : 0;
  }

  /** Adds an entry, whose columns begin at `at` in its key. Entries come in order. */
  add(key: Uint8Array, at: number): void {
    let end = at;
    for (let column = 0; column < this.columns; column++) {
      end = datumEnd(key, end);
      this.cmSketch?.insert(key.subarray(at, end));
    }
    const value = new Uint8Array(key.subarray(at, end));
    this.fmSketch.insert(value);
    this.histogram.append(value);
    if (this.topMax === 0) return;
    if (this.current !== undefined && equalBytes(this.current.value, value)) {
      this.current = { value, count: this.current.count + 1 };
    } else {
      this.closeCurrent();
      this.current = { value, count: 1 };
    }
  }

  toPb(): tipb.IAnalyzeIndexResp {
    this.closeCurrent();
    this.cutTop();
    for (const { value, count } of this.top) this.cmSketch?.remove(value, count);
    const topN = this.top.map(({ value, count }) => ({ data: value, count }));
    return {
      hist: this.histogram.toPb(),
      collector: { fmSketch: this.fmSketch.toPb() },
      ...(this.cmSketch !== undefined && { cms: this.cmSketch.toPb(topN) }),
    };
  }

  private closeCurrent(): void {
    if (this.current !== undefined) this.top.push(this.current);
    this.current = undefined;
    if (this.top.length >= 4 * this.topMax + 64) this.cutTop();
  }

  private cutTop(): void {
    this.top.sort((a, b) => b.count - a.count);
    this.top.length = Math.min(this.top.length, this.topMax);
  }
}
