/** `rutile ctl restore`: a point in time of a backup into an empty cluster, or a range of it into an empty range. */

import { randomUUID } from "node:crypto";
import { ToolError } from "../../../base/index.js";
import { SAVE_MS } from "../../../engine/external_storage/index.js";
import { arrayPrefixRange, printKey, SECTION } from "../../../format/codec/index.js";
import { isOfFamily } from "../../../format/region/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import {
  historyOf,
  ImportQueue,
  importPairs,
  markRestoring,
  noteReplaced,
  noteRestore,
  patiently,
  pointInTimeText,
  RangeSet,
  savedTotals,
} from "../../import_export/index.js";
import type { Session } from "../snapshot/backup.js";
import { isPdsOwn } from "../snapshot/etcd.js";
import { type BackupFile, checkedInput, type Manifest } from "../snapshot/manifest.js";
import {
  type Access,
  accessTo,
  changingPart,
  finishCollections,
  partsOf,
  readingPart,
  writingPart,
} from "../snapshot/parts.js";
import { checkKeyspaces, keyspacesOf, restoreKeyspaces, restorePdState } from "../snapshot/pd_state.js";
import { ExactWrites } from "./exact_writes.js";
import { saveOrigin } from "./origin.js";
import { pastPairs } from "./past.js";
import type { RestorePoint } from "./point.js";
import { type QueueFilter, withQueuesLast } from "./range_queues.js";
import { replay } from "./replay.js";
import { isSelected, type KeySelection, selectsPart } from "./selection.js";

const IDS_AT_ONCE = 1_000_000;
const NO_HISTORY =
  "this PD cannot record the restore, so earlier points in time seem to have no keys; undo to them only with --from";
const KEPT_OUT = "clients may be kept out until you repeat the command, or run `rutile ctl restore-abandon`";
const NO_LINEAGE = "this PD cannot record which cluster it replaces, so keep the hosts of the old cluster down";

export interface RestoreOptions {
  /** Whether the cluster, or the selected range, may hold keys already. */
  readonly force: boolean;
  readonly note: (text: string) => void;
  /** With it, PD stays as it is. */
  readonly selection?: KeySelection | undefined;
  /** Whether the cluster may have clients, which a restore of all keys then keeps out until it has finished. */
  readonly hasClients?: boolean;
  /** Awaited when all checks have passed, and nothing is written yet. */
  readonly beforeWrite?: () => Promise<void>;
}

export interface Restored {
  /** The files of the base, with the totals of what was taken from each. */
  readonly files: readonly BackupFile[];
  /** Of the log. */
  readonly changes: number;
  /** Records that do not fit their collections, and an expired pause of queues. The restore has ended all the same. */
  readonly problems: readonly Error[];
}

/** Throws ToolError unless the stores keep keys as those of the backup did. */
export function checkMode({ mode }: Access, manifest: Manifest): void {
  if (mode === manifest.mode) return;
  const fix = "start the stores with the same storage.api-version and storage.enable-ttl";
  throw new ToolError(`the backup has key mode ${manifest.mode}, but the stores have ${mode}; ${fix}`);
}

/** Nothing is written before all checks have passed. */
export async function restore(point: RestorePoint, session: Session, options: RestoreOptions): Promise<Restored> {
  const { manifest } = point;
  const { force, note, selection } = options;
  const { config, pd, progress } = session;
  let access = await accessTo(pd, config);
  checkMode(access, manifest);
  const now = await patiently(() => pd.getTimestamps(1));
  if (now <= BigInt(manifest.timestamp)) {
    const fix = "prepare the directory of a new PD with --pd-data-dir, or correct its host's clock";
    throw new ToolError(`PD's timestamps are behind the backup's timestamps; ${fix}`);
  }
  if (selection === undefined) await checkKeyspaces(pd, manifest.pd);
  if (!force) await checkEmpty(access, point, selection);
  if (selection === undefined && options.hasClients === true) await keepClientsOut(access, point, force);
  // A new directory whose restore was interrupted is cleared, and then filled with `force`.
  if (selection === undefined && (!force || (await anyKey(access, point, undefined)) === undefined))
    access = { ...access, newBulk: () => new ExactWrites() };
  const beginsHistory = selection === undefined || (await isFirstContent(access, point));
  await options.beforeWrite?.();
  // Also before the first write, so that it holds for a restore that does not end.
  if (beginsHistory && !(await noteRestore(pd))) note(NO_HISTORY);
  const original = [manifest.clusterId, ...(manifest.pd.lineage ?? [])];
  if (beginsHistory && !(await noteReplaced(pd, original))) note(NO_LINEAGE);
  if (selection === undefined) {
    await passIds(pd, Number(manifest.nextId));
    await restoreKeyspaces(pd, manifest.pd);
  }
  const files: BackupFile[] = [];
  const { lapse, result } = await withQueuesLast(access, point, options, async (filter) => {
    for (const file of manifest.files.filter((it) => selectsPart(point, selection, it)))
      files.push(await restoreFile(access, point, file, session, options, filter));
    const changes = await replay(access, point, selection, progress, filter);
    if (point.log !== undefined) await rewriteOverflowed(access, point, selection);
    return { changes, unfit: await finishCollections(access) };
  });
  const restored = { files, changes: result.changes, problems: lapse ? [...result.unfit, lapse] : result.unfit };
  if (beginsHistory) await noteRestore(pd);
  if (selection !== undefined) return restored;
  for (const problem of await restorePdState(pd, manifest.pd)) note(`not restored: ${problem}`);
  if (point.source !== undefined)
    await saveOrigin(pd, {
      id: randomUUID(),
      momentTs: BigInt(manifest.timestamp),
      ...point.source,
    });
  await markRestoring(pd, false);
  const clusterId = await patiently(() => pd.clusterId());
  if (!isOfFamily(clusterId, BigInt(manifest.clusterId))) {
    note(`the cluster has the id ${clusterId}, not ${manifest.clusterId}: restart its clients`);
  }
  return restored;
}

