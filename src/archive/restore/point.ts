/**
 * Finds the files that give the state of a moment, in a backup of either kind, and checks all of them. It never
 * returns another moment than the one that was asked for.
 */
import { ToolError } from "../../base/index.js";
import type { BackupPlace } from "../../external_storage/index.js";
import { momentText } from "../../transfer/index.js";
import type { ChangeBlock, SegmentHead } from "../log/segment.js";
import { type BaseMark, isDamage, LogTarget } from "../log/target.js";
import { MANIFEST_NAME, type Manifest, verifiedBackup } from "../snapshot/manifest.js";
import { checkFollows, GAP_TEXT, reachOf } from "./moments.js";

export interface RestorePoint {
  /** That of the base, with the timestamp, PD's state and the ids of the moment. */
  readonly manifest: Manifest;
  readonly base: BackupPlace;
  readonly log?: {
    readonly target: LogTarget;
    /** The timestamp of the base. */
    readonly baseTs: bigint;
    readonly first: number;
    readonly last: number;
    /** About so many bytes of keys and values. */
    readonly bytes: number;
  };
  /** What the user must know of this moment. */
  readonly notes: readonly string[];
}

/** Returns the continuous backup at a place, or undefined if it has none. */
export async function logTargetAt(place: BackupPlace): Promise<LogTarget | undefined> {
  if ((await place.input(MANIFEST_NAME)) !== undefined) return undefined;
  const target = new LogTarget(place);
  return (await target.bases.list()).length > 0 || (await target.has(1)) ? target : undefined;
}

/** Without `at`, it takes the newest moment. Throws ToolError. */
export async function restorePoint(
  place: BackupPlace,
  at: bigint | undefined,
): Promise<RestorePoint> {
  const target = await logTargetAt(place);
  if (target !== undefined) return pointInLog(target, at);
  const manifest = await verifiedBackup(place);
  const own = BigInt(manifest.timestamp);
  if (at === undefined || at === own) return { manifest, base: place, notes: [] };
  throw new ToolError(`${place.pathOf()} holds only the moment ${momentText(own)}; leave --at out`);
}

async function pointInLog(target: LogTarget, at: bigint | undefined): Promise<RestorePoint> {
  const { marks, problems } = await target.listBases();
  const passed = [...problems];
  const isEarlier = ({ firstTs, snapshotTs }: BaseMark): boolean =>
    at === undefined || firstTs <= at || snapshotTs === at;
  for (const mark of marks.filter(isEarlier).reverse()) {
    const base = target.bases.below(mark.name);
    const manifest = await verifiedBackup(base).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      passed.push(error.message.replace(/; take another copy.*/, ""));
    });
    if (manifest === undefined) continue;
    const point =
      at === mark.snapshotTs ? baseAlone(manifest, base) : await walk(target, mark, manifest, at);
    return {
      ...point,
      notes: [...passed.map((text) => `${text}, so an older base is used`), ...point.notes],
    };
  }
  const [oldest] = marks;
  if (passed.length > 0)
    throw new ToolError(`${passed.join("; ")}; no other base gives that moment`);
  if (oldest === undefined || at === undefined)
    throw new ToolError(
      `${target.place.pathOf()} has no complete base yet, so no moment can be restored`,
    );
  throw new ToolError(
    `${momentText(at)} is before the oldest moment of the backup, ${momentText(oldest.firstTs)}`,
  );
}

function baseAlone(manifest: Manifest, base: BackupPlace): RestorePoint {
  const note =
    "this is a base without its log: raw keys, range deletes and bulk loads are as it found them";
  return { manifest, base, notes: [note] };
}

/** Reads the log from a base to the moment. */
async function walk(
  target: LogTarget,
  mark: BaseMark,
  manifest: Manifest,
  at: bigint | undefined,
): Promise<RestorePoint> {
  const base = target.bases.below(mark.name);
  const end = Math.max(mark.number, (await target.numbers()).at(-1) ?? 0);
  let last: Pick<SegmentHead, "id" | "lastId" | "logBytes" | "number"> = {
    ...{ id: mark.previousId, number: mark.number - 1, logBytes: mark.logBytes, lastId: 0 },
  };
  let [reachedTs, pd, isBroken] = [mark.fromTs, manifest.pd, false];
  const goodTs = (): bigint => (reachedTs < mark.firstTs ? mark.snapshotTs : reachedTs);
  while (last.number < end && !isBroken && (at === undefined || reachedTs < at)) {
    const head = await target
      .reading(last.number + 1, async (found, reader) => {
        checkFollows(target, found, last.id);
        return reader.checkRest().then(() => found);
      })
      .catch((error: unknown) => {
        if (!isDamage(error)) throw error;
        throw new ToolError(
          `${error.message}. The last good moment is ${momentText(goodTs())}; give it as --at`,
        );
      });
    const reach = reachOf(mark, head);
    isBroken = reach !== head.toTs;
    if (reach === undefined) break;
    if (head.pd !== undefined && (at === undefined || at > (head.pdAfterTs ?? 0n))) pd = head.pd;
    [reachedTs, last] = [reach, head];
  }
  if (at !== undefined && reachedTs < at) {
    const why = isBroken
      ? `${GAP_TEXT}. rutile ctl backup status shows all moments`
      : "the backup ends there";
    throw new ToolError(
      `${momentText(at)} cannot be restored. The last moment before it is ${momentText(goodTs())}: ${why}`,
    );
  }
  const notes =
    at === undefined && isBroken
      ? [`this is the newest moment, although the cluster went on: ${GAP_TEXT}`]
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

/** Calls `take` with the changes that lead from the base to the moment, in the order of their timestamps. */
export async function eachLogged(
  { log, manifest }: RestorePoint,
  take: (block: ChangeBlock) => Promise<void> | void,
): Promise<void> {
  if (log === undefined) return;
  const at = BigInt(manifest.timestamp);
  for (let number = log.first; number <= log.last; number++) {
    await log.target.reading(number, async (_head, reader) => {
      for await (const { changes, part } of reader.blocks())
        await take({ part, changes: changes.filter(({ ts }) => ts <= at) });
    });
  }
}
