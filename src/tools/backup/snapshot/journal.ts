/**
 * What a backup that is under way has written, in a file of its directory. The same command resumes
 * from it after a kill. PERSISTED. Beside a manifest it means nothing.
 *
 * Invariant: a backup needs no deletion. What it cannot remove stays, and no manifest names it.
 */

import { assert, errorMessage, rethrowAssertion, ToolError, utf8 } from "../../../base/index.js";
import { isClutter, NEW_SUFFIX } from "../../../base/os/index.js";
import { BackupKeyError, type BackupLocation, jsonObjectOf, textIn } from "../../../engine/external_storage/index.js";
import { type BackupFile, MANIFEST_NAME, type Manifest } from "./manifest.js";

const STEM = "backup";
const NAME = `${STEM}.part.json`;
const LOCK = /\.part\.lock$/;
/** What a backup writes before it has a journal. */
const NO_CONTENT = new Set([`${STEM}.part.lock`, NAME + NEW_SUFFIX]);
/** The files of parts, finished or not. */
const OF_A_PART = /^(?:(?:raw|txn)-\w+|txn|tidb|etcd)(?:\.\d+)?\.bin(?:\.part.*)?$/;
/** A base that is being written saves its journal far more often. */
const ABANDONED_MS = 120_000;

/** How far a part has got. */
export interface PartProgress {
  /** That of its first file. */
  readonly name: string;
  /** Complete, and in the order of their keys. */
  readonly files: readonly BackupFile[];
  /** Where the part continues, in hex; missing if it is finished. */
  readonly next?: string | undefined;
  /** What this part leaves out. */
  readonly leftOut: readonly string[];
}

/** What must be the same for a backup to resume. */
export interface BackupPlan {
  readonly clusterId: string;
  /** The mode and the parts of the cluster, and the backup's format, as a string. */
  readonly layout: string;
}

interface Saved extends BackupPlan {
  readonly timestamp: string;
  readonly parts?: readonly PartProgress[];
  /** Unix time. */
  readonly savedMs?: number;
}

function isSaved(value: Partial<Saved> | undefined): value is Saved {
  return typeof value?.layout === "string" && /^\d+$/.test(`${value.timestamp}`);
}

export class BackupJournal {
  private constructor(
    private readonly place: BackupLocation,
    private readonly plan: BackupPlan,
    private saved: Saved | undefined,
  ) {}

  /**
   * Runs `work` with the journal of a directory that no other backup writes meanwhile. Throws ToolError unless it is
   * empty, missing, or has an unfinished backup of the same cluster. No operator maintains the folder of a base, so
   * there neither a lost journal nor a stale lock is an obstacle.
   */
  static async in<T>(
    place: BackupLocation,
    plan: BackupPlan,
    isBase: boolean,
    work: (journal: BackupJournal) => Promise<T>,
  ): Promise<T> {
    const { names, saved } = await lookInto(place, plan, isBase);
    // The id in a lock may have gone to another process, or be that of one whose thread was ended.
    if (isBase && Math.abs(Date.now() - (saved?.savedMs ?? 0)) > ABANDONED_MS)
      for (const name of names) if (LOCK.test(name)) await place.remove(name);
    return place.locked(STEM, async () => {
      // Read again: another backup may have finished before this one got the lock.
      const present = await lookInto(place, plan, isBase);
      return work(new BackupJournal(place, plan, present.saved));
    });
  }

  /** Whether the directory has an unfinished backup. */
  get isBegun(): boolean {
    return this.saved !== undefined;
  }

  /** The timestamp of the unfinished backup, if it has the same layout. */
  get resumesAt(): bigint | undefined {
    return this.saved?.layout === this.plan.layout ? BigInt(this.saved.timestamp) : undefined;
  }

  /** Begins a backup at `timestamp`. It replaces the files of an unfinished one. */
  begin(timestamp: bigint): Promise<void> {
    return this.save({ ...this.plan, timestamp: `${timestamp}` });
  }

  progressOf(name: string): PartProgress | undefined {
    return this.saved?.parts?.find((part) => part.name === name);
  }

  record(part: PartProgress): Promise<void> {
    const { saved } = this;
    assert(saved !== undefined, "a backup begins before it writes a part");
    const others = (saved.parts ?? []).filter(({ name }) => name !== part.name);
    return this.save({ ...saved, parts: [...others, part] });
  }

  private async save(saved: Saved): Promise<void> {
    await this.place.replace(NAME, utf8(JSON.stringify({ ...saved, savedMs: Date.now() })));
    this.saved = saved;
  }
}

/** Removes the journal and the files that the manifest does not name, as far as the place allows. */
export async function removeLeftovers(
  place: BackupLocation,
  { files }: Manifest,
  note: (text: string) => void,
): Promise<void> {
  const needed = new Set(files.map(({ name }) => name));
  try {
    for (const name of await place.list()) if (OF_A_PART.test(name) && !needed.has(name)) await place.remove(name);
    await place.remove(NAME);
  } catch (error) {
    rethrowAssertion(error);
    note(`the backup is complete, but files that it does not need remain: ${errorMessage(error)}`);
  }
}

async function lookInto(
  place: BackupLocation,
  { clusterId }: BackupPlan,
  isBase: boolean,
): Promise<{ readonly names: readonly string[]; readonly saved: Saved | undefined }> {
  // In some services, a listing lags behind the objects.
  const [names, manifest, saved] = await Promise.all([place.list(), place.input(MANIFEST_NAME), savedIn(place)]);
  const folder = place.pathOf();
  const fix = "use a new directory for each backup";
  const isContent = (name: string): boolean =>
    !NO_CONTENT.has(name) && !isClutter(name) && !(isBase && (name === NAME || OF_A_PART.test(name)));
  if (manifest !== undefined || (saved === undefined && names.some(isContent)))
    throw new ToolError(`${folder} is not empty; ${fix}`);
  if (saved === undefined || saved.clusterId === clusterId) return { names, saved };
  throw new ToolError(`${folder} has an unfinished backup of the cluster ${saved.clusterId}; ${fix}`);
}

/** Returns undefined if the journal is missing or damaged. */
async function savedIn(place: BackupLocation): Promise<Saved | undefined> {
  const text = await textIn(place, NAME).catch((error: unknown) => {
    if (!(error instanceof ToolError) || error instanceof BackupKeyError) throw error;
    return undefined;
  });
  const saved: Partial<Saved> | undefined = jsonObjectOf(text);
  return isSaved(saved) ? saved : undefined;
}
