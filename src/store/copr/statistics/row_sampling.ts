/**
 * What TiDB makes its statistics from: a sample of rows, and for each column and group of columns how
 * many values are NULL, how many differ, how long they are.
 * Source: tikv src/coprocessor/statistics/analyze.rs RowSampleBuilder.
 */
import type { Prng } from "../../../base/index.js";
import { fromBigInt, toNumber } from "../../../format/pb/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";
import { PlanError } from "../errors.js";
import type { Batch } from "../executors/batch.js";
import type { FieldType } from "../field_type.js";
import { datumsOf, hashedForms, isNullAt, Strings } from "./datums.js";
import { isTaken, type Weighted, WeightedSample } from "./sample.js";
import { FmSketch } from "./sketches.js";

/** What is known of a column, or of several together. */
interface Collector {
  readonly sketch: FmSketch;
  nulls: number;
  bytes: number;
}

type Row = readonly Uint8Array[];

const sizeOf = (row: Row): number => row.reduce((sum, { length }) => sum + length, 0);

export class RowSampling {
  private readonly columns: readonly Collector[];
  private readonly groups: readonly (readonly number[])[];
  private readonly grouped: readonly Collector[];
  private readonly weighted: WeightedSample<Row> | undefined;
  private readonly plain: Weighted<Row>[] = [];
  private readonly rate: number;
  private count = 0;
  private plainBytes = 0;

  constructor(
    request: tipb.AnalyzeColumnsReq,
    private readonly types: readonly FieldType[],
    private readonly prng: Prng,
  ) {
    const sketchSize = toNumber(request.sketchSize);
    const newCollector = (): Collector => ({
      sketch: new FmSketch(sketchSize),
      nulls: 0,
      bytes: 0,
    });
    this.columns = types.map(newCollector);
    this.groups = request.columnGroups.map(({ columnOffsets }) => (columnOffsets ?? []).map(toNumber));
    const outside = this.groups.flat().find((offset) => types[offset] === undefined);
    if (outside !== undefined)
      throw new PlanError(`a group of columns has the offset ${outside}, but there are ${types.length} columns`);
    this.grouped = this.groups.map(newCollector);
    const size = toNumber(request.sampleSize);
    this.weighted = size > 0 ? new WeightedSample(size, prng, sizeOf) : undefined;
    this.rate = request.sampleRate;
  }

  /** Bytes that the sample holds. */
  get bytes(): number {
    return this.weighted?.bytes ?? this.plainBytes;
  }

  /** Goes through a batch column by column; only a row of the sample gets objects of its own. */
  add({ columns, rows }: Batch): void {
    this.count += rows.length;
    const datums = columns.map((column) => datumsOf(column, rows));
    const hashed = datums.map((each, place) => hashedForms(each, this.types[place] as FieldType));
    datums.forEach((each, place) => {
      collect(this.columns[place] as Collector, each, hashed[place] as Strings);
    });
    this.groups.forEach((offsets, i) => {
      // A group of one column is that column.
      if (offsets.length === 1) return;
      const parts = offsets.map((offset) => hashed[offset] as Strings);
      const joined = new Strings(rows.length, (out, row) => {
        for (const part of parts) out.putRange(part.bytes, part.start(row), part.end(row));
      });
      const collector = this.grouped[i] as Collector;
      for (let row = 0; row < rows.length; row++)
        collector.sketch.insert(joined.bytes, joined.start(row), joined.end(row));
      for (const offset of offsets) collector.bytes += valueBytes(datums[offset] as Strings);
    });
    this.sample(datums, rows.length);
  }

  private sample(datums: readonly Strings[], count: number): void {
    let row = 0;
    const make = (): Row => datums.map((each) => each.at(row).slice());
    for (; row < count; row++) {
      if (this.weighted !== undefined) this.weighted.offer(make);
      else if (isTaken(this.prng, this.rate)) {
        const item = make();
        this.plain.push({ item, weight: 0 });
        this.plainBytes += sizeOf(item);
      }
    }
  }

  toPb(): tipb.IRowSampleCollector {
    const collectors = [
      ...this.columns,
      ...this.groups.map((offsets, i) => {
        const [only] = offsets;
        const isColumn = offsets.length === 1 && only !== undefined;
        return (isColumn ? this.columns[only] : this.grouped[i]) as Collector;
      }),
    ];
    const samples = this.weighted?.take() ?? this.plain;
    return {
      samples: samples.map(({ item, weight }) => ({
        row: [...item],
        weight: fromBigInt(BigInt(weight)),
      })),
      nullCounts: collectors.map(({ nulls }) => nulls),
      count: this.count,
      fmSketch: collectors.map(({ sketch }) => sketch.toPb()),
      totalSize: collectors.map(({ bytes }) => bytes),
    };
  }
}

/** Returns the size of datums without their flags; NULL is nothing but a flag. */
const valueBytes = ({ bytes, count }: Strings): number => bytes.length - count;

function collect(collector: Collector, datums: Strings, hashed: Strings): void {
  for (let row = 0; row < datums.count; row++) {
    if (isNullAt(datums, row)) collector.nulls++;
    else collector.sketch.insert(hashed.bytes, hashed.start(row), hashed.end(row));
  }
  collector.bytes += valueBytes(datums);
}
