/** Reads a file as `rutile ctl import` does, without a cluster. */
import {
  type ColumnChoice,
  DataError,
  type DataPair,
  fileDecoder,
} from "../../../src/tools/import_export/format/index.js";

/** The time from which TTLs count. */
export const NOW = 1_800_000_000;

export interface Read {
  readonly pairs: readonly DataPair[];
  readonly notes: readonly string[];
  readonly refusal: string | undefined;
}

export async function* chunksOf(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

export async function readFileAs(
  name: string,
  chunks: AsyncIterable<Uint8Array>,
  choice: ColumnChoice = {},
): Promise<Read> {
  const pairs: DataPair[] = [];
  const notes: string[] = [];
  const note = (text: string): void => void notes.push(text);
  try {
    for await (const batch of fileDecoder(name, undefined, NOW, { ...choice, note })(chunks)) {
      for (const pair of batch) pairs.push(pair);
    }
    return { pairs, notes, refusal: undefined };
  } catch (error) {
    if (!(error instanceof DataError)) throw error;
    return { pairs, notes, refusal: error.message };
  }
}
