/** Writes the changes of a log into a cluster, in memory that does not grow with the log. */
import { MIB } from "../../base/index.js";
import { ImportQueue, type KeyChange, keyNameOf, type ProgressLine } from "../../transfer/index.js";
import type { Part } from "../snapshot/manifest.js";
import { type Access, changingPart } from "../snapshot/parts.js";
import { eachLogged, type RestorePoint } from "./point.js";
import { isSelected, type KeySelection, partName, selectsPart } from "./selection.js";

/** Of so many bytes of changes, only the last one of each key is written. Two such rounds are in memory. */
const ROUND_BYTES = 16 * MIB;
const CHANGE_OVERHEAD_BYTES = 64;

type Round = Map<string, { readonly part: Part; readonly newest: Map<string, KeyChange> }>;

/** Its keys are distinct, so all of its writes can be under way together. */
async function write(access: Access, round: Round): Promise<void> {
  for (const { newest, part } of round.values()) {
    await changingPart(access, part, async (writer) => {
      const queue = new ImportQueue(writer);
      // Neighbours share a Region, and so a request.
      for (const name of [...newest.keys()].sort()) await queue.put(newest.get(name) as KeyChange);
      await queue.end();
    });
  }
}

/** Returns the number of changes. */
export async function replay(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
  progress: ProgressLine,
): Promise<number> {
  let round: Round = new Map();
  let writing = Promise.resolve();
  const seen = { pairs: 0, bytes: 0, checksum: 0n };
  let [roundBytes, count] = [0, 0];
  const endRound = async (): Promise<void> => {
    await writing;
    writing = write(access, round);
    // The next await reports its failure.
    writing.catch(() => {});
    [round, roundBytes] = [new Map(), 0];
  };
  await eachLogged(point, async ({ changes, part }) => {
    if (!selectsPart(point, selection, part)) return;
    const newest = round.get(partName(part))?.newest ?? new Map<string, KeyChange>();
    for (const change of changes) {
      const bytes = change.key.length + (change.value?.length ?? 0);
      // A change keeps its whole block in memory.
      roundBytes += bytes + CHANGE_OVERHEAD_BYTES;
      seen.bytes += bytes;
      if (!isSelected(selection, change.key)) continue;
      newest.set(keyNameOf(change), change);
      count++;
    }
    if (newest.size > 0) round.set(partName(part), { part, newest });
    seen.pairs += changes.length;
    progress.show(seen, () => seen.bytes / Math.max(1, point.log?.bytes ?? 0));
    if (roundBytes >= ROUND_BYTES) await endRound();
  });
  await endRound();
  await writing;
  return count;
}