/** A client may have written since the cluster was found empty, so it is checked again once no client can. */
async function keepClientsOut(access: Access, point: RestorePoint, force: boolean): Promise<void> {
  try {
    await markRestoring(access.pd, true);
    if (!force) await checkEmpty(access, point, undefined);
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    // With --force, the mark may be that of an earlier attempt, which has written keys.
    if (force) throw new ToolError(`${error.message}; ${KEPT_OUT}`);
    await markRestoring(access.pd, false);
    throw error;
  }
}

async function restoreFile(
  access: Access,
  { base, log }: RestorePoint,
  file: BackupFile,
  { progress }: Session,
  { note, selection }: RestoreOptions,
  filter: QueueFilter,
): Promise<BackupFile> {
  const input = await base.input(file.name);
  if (input === undefined) throw new ToolError(`${file.name} was removed during the restore`);
  let hasClientKeys = false;
  const totals = await writingPart(access, file, (writer) =>
    importPairs({
      path: base.pathOf(file.name),
      input: checkedInput(input, file),
      format: "binary",
      identity: undefined,
      writer: {
        most: writer.most,
        get expired() {
          return writer.expired;
        },
        // Not in `prepare`, so that the totals include what is held back.
        write: (pairs) => writer.write(pairs.filter((pair) => !filter.holdsBack(file, pair))),
      },
      prepare: (pairs) => {
        hasClientKeys ||= file.kind === "etcd" && pairs.some((pair) => !isPdsOwn(pair));
        return pairs.filter(({ key }) => isSelected(selection, key));
      },
      saveMs: SAVE_MS,
      progress,
      note,
    }),
  );
  if (selection === undefined && savedTotals(totals).checksum !== file.checksum) {
    throw new ToolError(`${file.name} does not have the pairs that the manifest describes`);
  }
  if (hasClientKeys && log !== undefined)
    note(`the keys of PD's etcd API have no log; they are restored as of ${pointInTimeText(log.baseTs)}`);
  return { ...file, ...savedTotals(totals) };
}

/**
 * A record of the base or the log that was left out may not exist at the restore point. So only the records of that
 * point decide whether a collection is incomplete.
 */
async function rewriteOverflowed(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
): Promise<void> {
  for (const { bulk, part } of access.written.values()) {
    const records = new RangeSet(bulk.takeOverflowed().map((name) => arrayPrefixRange([name, SECTION.record])));
    if (records.isEmpty) continue;
    await changingPart(access, part, async (writer) => {
      const queue = new ImportQueue(writer);
      for await (const pair of pastPairs(point, part, records))
        if (isSelected(selection, pair.key)) await queue.put(pair);
      await queue.end();
    });
  }
}

/** Allocates ids until they exceed those of the backup, so that no id is reused. */
async function passIds(pd: PdClient, nextId: number): Promise<void> {
  for (let id = 0; id < nextId;) {
    const count = id === 0 ? 1 : Math.min(nextId - id, IDS_AT_ONCE);
    id = await patiently(() => pd.allocId(count));
  }
}

/**
 * Returns whether a restored range is this cluster's first data. In a cluster with its own history, the range arrives
 * as ordinary writes, and the history of all keys stays valid.
 */
async function isFirstContent(access: Access, point: RestorePoint): Promise<boolean> {
  const { pd } = access;
  const { clusterId, timestamp } = point.manifest;
  const isOwnMoment =
    clusterId === `${await patiently(() => pd.clusterId())}` && BigInt(timestamp) >= (await historyOf(pd)).createdTs;
  return !isOwnMoment && (await anyKey(access, point, undefined)) === undefined;
}

/** Throws ToolError if the cluster, or the selected range, has a key. */
async function checkEmpty(access: Access, point: RestorePoint, selection: KeySelection | undefined): Promise<void> {
  const what = await anyKey(access, point, selection);
  if (what === undefined) return;
  if (selection !== undefined) {
    const fix = "`rutile ctl undo --from TARGET` reverts it, and --force overwrites its keys";
    throw new ToolError(`the range is not empty: it contains the ${what}; ${fix}`);
  }
  const fix = "restore into a new cluster, or overwrite these keys with --force";
  throw new ToolError(`the cluster is not empty: it contains the ${what}; ${fix}`);
}

/** Names a raw or transactional key, if there is one. PD's etcd API has some from the start. */
async function anyKey(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
): Promise<string | undefined> {
  const keyspaces = access.mode === "V2" ? await keyspacesOf(access.pd) : [];
  const parts = partsOf(access, keyspaces);
  // Raw reads of API V1 find transactional keys too, but in a stored form that nobody would recognize.
  for (const part of parts.toSorted((a, b) => Number(a.kind === "raw") - Number(b.kind === "raw"))) {
    if (part.kind === "etcd" || (selection && !selectsPart(point, selection, part))) continue;
    // A range whose keys were deleted is empty, although transactions have left their records there.
    const present = selection && { at: undefined, leaveOut: (): void => {} };
    const key = await readingPart(access, part, present, async (reader) => {
      const batches = selection?.keys.read((range) => reader.read(range)) ?? reader.read({});
      for await (const [pair] of batches) if (pair) return pair.key;
      return undefined;
    });
    if (key !== undefined) return `${part.kind} key ${printKey(key)}`;
  }
  return undefined;
}
