/** `rutile ctl backup`: all that a cluster holds, into a directory. */
import { EMPTY_BYTES, MIB } from "../../base/index.js";
import { GcTooEarlyError } from "../../client/index.js";
import { type BackupPlace, backupPlace, SAVE_MS } from "../../external_storage/index.js";
import type { ProgressLine } from "../../transfer/index.js";
import {
  exportPairs,
  patiently,
  RegionShare,
  savedTotals,
  snapshotAt,
  timeOf,
  withTxnClient,
} from "../../transfer/index.js";
import { BackupJournal, type FinishedPart } from "./journal.js";
import {
  type BackupFile,
  fileOf,
  MANIFEST_NAME,
  type Manifest,
  type ManifestContent,
  readManifest,
  writeManifest,
} from "./manifest.js";
import { type Access, accessTo, type NamedPart, partsOf, readingPart } from "./parts.js";
import { readPdState } from "./pd_state.js";

const ANY_KEY = "a";
/** The default of coprocessor.region-max-size. */
const REGION_BYTES_MAX = 384 * MIB;

export type Session = Pick<Access, "config" | "pd"> & { readonly progress: ProgressLine };

export interface BackupOptions {
  readonly note?: (text: string) => void;
  /** Interval at which the progress within a file is saved, ms. */
  readonly saveMs?: number;
  /** Encrypts the backup. */
  readonly key?: Uint8Array | undefined;
  /** The way from `where` to the folder that takes the backup. */
  readonly folders?: readonly string[];
  /** Whether a complete backup of this cluster in the folder is the result, and no reason to refuse. */
  readonly takesFinished?: boolean;
  /** Ends the backup between two batches; it then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** One run of a backup. */
interface Run {
  readonly place: BackupPlace;
  readonly access: Access;
  readonly journal: BackupJournal;
  readonly progress: ProgressLine;
  readonly saveMs: number;
  readonly signal: AbortSignal | undefined;
  readonly parts: readonly NamedPart[];
  /** What the manifest says besides the parts. */
  readonly head: Pick<ManifestContent, "clusterId" | "pd">;
  readonly leftOutOfPd: readonly string[];
}

/** Backs a cluster up into a directory or a prefix in S3 that is empty, or finishes the backup there. */
export async function backUp(
  where: string,
  { config, pd, progress }: Session,
  options: BackupOptions = {},
): Promise<Manifest> {
  const { folders = [], key, note = () => {}, saveMs = SAVE_MS, signal } = options;
  const fileBytesMax = async (): Promise<number> => {
    const { regions } = await RegionShare.of(pd, EMPTY_BYTES, EMPTY_BYTES);
    return regions * REGION_BYTES_MAX;
  };
  const outer = backupPlace(where, { fileBytesMax, key });
  const place = folders.reduce((within, name) => within.below(name), outer);
  // Taken first: if the cluster has no transactional keys after it, it had none at this timestamp.
  const began = await patiently(() => pd.getTimestamps(1));
  const access = await accessTo(pd, config);
  const clusterId = `${await patiently(() => pd.clusterId())}`;
  if (options.takesFinished === true && (await place.input(MANIFEST_NAME)) !== undefined) {
    const manifest = await readManifest(place);
    if (manifest.clusterId === clusterId) return manifest;
  }
  const leftOutOfPd: string[] = [];
  const state = await readPdState(pd, (what) => void leftOutOfPd.push(what));
  const parts = partsOf(access, state.keyspaces);
  const layout = JSON.stringify([access.mode, parts]);
  return BackupJournal.in(place, { clusterId, layout }, async (journal) => {
    const head = { clusterId, pd: state };
    const run: Run = { place, access, journal, progress, saveMs, signal, parts, head, leftOutOfPd };
    const { resumesAt } = journal;
    if (resumesAt !== undefined) {
      note(`goes on with the backup that began at ${timeOf(resumesAt)}`);
      try {
        return await copyAt(run, resumesAt);
      } catch (error) {
        if (!(error instanceof GcTooEarlyError)) throw error;
        note("begins anew: GC has passed the timestamp of the unfinished backup");
      }
    } else if (journal.isBegun) {
      note(
        "begins anew: the cluster has other keyspaces or kinds of keys than the unfinished backup",
      );
    }
    const timestamp = access.hasTransactions ? await patiently(() => pd.getTimestamps(1)) : began;
    await journal.begin(timestamp);
    return copyAt(run, timestamp);
  });
}

/** Copies the parts that are missing, and writes the manifest. Throws GcTooEarly. */
async function copyAt(run: Run, timestamp: bigint): Promise<Manifest> {
  const { access, place } = run;
  if (!access.hasTransactions) return writeManifest(place, await copyParts(run, timestamp));
  const txnConfig = { ...access.config, cf: "", apiVersion: access.mode };
  return withTxnClient(txnConfig, async (client) => {
    const held = await snapshotAt(client, timestamp);
    const content = await copyParts(run, timestamp);
    // GC does not pass a snapshot that is still used; this read also throws if it has.
    await held.get(ANY_KEY);
    return writeManifest(place, content);
  });
}

async function copyParts(run: Run, timestamp: bigint): Promise<ManifestContent> {
  const { access, place, head, journal } = run;
  const files: BackupFile[] = [];
  const leftOut = [...run.leftOutOfPd];
  for (const part of run.parts) {
    const done = (await journal.finished(part.name)) ?? (await copyPart(run, part, timestamp));
    for (const what of done.leftOut) leftOut.push(what);
    // Without this file, older versions can restore the backup too.
    if (part.kind === "tidb" && done.file.pairs === 0) await place.remove(part.name);
    else files.push(done.file);
  }
  return {
    mode: access.mode,
    clusterId: head.clusterId,
    timestamp: `${timestamp}`,
    nextId: `${await patiently(() => access.pd.allocId())}`,
    files,
    pd: head.pd,
    leftOut,
  };
}

async function copyPart(
  { access, place, journal, progress, saveMs, signal }: Run,
  { name, ...part }: NamedPart,
  at: bigint,
): Promise<FinishedPart> {
  const leftOut: string[] = [];
  const selection = { at, leaveOut: (what: string) => void leftOut.push(what) };
  const isTxn = part.kind === "txn" || part.kind === "tidb";
  const { hasExpiry, totals } = await readingPart(access, part, selection, (reader) =>
    exportPairs(
      {
        path: place.pathOf(name),
        format: "binary",
        isTxn,
        range: {},
        identity: `${at}`,
        open: async () => reader,
        shareBefore: () => undefined,
        // The keys of etcd are read at one revision, which another run may not find: it reads all again.
        saveMs: part.kind === "etcd" ? Infinity : saveMs,
        progress,
        signal,
        onResume: () => {},
      },
      (_path, ...resumption) => place.output(name, ...resumption),
    ),
  );
  const file = await fileOf(place, name, part, savedTotals(totals));
  const finished = { file: isTxn && hasExpiry ? { ...file, hasTxnExpiry: true } : file, leftOut };
  await journal.finish(finished);
  return finished;
}
