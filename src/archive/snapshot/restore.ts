/** `rutile ctl restore`: a backup into an empty cluster. */

import { ToolError } from "../../base/index.js";
import { printKey } from "../../codec/index.js";
import { backupPlace, SAVE_MS } from "../../external_storage/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { importPairs, patiently, savedTotals } from "../../transfer/index.js";
import type { Session } from "./backup.js";
import { type Manifest, verifiedBackup } from "./manifest.js";
import { type Access, accessTo, partsOf, readingPart, writingPart } from "./parts.js";
import { keyspacesOf, restoreKeyspaces, restorePdState } from "./pd_state.js";

const IDS_AT_ONCE = 1_000_000;

export interface RestoreOptions {
  /** Whether the cluster may hold keys already. */
  readonly force: boolean;
  readonly note: (text: string) => void;
  /** The manifest, if the caller has checked the files already. */
  readonly verified?: Manifest | undefined;
}

/** Returns the manifest of what was restored. Nothing is written before all checks have passed. */
export async function restore(
  where: string,
  session: Session,
  { force, note, verified }: RestoreOptions,
): Promise<Manifest> {
  const place = backupPlace(where);
  const manifest = verified ?? (await verifiedBackup(where));
  const { config, pd, progress } = session;
  const access = await accessTo(pd, config);
  const { mode } = access;
  if (mode !== manifest.mode) {
    const fix = "start the stores with the same storage.api-version and storage.enable-ttl";
    throw new ToolError(`the backup is of mode ${manifest.mode}, the stores have ${mode}; ${fix}`);
  }
  const now = await patiently(() => pd.getTimestamps(1));
  if (now <= BigInt(manifest.timestamp)) {
    const fix = "prepare the directory of a new PD with --pd-data-dir, or correct its host's clock";
    throw new ToolError(`PD's timestamps are behind those of the backup; ${fix}`);
  }
  if (!force) await checkEmpty(access);
  await passIds(pd, Number(manifest.nextId));
  await restoreKeyspaces(pd, manifest.pd);
  for (const file of manifest.files) {
    const input = await place.input(file.name);
    if (input === undefined) throw new ToolError(`${file.name} was removed during the restore`);
    const totals = await writingPart(access, file, (writer) =>
      importPairs({
        path: place.pathOf(file.name),
        input,
        format: "binary",
        identity: undefined,
        writer,
        prepare: (pairs) => pairs,
        saveMs: SAVE_MS,
        progress,
        note,
      }),
    );
    if (savedTotals(totals).checksum !== file.checksum) {
      throw new ToolError(`${file.name} changed while it was read`);
    }
  }
  for (const problem of await restorePdState(pd, manifest.pd)) note(`not restored: ${problem}`);
  const clusterId = `${await patiently(() => pd.clusterId())}`;
  if (clusterId !== manifest.clusterId) {
    note(`the cluster has the id ${clusterId}, not ${manifest.clusterId}: restart its clients`);
  }
  return manifest;
}

/** Takes ids until new ones are above those of the backup, so that no id ever means two things. */
async function passIds(pd: PdClient, nextId: number): Promise<void> {
  for (let id = 0; id < nextId; ) {
    const count = id === 0 ? 1 : Math.min(nextId - id, IDS_AT_ONCE);
    id = await patiently(() => pd.allocId(count));
  }
}

/** Throws ToolError if there is a raw or transactional key. PD's etcd API has some from the start. */
async function checkEmpty(access: Access): Promise<void> {
  const keyspaces = access.mode === "V2" ? await keyspacesOf(access.pd) : [];
  const parts = partsOf(access, keyspaces);
  // Raw reads of API V1 find transactional keys too, but in a stored form that nobody would recognize.
  for (const part of parts.toSorted(
    (a, b) => Number(a.kind === "raw") - Number(b.kind === "raw"),
  )) {
    if (part.kind === "etcd") continue;
    await readingPart(access, part, undefined, async (reader) => {
      for await (const [pair] of reader.read({})) {
        if (pair === undefined) continue;
        const what = `${part.kind} key ${printKey(pair.key)}`;
        const fix = "restore into a new cluster, or over these keys with --force";
        throw new ToolError(`the cluster is not empty, it has the ${what}; ${fix}`);
      }
    });
  }
}
