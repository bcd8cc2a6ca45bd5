/**
 * What a backup that is under way has finished, in a file of its directory. The same command resumes
 * from it after a kill. It is removed when the manifest is written, so no finished backup has one.
 */

import { assert, ToolError, utf8 } from "../../base/index.js";
import { type BackupPlace, jsonObjectOf, textIn } from "../../external_storage/index.js";
import { isClutter, NEW_SUFFIX } from "../../host/index.js";
import { type BackupFile, MANIFEST_NAME, problemWith } from "./manifest.js";

const STEM = "backup";
const NAME = `${STEM}.part.json`;
/** What a backup writes before it has a journal. */
const NO_CONTENT = new Set([`${STEM}.part.lock`, NAME + NEW_SUFFIX]);
/** The files of parts, finished or not. */
const OF_A_PART = /^(?:(?:raw|txn)-\w+|txn|tidb|etcd)\.bin(?:\.part.*)?$/;

/** A part whose file is complete. */
export interface FinishedPart {
  readonly file: BackupFile;
  /** What this part leaves out. */
  readonly leftOut: readonly string[];
}

/** What must be the same for a backup to resume. */
export interface BackupPlan {
  readonly clusterId: string;
  /** The mode and the parts of the cluster, as a text. */
  readonly layout: string;
}

interface Saved extends BackupPlan {
  readonly timestamp: string;
  readonly finished: readonly FinishedPart[];
}

function isSaved(value: Partial<Saved> | undefined): value is Saved {
  return Array.isArray(value?.finished) && /^\d+$/.test(`${value.timestamp}`);
}

export class BackupJournal {
  private constructor(
    private readonly place: BackupPlace,
    private readonly plan: BackupPlan,
    private saved: Saved | undefined,
  ) {}

  /**
   * Runs `work` with the journal of a directory that no other backup writes meanwhile. Throws
   * ToolError unless it is empty, missing, or has an unfinished backup of the same cluster.
   */
  static async in<T>(
    place: BackupPlace,
    plan: BackupPlan,
    work: (journal: BackupJournal) => Promise<T>,
  ): Promise<T> {
    await savedIn(place, plan);
    return place.locked(STEM, async () => {
      // Read again: another backup may have finished before this one got the lock.
      const result = await work(new BackupJournal(place, plan, await savedIn(place, plan)));
      await place.remove(NAME);
      return result;
    });
  }

  /** Whether the directory has an unfinished backup. */
  get isBegun(): boolean {
    return this.saved !== undefined;
  }

  /** The timestamp of the unfinished backup, if the cluster still has the same parts. */
  get resumesAt(): bigint | undefined {
    return this.saved?.layout === this.plan.layout ? BigInt(this.saved.timestamp) : undefined;
  }

  /** Begins a backup at `timestamp`, and removes the files of an unfinished one. */
  async begin(timestamp: bigint): Promise<void> {
    for (const name of await this.place.list()) {
      if (OF_A_PART.test(name)) await this.place.remove(name);
    }
    await this.save({ ...this.plan, timestamp: `${timestamp}`, finished: [] });
  }

  /** Returns a part that is finished, if its file is still as it was written. */
  async finished(name: string): Promise<FinishedPart | undefined> {
    const part = this.saved?.finished.find(({ file }) => file.name === name);
    return part && (await problemWith(this.place, part.file)) === undefined ? part : undefined;
  }

  async finish(part: FinishedPart): Promise<void> {
    const { saved } = this;
    assert(saved !== undefined, "a backup begins before it finishes a part");
    const others = saved.finished.filter(({ file }) => file.name !== part.file.name);
    await this.save({ ...saved, finished: [...others, part] });
  }

  private async save(saved: Saved): Promise<void> {
    await this.place.replace(NAME, utf8(JSON.stringify(saved)));
    this.saved = saved;
  }
}

async function savedIn(place: BackupPlace, { clusterId }: BackupPlan): Promise<Saved | undefined> {
  const names = (await place.list()).filter((name) => !NO_CONTENT.has(name) && !isClutter(name));
  // In some services, a listing lags behind the objects.
  if ((await place.input(MANIFEST_NAME)) !== undefined) names.push(MANIFEST_NAME);
  if (names.length === 0) return undefined;
  const saved: Partial<Saved> | undefined = jsonObjectOf(await textIn(place, NAME));
  const folder = place.pathOf();
  const fix = "name a new directory for each backup";
  if (names.includes(MANIFEST_NAME) || !isSaved(saved)) {
    throw new ToolError(`${folder} is not empty; ${fix}`);
  }
  if (saved.clusterId === clusterId) return saved;
  throw new ToolError(
    `${folder} has an unfinished backup of the cluster ${saved.clusterId}; ${fix}`,
  );
}
