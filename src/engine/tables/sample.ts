/**
 * Draws entries from a table file, each with a chance in proportion to its bytes. So the share of
 * dead entries among them estimates the share of the file that a compaction would free, whatever
 * the sizes of the values and however well they compress.
 */
import { type FileHandle, open } from "node:fs/promises";
import {
  BlockCursor,
  crc32c,
  ENGINE_TABLES,
  KEY_TRAILER_BYTES,
  KIND_PUT,
  type Span,
  TableReader,
} from "../../format/sst/index.js";
import { cfOfPrefix } from "../cf.js";
import type { TableSample } from "../types.js";

/** Draws per file. The estimate of a share is then off by less than a tenth, as a rule. */
const DRAWS = 32;
/** Varies the place of each draw in its part, so that draws do not follow a period of the data. */
const GOLDEN_RATIO = 0.618_034;
/** Bytes at each end of a value that enter its fingerprint. */
const FINGERPRINT_BYTES = 256;

function fingerprintOf(value: Uint8Array): number {
  const { length } = value;
  const head = crc32c(value, 0, Math.min(length, FINGERPRINT_BYTES), length);
  return crc32c(value, Math.max(0, length - FINGERPRINT_BYTES), length, head);
}

/**
 * Returns whether `value`, which the sample's key has in the newest state, is the sampled one. A
 * newer value that looks the same counts as the sampled one.
 */
export function isStillStored(sample: TableSample, value: Uint8Array | undefined): boolean {
  return value !== undefined && fingerprintOf(value) === sample.fingerprint;
}

/** See TableFiles.sample. */
export async function* sampleTable(file: string, sizeBytes: number): AsyncGenerator<TableSample, void> {
  let handle: FileHandle;
  try {
    handle = await open(file, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    throw error;
  }
  try {
    const read = async ({ length, offset }: Span): Promise<Uint8Array> => {
      const bytes = new Uint8Array(length);
      await handle.read(bytes, 0, length, offset);
      return bytes;
    };
    yield* drawFrom(new TableReader(file, sizeBytes, ENGINE_TABLES), read, sizeBytes);
  } finally {
    await handle.close();
  }
}

async function* drawFrom(
  table: TableReader,
  read: (span: Span) => Promise<Uint8Array>,
  sizeBytes: number,
): AsyncGenerator<TableSample, void> {
  const steps = table.openIndex();
  let step = steps.next();
  while (step.done !== true) step = steps.next(await read(step.value));
  const { cursor } = step.value;
  const { dataBytes = sizeBytes } = cursor;
  const placeOf = (draw: number): number => ((draw + (((draw + 1) * GOLDEN_RATIO) % 1)) / DRAWS) * dataBytes;
  // An index has tens of thousands of entries. The reads cut its walk into short turns of the event loop.
  for (let draw = 0, place = placeOf(0); cursor.next();) {
    if (draw === DRAWS || place >= cursor.end) continue;
    const storedBytes = cursor.end - cursor.offset;
    const shares: number[] = [];
    for (; draw < DRAWS && place < cursor.end; place = placeOf(++draw)) {
      shares.push((place - cursor.offset) / storedBytes);
    }
    const block = table.contents(cursor, await read(table.spanOf(cursor)));
    yield* drawInBlock(block, shares, storedBytes, sizeBytes / DRAWS);
  }
}

/** Yields the entries that lie at the given shares of a block, each once. */
function* drawInBlock(
  block: Uint8Array,
  shares: readonly number[],
  storedBytes: number,
  partBytes: number,
): Generator<TableSample, void> {
  const entries: (readonly [Uint8Array, Uint8Array])[] = [];
  const cursor = new BlockCursor(block);
  while (cursor.next()) entries.push([cursor.key.slice(), cursor.value]);
  const total = entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  let end = 0;
  for (const [stored, value] of entries) {
    const start = end;
    end += stored.length + value.length;
    const hits = shares.filter((share) => start <= share * total && share * total < end).length;
    const cf = cfOfPrefix(stored[0]);
    if (hits === 0 || cf === undefined) continue;
    const kindAt = stored.length - KEY_TRAILER_BYTES;
    const sizeBytes = hits * partBytes;
    yield {
      cf,
      key: new Uint8Array(stored.subarray(1, kindAt)),
      fingerprint: stored[kindAt] === KIND_PUT ? fingerprintOf(value) : undefined,
      sizeBytes,
      rawBytes: (sizeBytes * total) / storedBytes,
    };
  }
}
