/**
 * Finds and verifies the files needed to restore a point in time, in a backup of either kind. It never substitutes
 * another point in time for the requested one.
 */
import { bufferBytes } from "../../../base/config/index.js";
import { ToolError } from "../../../base/index.js";
import type { BackupLocation } from "../../../engine/external_storage/index.js";
import { pointInTimeText } from "../../import_export/index.js";
import { aheadMax, fetchedAhead, numbersFrom } from "../log/ahead.js";
import { type FoundGeneration, generationsIn, type Origin } from "../log/generations.js";
import type { ChangeBlock, SegmentHead } from "../log/segment.js";
import { type BaseList, type BaseMark, isDamage, type LogTarget, orDamage } from "../log/target.js";
import { MANIFEST_NAME, type Manifest, NewerBackupError, verifiedBackup } from "../snapshot/manifest.js";
import { GAP_TEXT, notFollowing, reachOf } from "./spans.js";

export interface RestorePoint {
  /** That of the base, with the timestamp, PD's state and the ids of the point in time. */
  readonly manifest: Manifest;
  readonly base: BackupLocation;
  readonly log?: {
    readonly target: LogTarget;
    /** The timestamp of the base. */
    readonly baseTs: bigint;
    readonly first: number;
    readonly last: number;
    /** About this many bytes of keys and values. */
    readonly bytes: number;
  };
  /** Of a continuous backup. A store that is restored from it may continue there. */
  readonly source?: Pick<Origin, "family" | "generation">;
  /** Notes for the user about this restore point. */
  readonly notes: readonly string[];
}

/** Returns the generations of the continuous backup at a place; none if it has no such backup. */
export async function continuousAt(place: BackupLocation): Promise<readonly FoundGeneration[]> {
  return (await place.input(MANIFEST_NAME)) === undefined ? generationsIn(place) : [];
}

/** Without `at`, it takes the newest point in time. Without `generation`, it skips branches. Throws ToolError. */
export async function restorePoint(
  place: BackupLocation,
  at: bigint | undefined,
  generation?: number,
): Promise<RestorePoint> {
  const generations = await continuousAt(place);
  if (generations.length > 0) return pointAmong(place, generations, at, generation);
  const manifest = await verifiedBackup(place);
  const own = BigInt(manifest.timestamp);
  if (generation !== undefined) throw new ToolError(`${place.pathOf()} is an ordinary backup; omit --generation`);
  if (at === undefined || at === own) return { manifest, base: place, notes: [] };
  throw new ToolError(`${place.pathOf()} holds only the state at ${pointInTimeText(own)}; omit --at`);
}

const givesUpTo =
  (at: bigint | undefined) =>
  ({ firstTs, snapshotTs }: BaseMark): boolean =>
    at === undefined || firstTs <= at || snapshotTs === at;

/** Takes the newest generation that had a base at the requested time. */
async function pointAmong(
  place: BackupLocation,
  generations: readonly FoundGeneration[],
  at: bigint | undefined,
  wanted: number | undefined,
): Promise<RestorePoint> {
  const line = generations.filter((it) => (wanted === undefined ? !it.isBranch : it.number === wanted));
  const notes = generations
    .filter(({ isBranch }) => isBranch && wanted === undefined)
    .map(({ number }) => `generation ${number} is a branch, which only --generation ${number} restores`);
  let chosen: { readonly generation: FoundGeneration; readonly bases: BaseList } | undefined;
  for (const generation of line.toReversed()) {
    const bases = await generation.files.listBases();
    const hasBases = bases.marks.length + bases.problems.length > 0;
    if (hasBases || chosen === undefined) chosen = { generation, bases };
    if (bases.problems.length > 0 || bases.marks.some(givesUpTo(at))) break;
    if (!hasBases && at === undefined)
      notes.push(`generation ${generation.number} has no complete base, so its writes are missing`);
  }
  if (chosen === undefined) {
    const what = wanted === undefined ? "only branches" : `no generation ${wanted}`;
    throw new ToolError(`${place.pathOf()} has ${what}; rutile ctl backup status shows them all`);
  }
  const { family, files, number } = chosen.generation;
  const point = await pointInLog(files, chosen.bases, at);
  if (generations.length > 1) notes.unshift(`this is generation ${number} of the backup`);
  return { ...point, source: { family, generation: number }, notes: [...notes, ...point.notes] };
}

async function pointInLog(
  target: LogTarget,
  { marks, problems }: BaseList,
  at: bigint | undefined,
): Promise<RestorePoint> {
  const passed = [...problems];
  for (const mark of marks.filter(givesUpTo(at)).reverse()) {
    const base = target.bases.below(mark.name);
    const manifest = await verifiedBackup(base).catch((error: unknown) => {
      // The log of an older base may end before this one, whose writes another version can still restore.
      if (!isDamage(error) || error instanceof NewerBackupError) throw error;
      passed.push(error.message.replace(/; take another copy.*/, ""));
    });
    if (manifest === undefined) continue;
    const point = at === mark.snapshotTs ? baseAlone(manifest, base) : await walk(target, mark, manifest, at);
    return {
      ...point,
      notes: [...passed.map((text) => `${text}, so an older base is used`), ...point.notes],
    };
  }
  const [oldest] = marks;
  if (passed.length > 0) throw new ToolError(`${passed.join("; ")}; no other base covers that point in time`);
  if (oldest === undefined || at === undefined)
    throw new ToolError(
      `${target.place.pathOf()} has no complete base yet, or has lost its bases, so nothing can be restored`,
    );
  throw new ToolError(
    `${pointInTimeText(at)} is before the oldest point in time of the backup, ${pointInTimeText(oldest.firstTs)}`,
  );
}

