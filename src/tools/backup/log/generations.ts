/**
 * The generations of a target. A store that was restored from a target continues there in a new generation, which
 * has bases and a log of its own (target.ts). PERSISTED.
 *
 *   generation.json, log/, bases/   generation 1
 *   generations/NUMBER/…            the same for each later one
 *   RUTILE_NEW                      a user's word that a folder without a backup is the right one
 *
 * A generation replaces those that it follows, but only while they write nothing. If one of them appends a segment,
 * its store is still running, and the later generation is a *branch*. That needs no clock and no agreement.
 * The generation that begins after an unsafe recovery replaces that of the lost hosts permanently.
 */
import { ToolError, utf8 } from "../../../base/index.js";
import { shellWord } from "../../../base/os/index.js";
import { type BackupLocation, textIn } from "../../../engine/external_storage/index.js";
import { readManifest } from "../snapshot/manifest.js";
import { fetchAll } from "./ahead.js";
import { recordOf, recordText } from "./record.js";
import { LogTarget, orDamage } from "./target.js";

const NAME = "generation.json";
const FOLDER = "generations";
const NEW_FILE = "RUTILE_NEW";
const NUMBER_DIGITS = 6;
const NUMBERED = /^(\d{6})(?:\/|$)/;

/** The last segment that a generation had. */
export interface LogEnd {
  readonly generation: number;
  readonly segment: number;
}

export interface Generation {
  readonly number: number;
  /** Random. A log that began without generation.json has the id of its cluster. */
  readonly id: string;
  /** The id of the first generation. */
  readonly family: string;
  readonly startTs: bigint;
  /** The generations that were not branches when this one began, the newest first. */
  readonly follows: readonly LogEnd[];
  /** The restore from which its store came: its id, and what it has restored. */
  readonly originId?: string | undefined;
  readonly originGeneration?: number | undefined;
  readonly originTs?: bigint | undefined;
  /** That of PD's ledger at its start. */
  readonly recoveryId?: string | undefined;
}

/** What a store remembers of the restore that has filled it. */
export interface Origin {
  readonly id: string;
  readonly family: string;
  readonly generation: number;
  readonly momentTs: bigint;
}

export interface FoundGeneration extends Generation {
  readonly files: LogTarget;
  /** False if generation.json is missing or damaged. The id is "" if no base tells it either. */
  readonly isDescribed: boolean;
  /** Names a generation.json that is there, but cannot be read. */
  readonly damage?: string | undefined;
  readonly isBranch: boolean;
}

/**
 * Returns whether a target may be without a backup. A mount point whose volume is missing looks like a new folder in
 * every other way, also through the bind mount of a container.
 */
export function isMarkedNew(place: BackupLocation): Promise<boolean> {
  return place.isMounted([NEW_FILE]);
}

/**
 * Returns whether a target has remains of a backup, or is marked as new. Otherwise its volume may be missing. Bases do
 * not count: one that is under way when the volume goes creates its folders again.
 */
export async function isPresent(place: BackupLocation): Promise<boolean> {
  if (await isMarkedNew(place)) return true;
  for (const number of [1, ...(await laterNumbers(place))])
    if (await filesOf(place, number).place.isMounted([NAME, "log"])) return true;
  return false;
}

/** Returns the shell command that marks a folder as new. */
export function markNewCommand(place: BackupLocation): string {
  return `mkdir -p ${shellWord(place.pathOf())} && touch ${shellWord(place.pathOf(NEW_FILE))}`;
}

/** Returns the path from a target to the folder of a generation. */
export function foldersOf(number: number): readonly string[] {
  return number === 1 ? [] : [FOLDER, `${number}`.padStart(NUMBER_DIGITS, "0")];
}

export function filesOf(place: BackupLocation, number: number): LogTarget {
  return new LogTarget(foldersOf(number).reduce((outer, name) => outer.below(name), place));
}

