/** `rutile ctl backup`: all that a cluster holds, into a directory. */
import { EMPTY_BYTES, MIB, rethrowAssertion, ToolError } from "../../../base/index.js";
import { GcTooEarlyError } from "../../../client/index.js";
import { type BackupLocation, backupLocation, parseLocation, SAVE_MS } from "../../../engine/external_storage/index.js";
import type { ProgressLine } from "../../import_export/index.js";
import { askPd, patiently, RegionShare, snapshotAt, timeOf, withClient } from "../../import_export/index.js";
import { type Copying, copyPart, notBegun } from "./copy.js";
import { BackupJournal, type PartProgress, removeLeftovers } from "./journal.js";
import {
  BACKUP_FORMATS,
  type BackupFile,
  lostFiles,
  MANIFEST_NAME,
  type Manifest,
  readManifest,
  writeManifest,
} from "./manifest.js";
import { type Access, accessTo, type NamedPart, partsOf } from "./parts.js";
import { readPdState } from "./pd_state.js";
import { PIECE_MS_MIN, pieceMs } from "./pieces.js";

const ANY_KEY = "a";
/** The default of coprocessor.region-max-size. */
const REGION_BYTES_MAX = 384 * MIB;
const SIZE_MARGIN = 1.5;

export type Session = Pick<Access, "config" | "pd"> & { readonly progress: ProgressLine };