function baseAlone(manifest: Manifest, base: BackupLocation): RestorePoint {
  const note = "this is a base without its log: raw keys, range deletes and bulk loads are as the base found them";
  return { manifest, base, notes: [note] };
}

/** Yields the head of each segment from `first` to the end of the log, or what is wrong with it. */
async function* checkedHeads(target: LogTarget, first: number): AsyncGenerator<SegmentHead | ToolError> {
  const check = async (number: number) => {
    const segment = await target.fetch(number);
    return segment && orDamage(segment((head, reader) => reader.checkRest().then(() => head)));
  };
  let number = first;
  for await (const head of fetchedAhead(numbersFrom(first), check)) {
    const isEnd = head === undefined && number > first && (await target.numberAfter(number - 1)) === undefined;
    if (isEnd) return;
    // The writer may have appended it since it was fetched.
    yield head ?? (await check(number)) ?? target.missing(number);
    number++;
  }
}

/** Reads the log from a base to the point in time. */
async function walk(
  target: LogTarget,
  mark: BaseMark,
  manifest: Manifest,
  at: bigint | undefined,
): Promise<RestorePoint> {
  const base = target.bases.below(mark.name);
  let last: Pick<SegmentHead, "id" | "lastId" | "logBytes" | "number"> = {
    ...{ id: mark.previousId, number: mark.number - 1, logBytes: mark.logBytes, lastId: 0 },
  };
  let [reachedTs, pd, isBroken] = [mark.fromTs, manifest.pd, false];
  const goodTs = (): bigint => (reachedTs < mark.firstTs ? mark.snapshotTs : reachedTs);
  const failure = ({ message }: ToolError): ToolError =>
    new ToolError(`${message}. The last good point in time is ${pointInTimeText(goodTs())}; pass it as --at`);
  for await (const head of checkedHeads(target, mark.number)) {
    if (head instanceof ToolError) throw failure(head);
    const stray = notFollowing(target, head, last.id);
    if (stray !== undefined) throw failure(stray);
    const reach = reachOf(mark, head);
    isBroken = reach !== head.toTs;
    if (reach === undefined) break;
    if (head.pd !== undefined && (at === undefined || at > (head.pdAfterTs ?? 0n))) pd = head.pd;
    [reachedTs, last] = [reach, head];
    if (isBroken || (at !== undefined && reachedTs >= at)) break;
  }
  if (at !== undefined && reachedTs < at) {
    const why = isBroken ? `${GAP_TEXT}. rutile ctl backup status shows what can be restored` : "the backup ends there";
    throw new ToolError(
      `${pointInTimeText(at)} cannot be restored. ` +
        `The last point in time before it is ${pointInTimeText(goodTs())}: ${why}`,
    );
  }
  const notes =
    at === undefined && isBroken
      ? [`this is the newest point in time, although the cluster kept running: ${GAP_TEXT}`]
      : [];
  if (reachedTs < mark.firstTs) {
    const alone = baseAlone(manifest, base);
    return { ...alone, notes: [...alone.notes, ...notes] };
  }
  const nextId = `${Math.max(Number(manifest.nextId), last.lastId + 1)}`;
  return {
    manifest: { ...manifest, timestamp: `${at ?? reachedTs}`, pd, nextId },
    base,
    log: {
      target,
      baseTs: mark.snapshotTs,
      first: mark.number,
      last: last.number,
      bytes: last.logBytes - mark.logBytes,
    },
    notes,
  };
}

/** Calls `take` with the changes that lead from the base to the point in time, in the order of their timestamps. */
export async function eachLogged(
  { log, manifest }: RestorePoint,
  take: (block: ChangeBlock) => Promise<void> | void,
): Promise<void> {
  if (log === undefined) return;
  const at = BigInt(manifest.timestamp);
  const { first, last, target } = log;
  const fetch = async (number: number) => (await target.fetch(number)) ?? Promise.reject(target.missing(number));
  let segmentBytes = 0;
  const limit = (): number => Math.max(1, Math.min(aheadMax(), bufferBytes("replayAhead") / segmentBytes));
  for await (const segment of fetchedAhead(numbersFrom(first, last), fetch, limit)) {
    segmentBytes = 0;
    await segment(async (_head, reader) => {
      for await (const { changes, part } of reader.blocks()) {
        for (const { key, value } of changes) segmentBytes += key.length + (value?.length ?? 0);
        await take({ part, changes: changes.filter(({ ts }) => ts <= at) });
      }
    });
  }
}