/** S3 lists all files of inner folders too, so each request asks for one name and then skips its folder. */
async function laterNumbers(place: BackupLocation): Promise<number[]> {
  const numbers: number[] = [];
  for (let after = "0"; ;) {
    const [name] = await place.below(FOLDER).list({ after, limit: 1 });
    if (name === undefined) return numbers;
    const digits = NUMBERED.exec(name)?.[1];
    if (Number(digits) > 1) numbers.push(Number(digits));
    after = digits === undefined ? name : `${digits}~`;
  }
}

/** Returns undefined if the generation has no file. */
async function described(files: LogTarget, number: number): Promise<Omit<FoundGeneration, "isBranch"> | undefined> {
  const text = await orDamage(textIn(files.place, NAME));
  const own = text instanceof ToolError ? undefined : recordOf<Generation>(text);
  if (own !== undefined) return { ...own, number, files, isDescribed: true };
  const { marks, problems, unfinished } = await files.listBases();
  const damage = text === undefined ? undefined : `${files.place.pathOf(NAME)} is damaged`;
  const guess = { number, files, damage, isDescribed: false };
  const copy = recordOf<Generation>(marks.at(-1)?.generation);
  if (copy !== undefined) return { ...copy, ...guess };
  const hasFiles = text !== undefined || marks.length + problems.length + unfinished.length > 0;
  if (!hasFiles && (await files.numberAfter(0)) === undefined) return undefined;
  let id = "";
  for (const { name } of marks.toReversed()) {
    const manifest = await orDamage(readManifest(files.bases.below(name)));
    if (manifest instanceof ToolError) continue;
    id = manifest.clusterId;
    break;
  }
  return { id, family: id, startTs: marks[0]?.fromTs ?? 0n, follows: [], ...guess };
}

/** Returns the generations of a target, the oldest first. */
export async function generationsIn(place: BackupLocation): Promise<FoundGeneration[]> {
  const numbers = [1, ...(await laterNumbers(place))];
  const all = await fetchAll(numbers, (number) => described(filesOf(place, number), number));
  const asked = new Map<string, Promise<boolean>>();
  const hasGoneOn = ({ generation, segment }: LogEnd): Promise<boolean> => {
    const key = `${generation} ${segment}`;
    const answer =
      asked.get(key) ??
      filesOf(place, generation)
        .numberAfter(segment)
        .then((number) => number !== undefined);
    asked.set(key, answer);
    return answer;
  };
  return fetchAll(
    all.filter((it) => it !== undefined),
    async (it) => {
      const isUnknown = it.number > 1 && it.id === "";
      return {
        ...it,
        isBranch: isUnknown || (await fetchAll(it.follows, hasGoneOn)).includes(true),
      };
    },
  );
}

/** Writes generation.json, unless another store has come first. */
export async function describe(files: LogTarget, generation: Generation): Promise<void> {
  const bytes = utf8(recordText(generation));
  await files.place.make();
  if (await files.place.createNew(NAME, bytes)) return;
  const text = await orDamage(textIn(files.place, NAME));
  if (text instanceof ToolError || recordOf(text) === undefined) await files.place.replace(NAME, bytes);
}

/** Removes the files of a generation, and no others. One that is half removed is still found. */
export async function removeGeneration({ files, number }: FoundGeneration): Promise<void> {
  const { marks, unfinished } = await files.listBases();
  for (const name of [...marks.map((mark) => mark.name), ...unfinished]) await files.removeBase(name);
  await files.removeSegmentsBelow(Number.POSITIVE_INFINITY);
  await files.place.remove(NAME);
  if (number > 1) await files.place.removeAll();
}

/** Returns whether all writers of a target have ended before their first base, so that it was never restorable. */
export async function wasNeverRestorable(generations: readonly FoundGeneration[]): Promise<boolean> {
  for (const { files, isDescribed, originTs } of generations) {
    const { marks, problems } = await files.listBases();
    if (!isDescribed || originTs !== undefined || marks.length + problems.length > 0) return false;
    const { head, number } = await files.end();
    if (number > 0 && head?.isBeforeBase !== true) return false;
  }
  return true;
}