export interface BackupOptions {
  readonly note?: (text: string) => void;
  /** Interval at which the progress within a part is saved, ms. */
  readonly saveMs?: number;
  /** Encrypts the backup. */
  readonly key?: Uint8Array | undefined;
  /** For the base of a continuous backup: the path from `where` to its folder. */
  readonly folders?: readonly string[];
  /** Whether a complete backup of this cluster in the folder is the result, and no reason to refuse. */
  readonly takesFinished?: boolean;
  /** Ends the backup between two batches, with its progress saved; it then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** One run of a backup. */
interface Run extends Copying {
  readonly note: (text: string) => void;
  readonly parts: readonly NamedPart[];
  /** What the manifest says besides the parts. */
  readonly head: Pick<Manifest, "clusterId" | "format" | "pd">;
  readonly leftOutOfPd: readonly string[];
}

/** Backs a cluster up into a directory or a prefix in S3 that is empty, or finishes the backup there. */
export async function backUp(
  where: string,
  { config, pd, progress }: Session,
  options: BackupOptions = {},
): Promise<Manifest> {
  const { folders = [], key, note = () => {}, signal } = options;
  const isBase = folders.length > 0;
  const fileBytesMax = async (): Promise<number> => {
    const { regions } = await RegionShare.of(pd, EMPTY_BYTES, EMPTY_BYTES);
    // The Regions of `open()` are larger.
    const { storage_size: sizeMiB = 0 } = Object(await askPd(pd, "GET", "stats/region").catch(rethrowAssertion));
    return Math.max(regions * REGION_BYTES_MAX, sizeMiB * MIB * SIZE_MARGIN);
  };
  // A base is in a generation of its store, and each short run would wait for the lock of the one before.
  const outer = backupLocation(where, { fileBytesMax, key, hasOneWriter: isBase });
  const place = folders.reduce((within, name) => within.below(name), outer);
  // Taken first: if the cluster has no transactional keys after it, it had none at this timestamp.
  const began = await patiently(() => pd.getTimestamps(1));
  const clusterId = `${await patiently(() => pd.clusterId())}`;
  const finished = options.takesFinished === true ? await finishedIn(place, clusterId) : undefined;
  if (finished !== undefined) return removeLeftovers(place, finished, note).then(() => finished);
  const access = await accessTo(pd, config);
  const leftOutOfPd: string[] = [];
  const state = await readPdState(pd, (what) => void leftOutOfPd.push(what));
  const parts = partsOf(access, state.keyspaces);
  // 0.8.0 takes a base of a newer format for a damaged one, and restores an older state as if it were the newest.
  const compression = isBase ? "deflate" : "zstd";
  const format = BACKUP_FORMATS[compression];
  // With the format, no version finishes a backup whose files it cannot read, and then labels it as its own.
  const layout = JSON.stringify([access.mode, parts, format]);
  return BackupJournal.in(place, { clusterId, layout }, isBase, async (journal) => {
    const run: Run = {
      ...{ place, access, compression, journal, progress, signal, note, parts, leftOutOfPd },
      ...savingOf(where, options),
      head: { clusterId, format, pd: state },
    };
    const manifest = await resumeOrBegin(run, began);
    await removeLeftovers(place, manifest, note);
    return manifest;
  });
}

/**
 * People copy and list an ordinary backup, so it gets few files: it is cut late or never. A base
 * is cut early also in a plain folder: a file that has resumed is read back at its end, which may outlast each run.
 */
function savingOf(where: string, { folders = [], key, saveMs }: BackupOptions): Pick<Copying, "pieceMs" | "saveMs"> {
  const isBase = folders.length > 0;
  const isOneFile = !isBase && key === undefined && parseLocation(where).kind !== "s3";
  const [beganMs, leastMs] = [performance.now(), PIECE_MS_MIN[isBase ? "base" : "ordinary"]];
  return {
    pieceMs: () => saveMs ?? pieceMs(performance.now() - beganMs, leastMs),
    saveMs: isOneFile ? (saveMs ?? SAVE_MS) : undefined,
  };
}

/** Returns the manifest of this cluster, if the place has one. Throws ToolError if it has lost a file. */
async function finishedIn(place: BackupLocation, clusterId: string): Promise<Manifest | undefined> {
  if ((await place.input(MANIFEST_NAME)) === undefined) return undefined;
  const manifest = await readManifest(place);
  if (manifest.clusterId !== clusterId) return undefined;
  await checkPresent(place, manifest.files);
  return manifest;
}

async function checkPresent(place: BackupLocation, files: readonly BackupFile[]): Promise<void> {
  const [lost] = await lostFiles(place, files);
  if (lost === undefined) return;
  const fix = "make sure that nothing else writes or deletes there, and back up to a new location";
  throw new ToolError(`${place.pathOf(lost.name)} was removed or changed; ${fix}`);
}

async function resumeOrBegin(run: Run, began: bigint): Promise<Manifest> {
  const { access, journal, note } = run;
  const { resumesAt } = journal;
  if (resumesAt !== undefined) {
    note(`resuming the backup that began at ${timeOf(resumesAt)}`);
    try {
      return await copyAt(run, resumesAt);
    } catch (error) {
      if (!(error instanceof GcTooEarlyError)) throw error;
      note("starting over: GC has passed the timestamp of the unfinished backup, or a restore happened after it");
    }
  } else if (journal.isBegun) {
    note("starting over: the cluster's keyspaces or kinds of keys, or the format, differ from the unfinished backup's");
  }
  const ts = access.hasTransactions ? await patiently(() => access.pd.getTimestamps(1)) : began;
  await journal.begin(ts);
  return copyAt(run, ts);
}

/** Copies the parts that are missing, and writes the manifest. Throws GcTooEarly. */
async function copyAt(run: Run, timestamp: bigint): Promise<Manifest> {
  const { access, place } = run;
  if (!access.hasTransactions) return writeManifest(place, await contentAt(run, timestamp));
  const txnConfig = { ...access.config, cf: "", apiVersion: access.mode };
  return withClient(txnConfig, async (client) => {
    const held = await snapshotAt(client, timestamp);
    const content = await contentAt(run, timestamp);
    // GC does not pass a snapshot that is still used; this read also throws if it has.
    await held.get(ANY_KEY);
    return writeManifest(place, content);
  });
}

const filesOf = (parts: readonly PartProgress[]): readonly BackupFile[] => parts.flatMap(({ files }) => files);

async function contentAt(run: Run, timestamp: bigint): Promise<Manifest> {
  const { access, head, journal, place } = run;
  let parts = await copyParts(run, timestamp);
  // Only here, and only by size: each short run would spend its time on the files of the earlier ones.
  const lost = new Set(await lostFiles(place, filesOf(parts)));
  if (lost.size > 0) {
    for (const { files, name } of parts) if (files.some((file) => lost.has(file))) await journal.record(notBegun(name));
    parts = await copyParts(run, timestamp);
    await checkPresent(place, filesOf(parts));
  }
  return {
    format: head.format,
    mode: access.mode,
    clusterId: head.clusterId,
    timestamp: `${timestamp}`,
    nextId: `${await patiently(() => access.pd.allocId())}`,
    // Most clusters have no keys of TiDB.
    files: filesOf(parts).filter(({ kind, pairs }) => kind !== "tidb" || pairs > 0),
    pd: head.pd,
    leftOut: [...run.leftOutOfPd, ...parts.flatMap(({ leftOut }) => leftOut)],
  };
}

async function copyParts(run: Run, timestamp: bigint): Promise<readonly PartProgress[]> {
  const parts: PartProgress[] = [];
  for (const part of run.parts) parts.push(await copyPart(run, part, timestamp));
  return parts;
}
