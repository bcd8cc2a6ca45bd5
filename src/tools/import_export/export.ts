/** Writes the pairs of a range into a file or a pipe. */
import {
  assert,
  EMPTY_BYTES,
  escapeControls,
  fromHex,
  nextKey,
  reportedElsewhere,
  ToolError,
  toHex,
  utf8,
  utf8Decode,
} from "../../base/index.js";
import { GcTooEarlyError, type KeyRange } from "../../client/index.js";
import { type Output, openOutput } from "../../engine/external_storage/index.js";
import { type Batch, firstKeyOf, isBlock, lastKeyOf } from "./batch.js";
import {
  binaryEncoder,
  type Compression,
  type Encoder,
  FORMATS,
  type FormatName,
  type Totals,
} from "./format/index.js";
import type { ProgressLine } from "./progress.js";
import { ahead, type Reader } from "./sides.js";
import { loadedTotals, noTotals, type SavedTotals, savedTotals, withPairs } from "./totals.js";

/** How far an export has got. */
export interface ExportState extends SavedTotals {
  /** The first key that is missing, in hex. */
  readonly next: string;
  /** Of the snapshot; raw exports have none. */
  readonly timestamp: string | undefined;
  /** Whether `next` is a key of the plan's `rawBefore`. */
  readonly isInRawBefore?: boolean;
}

export interface ExportPlan {
  readonly path: string;
  readonly format: FormatName;
  /** Of the binary format. Absent: "zstd". */
  readonly compression?: Compression;
  /** Whether the file says that its pairs are transactional. */
  readonly isTxn?: boolean;
  readonly range: KeyRange<Uint8Array>;
  /** Identifies the export: only the same export resumes after a kill. */
  readonly identity: string;
  /** Returns the reader of the pairs; `saved`: the timestamp of an export that resumes. */
  readonly open: (saved: bigint | undefined) => Promise<Reader<Batch>>;
  /**
   * Raw pairs that the file has before the pairs of `open`. They come first because stores of API V1 refuse some raw
   * writes once they hold transactional keys.
   */
  readonly rawBefore?: Reader | undefined;
  /** Returns the share of the range that lies before a key, if that is known. */
  readonly shareBefore: (key: Uint8Array) => number | undefined;
  /** Whether the totals get a `hash`, which costs a call for each pair. */
  readonly isHashed?: boolean;
  readonly saveMs: number;
  readonly progress: Pick<ProgressLine, "show">;
  /** Ends the export between two batches. */
  readonly signal?: AbortSignal | undefined;
  readonly onResume: (pairs: number) => void;
  /** Called for a pair with the empty key, which is left out: no import could write it. */
  readonly onEmptyKey?: () => void;
}

export interface Exported {
  readonly totals: Totals;
  readonly timestamp: bigint | undefined;
}

function encoderOf({ compression, format, isTxn = false }: ExportPlan): Encoder {
  if (format === "binary") return binaryEncoder(isTxn, compression);
  return isTxn ? FORMATS[format].txnEncoder : FORMATS[format].encoder;
}

/** Writes to the file at the plan's path, or to what `open` makes of that path. */
export async function exportPairs(plan: ExportPlan, open = openOutput): Promise<Exported> {
  // The head says how to read the rest, so a file that another version began with another head cannot be continued.
  const identity = plan.identity + toHex(encoderOf(plan).head);
  const output = await open<ExportState>(plan.path, identity, plan.saveMs);
  try {
    if (output.isTerminal && plan.format === "binary") {
      throw new ToolError("a terminal cannot show the binary format; specify a file, or use a pipe");
    }
    const done = await writePairs(plan, output);
    await output.finish(await encoderOf(plan).end(done.totals));
    return done;
  } catch (error) {
    await output.close();
    throw error;
  }
}

/**
 * Begins to encode each batch that has pairs. Compression takes most of an export's time and runs in another thread,
 * so a caller that asks ahead has two batches compressed at once.
 */
async function* encodedBatches(
  plan: ExportPlan,
  batches: AsyncIterable<Batch>,
): AsyncGenerator<{ batch: Batch; encoding: Promise<Uint8Array> }> {
  for await (const found of batches) {
    plan.signal?.throwIfAborted();
    // The kernel makes no block with the empty key.
    const hasEmptyKey = !isBlock(found) && found[0]?.key.length === 0;
    if (hasEmptyKey) plan.onEmptyKey?.();
    const batch = hasEmptyKey ? found.slice(1) : found;
    if (firstKeyOf(batch) === undefined) continue;
    const encoding = encode(plan, batch);
    encoding.catch(reportedElsewhere);
    yield { batch, encoding };
  }
}

function encode(plan: ExportPlan, batch: Batch): Promise<Uint8Array> {
  if (!isBlock(batch)) return Promise.resolve(encoderOf(plan).encode(batch));
  assert(plan.format === "binary", "only a binary file is read in blocks");
  return binaryEncoder(plan.isTxn === true, plan.compression).encodeBlock(batch);
}

function openReader(plan: ExportPlan, saved: ExportState | undefined): Promise<Reader<Batch>> {
  const savedTs = saved?.timestamp === undefined ? undefined : BigInt(saved.timestamp);
  return plan.open(savedTs).catch((error: unknown) => {
    if (savedTs === undefined || !(error instanceof GcTooEarlyError)) throw error;
    const fix = `delete ${plan.path}.part.json and start over`;
    throw new ToolError(
      `GC has passed ${savedTs}, the timestamp of this export, or a restore happened after it; ${fix}`,
    );
  });
}

async function writePairs(plan: ExportPlan, output: Output<ExportState>): Promise<Exported> {
  const { progress, range, rawBefore } = plan;
  const { saved } = output;
  let totals = saved === undefined ? noTotals(plan.isHashed) : loadedTotals(saved);
  if (saved !== undefined) plan.onResume(totals.pairs);
  let next = saved === undefined ? range.start : fromHex(saved.next);
  // Undefined during `rawBefore`, so that no snapshot grows old meanwhile.
  let reader: Reader<Batch> | undefined;
  const state = (): ExportState => ({
    ...savedTotals(totals),
    next: toHex(next ?? EMPTY_BYTES),
    timestamp: reader?.timestamp?.toString(),
    isInRawBefore: reader === undefined,
  });
  const copy = async (from: Reader<Batch>, part: ExportPlan): Promise<void> => {
    const rest = next === undefined ? range : { ...range, start: next };
    const source = part.format === "binary" ? (from.inBlocks ?? from) : from;
    for await (const { batch, encoding } of ahead(encodedBatches(part, source.read(rest)))) {
      const lastKey = lastKeyOf(batch);
      totals = withPairs(totals, batch);
      const bytes = await encoding;
      next = nextKey(lastKey);
      await output.write(output.isTerminal ? utf8(escapeControls(utf8Decode(bytes), "\n")) : bytes, state);
      progress.show(totals, () => part.shareBefore(lastKey));
    }
  };
  const beginsRaw = rawBefore !== undefined && (saved === undefined || saved.isInRawBefore === true);
  if (!beginsRaw) reader = await openReader(plan, saved);
  if (saved === undefined) await output.write(encoderOf(plan).head, state);
  if (beginsRaw) {
    await copy(rawBefore, { ...plan, isTxn: false, shareBefore: () => undefined });
    next = range.start;
  }
  reader ??= await openReader(plan, undefined);
  await copy(reader, plan);
  return { totals, timestamp: reader.timestamp };
}
