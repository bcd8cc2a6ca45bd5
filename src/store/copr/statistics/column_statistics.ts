/**
 * Statistics of single columns, as older TiDBs ask for them: samples and sketches of each, and a
 * histogram of the integer primary key, whose values come in order.
 * Source: tikv src/coprocessor/statistics/analyze.rs SampleBuilder.
 */
import type { Prng } from "../../../base/index.js";
import { toNumber } from "../../../format/pb/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";
import { DATUM, readInt, writeCompactBytes, writeVarint } from "../datum/datum.js";
import type { ByteWriter } from "../datum/writer.js";
import type { Batch } from "../executors/batch.js";
import { type FieldType, kindOf } from "../field_type.js";
import { datumsOf, hashedForms, isNullAt, Strings } from "./datums.js";
import { ColumnHistogram } from "./histogram.js";
import { WeightedSample } from "./sample.js";
import { CmSketch, FmSketch } from "./sketches.js";

interface Collector {
  readonly samples: WeightedSample<Uint8Array>;
  readonly fmSketch: FmSketch;
  readonly cmSketch: CmSketch | undefined;
  count: number;
  nulls: number;
  bytes: number;
}

export class ColumnStatistics {
  private readonly collectors: readonly Collector[];
  private readonly keys: ColumnHistogram | undefined;

  constructor(
    request: tipb.AnalyzeColumnsReq,
    private readonly types: readonly FieldType[],
    prng: Prng,
  ) {
    const hasKey = request.columnsInfo[0]?.pkHandle === true;
    this.keys = hasKey ? new ColumnHistogram(toNumber(request.bucketSize), false) : undefined;
    this.collectors = types.slice(hasKey ? 1 : 0).map(() => ({
      samples: new WeightedSample(toNumber(request.sampleSize), prng, ({ length }: Uint8Array) => length),
      fmSketch: new FmSketch(toNumber(request.sketchSize)),
      cmSketch: CmSketch.of(request.cmsketchDepth, request.cmsketchWidth),
      count: 0,
      nulls: 0,
      bytes: 0,
    }));
  }

  /** Bytes that the samples hold. */
  get bytes(): number {
    return this.collectors.reduce((sum, { samples }) => sum + samples.bytes, 0);
  }

  add({ columns, rows }: Batch): void {
    const first = this.keys === undefined ? 0 : 1;
    columns.forEach((column, place) => {
      const datums = datumsOf(column, rows);
      if (place >= first) {
        collect(this.collectors[place - first] as Collector, askedForms(datums, this.types[place] as FieldType));
      } else for (let row = 0; row < rows.length; row++) this.keys?.append(datums.at(row).slice());
    });
  }

  toPb(): tipb.IAnalyzeColumnsResp {
    return {
      collectors: this.collectors.map(({ bytes, cmSketch, count, fmSketch, nulls, samples }) => ({
        samples: samples.take().map(({ item }) => item),
        nullCount: nulls,
        count,
        totalSize: bytes,
        fmSketch: fmSketch.toPb(),
        ...(cmSketch !== undefined && { cmSketch: cmSketch.toPb() }),
      })),
      ...(this.keys !== undefined && { pkHist: this.keys.toPb() }),
    };
  }
}

function collect(collector: Collector, values: Strings): void {
  for (let row = 0; row < values.count; row++) {
    if (isNullAt(values, row)) {
      collector.nulls++;
      continue;
    }
    const value = values.at(row);
    collector.count++;
    collector.bytes += value.length - 1;
    collector.fmSketch.insert(value);
    collector.cmSketch?.insert(value);
    collector.samples.offer(() => value.slice());
  }
}

/**
 * Returns datums in the form by which TiDB looks a value up in the count-min sketch: a text as its sort
 * key, integers, datetimes and durations with a varying length.
 */
function askedForms(datums: Strings, type: FieldType): Strings {
  const keys = hashedForms(datums, type);
  const isText = kindOf(type) === "string";
  return new Strings(datums.count, (out, row) => {
    if (isText && !isNullAt(datums, row)) writeCompactBytes(out, keys.at(row));
    else writeShort(out, datums.at(row));
  });
}

function writeShort(out: ByteWriter, datum: Uint8Array): void {
  const [flag] = datum;
  if (flag === DATUM.int || flag === DATUM.duration) writeVarint(out, readInt(datum, 0));
  else if (flag !== DATUM.uint) out.put(datum);
  else {
    out.u8(DATUM.varuint);
    out.varuint(readInt(datum, 0));
  }
}
