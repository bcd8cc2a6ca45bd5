/** The automatic restore before a store starts serving (src/node/restore). */

import { rethrowAssertion, ToolError } from "../../../base/index.js";
import type { BackupLocation } from "../../../engine/external_storage/index.js";
import { PdClient } from "../../../pd_client/index.js";
import { BACKGROUND_CLIENT, BACKGROUND_PD, ProgressLine, pointInTimeText } from "../../import_export/index.js";
import { answerMsOf } from "../continuous/attach.js";
import { type FoundGeneration, wasNeverRestorable } from "../log/generations.js";
import { MANIFEST_NAME } from "../snapshot/manifest.js";
import { continuousAt, type RestorePoint, restorePoint } from "./point.js";
import { restore } from "./restore.js";

/** The longest wait for another store to stop. A deploy that keeps it until this one is ready would wait forever. */
const OTHER_WRITER_WAIT_MS = 120_000;
/** A store that stops may append for so long after the first of its closing segments. */
const CLOSING_MS = 4000;

export interface Waiting {
  sleep(ms: number): Promise<void>;
  note(text: string): void;
}

/** Returns the generations of a target once nobody writes the newest. Throws ToolError. */
async function onceAbandoned(place: BackupLocation, { note, sleep }: Waiting): Promise<readonly FoundGeneration[]> {
  const busy = `another store is still writing to ${place.pathOf()}`;
  let lastEnd: string | undefined;
  for (let [round, waitedMs] = [0, 0]; ; round++) {
    const generations = await continuousAt(place);
    const newest = generations.findLast(({ isBranch }) => !isBranch);
    if (newest === undefined) return generations;
    const { head, number } = await newest.files.end();
    if (head?.hasSeveralStores)
      throw new ToolError(
        "it is the backup of several stores, which may still be running; start with --join " +
          "to replace a host, or restore it with rutile ctl restore",
      );
    // A writer without a segment has not named its interval.
    const intervalMs = number === 0 ? Infinity : head?.intervalMs;
    const end = `${newest.number}/${number}`;
    if (end === lastEnd || (round === 0 && intervalMs === undefined)) return generations;
    if (waitedMs >= OTHER_WRITER_WAIT_MS) throw new ToolError(`${busy}; stop that store before starting this one`);
    if (round === 1) note(`${busy}, so startup waits until that store has stopped`);
    // Read-only credentials cannot write a probe, and their store begins no generation either.
    if (intervalMs !== undefined) await newest.files.askFor(number + 1).catch(rethrowAssertion);
    const ms = intervalMs === undefined ? CLOSING_MS : answerMsOf(intervalMs);
    await sleep(ms);
    [lastEnd, waitedMs] = [end, waitedMs + ms];
  }
}

/** Only an operator can choose between two diverged histories. Throws ToolError. */
async function refuseNewerBranch(generations: readonly FoundGeneration[], { manifest }: RestorePoint): Promise<void> {
  for (const { files, number } of generations.filter(({ isBranch }) => isBranch)) {
    const endTs = (await files.end()).head?.toTs ?? 0n;
    if (endTs <= BigInt(manifest.timestamp)) continue;
    const what =
      `generation ${number} is a branch that continued until ` +
      `${pointInTimeText(endTs)}, later than all other generations`;
    throw new ToolError(`${what}; choose one with rutile ctl restore --generation, and start on that directory`);
  }
}

/**
 * Returns undefined only if the target was never restorable. Throws if it no longer is, or if a store would lose
 * writes.
 */
export async function newestPoint(place: BackupLocation, waiting: Waiting): Promise<RestorePoint | undefined> {
  if ((await place.input(MANIFEST_NAME)) !== undefined) return restorePoint(place, undefined);
  const generations = await onceAbandoned(place, waiting);
  if (await wasNeverRestorable(generations)) {
    if (generations.length > 0)
      waiting.note(`the store that began ${place.pathOf()} ended before its first base, so its writes are lost`);
    return undefined;
  }
  const point = await restorePoint(place, undefined);
  await refuseNewerBranch(generations, point);
  return point;
}

/** Writes all of `point` into the empty store whose PD is at `address`. */
export async function restoreAt(address: string, point: RestorePoint, note: (text: string) => void): Promise<void> {
  const config = { pdEndpoints: [address], apiVersion: "auto", cf: "", ...BACKGROUND_CLIENT } as const;
  const pd = new PdClient({ ...BACKGROUND_PD, endpoints: [address] });
  const session = { config, pd, progress: new ProgressLine() };
  const { problems } = await restore(point, session, { force: false, note }).finally(() => pd.close());
  for (const { message } of problems) note(message);
}
