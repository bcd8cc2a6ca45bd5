/** Answers needs by the reads of a snapshot that wait for the disk. Not for the event loop. */
import { errorMessage, KIB, TikvError } from "../../base/index.js";
import { ARENA_ENTRY_BYTES } from "../arena_take.js";
import { cfKey, cfOfPrefix } from "../cf.js";
import type { CfName, Iter, Snapshot } from "../types.js";
import type { AnswerWriter, Need } from "./need.js";

/** Entries are copied through this memory, a block at a time. */
const BLOCK_ITEMS = 256;
const OUT = BLOCK_ITEMS * ARENA_ENTRY_BYTES;
const memory = new Uint8Array(OUT + 64 * KIB);
const rows = new Uint32Array(memory.buffer);

/** Answers needs of one snapshot, in their order. */
export function serveNeeds(
  snapshot: Snapshot,
  needs: readonly Need[],
  answers: AnswerWriter,
): void {
  for (let from = 0; from < needs.length; ) {
    const need = needs[from] as Need;
    let to = from + 1;
    if (need.kind === "point") {
      while (needs[to]?.kind === "point" && needs[to]?.key[0] === need.key[0]) to++;
      servePoints(snapshot, needs.slice(from, to), answers);
    } else serveEntries(snapshot, need, answers, BLOCK_ITEMS);
    from = to;
  }
}

function servePoints(snapshot: Snapshot, needs: readonly Need[], answers: AnswerWriter): void {
  const cf = cfOfPrefix(needs[0]?.key[0]) as CfName;
  try {
    const keys = needs.map(({ key }) => key.subarray(1));
    for (const value of snapshot.multiGet(cf, keys)) answers.value(value);
  } catch (error) {
    // A damaged block fails only the keys that lie in it.
    if (needs.length > 1) for (const need of needs) servePoints(snapshot, [need], answers);
    else answers.fail(described(error));
  }
}

function serveEntries(
  snapshot: Snapshot,
  need: Need,
  answers: AnswerWriter,
  blockItems: number,
): void {
  const { bound, key, skipMax } = need;
  const reverse = need.kind === "reverse";
  const [start, end] = reverse ? [bound, key] : [key, bound];
  const cf = cfOfPrefix(start[0]) as CfName;
  // A long scan must not displace the blocks of point reads.
  const fillCache = need.items <= BLOCK_ITEMS;
  const iter = snapshot.iterate(cf, {
    lower: start.subarray(1),
    upper: end.subarray(1),
    fillCache,
    skipMax: skipMax || undefined,
  });
  try {
    if (reverse) iter.seekToLast();
    else iter.seekToFirst();
    copyEntries(iter, cf, need, answers, blockItems);
    answers.end(!iter.valid);
  } catch (error) {
    // The entries in front of a damaged block are lost with their block, so they are read one by one.
    if (blockItems > 0 && !answers.hasEntries) serveEntries(snapshot, need, answers, 0);
    else answers.fail(described(error));
  } finally {
    iter.close();
  }
}

/** Stops on the last entry: the move past it could read another block, or many deleted entries. */
function copyEntries(
  iter: Iter,
  cf: CfName,
  need: Need,
  answers: AnswerWriter,
  blockItems: number,
): void {
  const reverse = need.kind === "reverse";
  for (let { bytes, items } = need; iter.valid; ) {
    const itemsMax = Math.min(blockItems, items - 1);
    const outEnd = Math.min(memory.length, OUT + bytes);
    const taken = iter.takeArena({ memory, table: 0, itemsMax, out: OUT, outEnd, reverse });
    for (let row = 0; row < 4 * taken.items; row += 4) {
      const valueAt = rows[row + 2] as number;
      const value = memory.subarray(valueAt, valueAt + (rows[row + 3] as number));
      answers.entry(memory.subarray(rows[row], valueAt), value);
    }
    if (!iter.valid) return;
    const [key, value] = [cfKey(cf, iter.key()), iter.value()];
    answers.entry(key, value);
    items -= taken.items + 1;
    bytes -= taken.outUsedEnd - OUT + key.length + value.length;
    if (items <= 0 || bytes <= 0) return;
    if (reverse) iter.prev();
    else iter.next();
  }
}

function described(error: unknown): { code: string; message: string } {
  return { code: error instanceof TikvError ? error.code : "", message: errorMessage(error) };
}
