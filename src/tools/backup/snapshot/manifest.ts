/**
 * manifest.json of a backup: what it holds, and size and SHA-256 of each file. It is written last, so a
 * directory with one is complete. PERSISTED: a change that an older program would misread needs a new
 * number; a field that it can ignore does not. Every format keeps the checksum, by which a newer one differs from
 * damage.
 */

import { createHash } from "node:crypto";
import { rethrowAssertion, ToolError, utf8 } from "../../../base/index.js";
import type { ApiVersionName } from "../../../client/index.js";
import type { InputFile } from "../../../engine/external_storage/index.js";
import { type BackupLocation, backupLocation, textIn } from "../../../engine/external_storage/index.js";
import type { Compression, SavedTotals } from "../../import_export/index.js";
import type { PdState } from "./pd_state.js";

export const MANIFEST_NAME = "manifest.json";
const BR_META_NAME = "backupmeta";
/** The format of a backup, by the compression of its files. */
export const BACKUP_FORMATS: Readonly<Record<Compression, number>> = { deflate: 4, zstd: 5 };
/** Each is a subset of the next, so one reader serves them all. */
const READABLE_FORMATS = [1, 2, 3, ...Object.values(BACKUP_FORMATS)];
const FILES_ASKED_MAX = 32;

/** Where the pairs of a file belong. */
export interface Part {
  /** "tidb": the transactional keys that TiDB keeps outside of all keyspaces in API V2. */
  readonly kind: "raw" | "txn" | "tidb" | "etcd";
  /** Raw pairs of API V1; "" is the default column family. */
  readonly cf: string;
  /** Its name; "" for clusters without keyspaces. */
  readonly keyspace: string;
}

export const partName = ({ cf, keyspace, kind }: Part): string => `${kind}/${cf}/${keyspace}`;

export interface BackupFile extends Part, SavedTotals {
  readonly name: string;
  readonly size: number;
  readonly sha256: string;
}

export interface Manifest {
  readonly format: number;
  readonly mode: ApiVersionName;
  readonly clusterId: string;
  /** All transactional pairs are as of this one. */
  readonly timestamp: string;
  /** Above every id that PD had given out. */
  readonly nextId: string;
  /** Those of one part follow each other, in the order of their keys. */
  readonly files: readonly BackupFile[];
  readonly pd: PdState;
  /** What the cluster had and the backup does not; missing in the backups of older versions. */
  readonly leftOut?: readonly string[];
}

/** The backup is intact, but a newer version wrote it. */
export class NewerBackupError extends ToolError {}

export async function sha256Of(file: InputFile): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of file.chunks()) hash.update(chunk);
  return hash.digest("hex");
}

/** Returns `input`, whose reader throws ToolError at the end unless it has read exactly `file`. */
export function checkedInput(input: InputFile, { name, sha256 }: BackupFile): InputFile {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    const hash = createHash("sha256");
    for await (const chunk of input.chunks()) {
      hash.update(chunk);
      yield chunk;
    }
    if (hash.digest("hex") !== sha256) throw new ToolError(`${name} changed while it was read`);
  }
  return { ...input, chunks };
}

/** Returns the files that are missing or have another size. It reads none. */
export async function lostFiles(place: BackupLocation, files: readonly BackupFile[]): Promise<readonly BackupFile[]> {
  const lost: BackupFile[] = [];
  for (let from = 0; from < files.length; from += FILES_ASKED_MAX) {
    const some = files.slice(from, from + FILES_ASKED_MAX);
    const found = await Promise.all(some.map(({ name }) => place.input(name)));
    lost.push(...some.filter(({ size }, i) => found[i]?.size !== size));
  }
  return lost;
}

const checksumOf = (manifest: object): string => createHash("sha256").update(JSON.stringify(manifest)).digest("hex");

/** Returns the files of each part. */
export function filesByPart(files: readonly BackupFile[]): readonly (readonly BackupFile[])[] {
  const parts = new Map<string, BackupFile[]>();
  for (const file of files) {
    const name = partName(file);
    if (parts.get(name)?.push(file) === undefined) parts.set(name, [file]);
  }
  return [...parts.values()];
}

export async function writeManifest(place: BackupLocation, manifest: Manifest): Promise<Manifest> {
  const whole = { ...manifest, sha256: checksumOf(manifest) };
  await place.replace(MANIFEST_NAME, utf8(`${JSON.stringify(whole, null, 2)}\n`));
  return manifest;
}

/** Returns what is wrong with a file; undefined if it is as it was written. */
async function problemWith(place: BackupLocation, { name, sha256, size }: BackupFile): Promise<string | undefined> {
  const path = place.pathOf(name);
  const found = await place.input(name);
  if (found === undefined) return `${path} is missing`;
  if (found.size !== size) return `${path} has ${found.size} bytes instead of ${size}`;
  return (await sha256Of(found)) === sha256 ? undefined : `${path} is damaged`;
}

/** Returns the manifest of a backup whose files are all as they were written. Throws ToolError. */
export async function verifiedBackup(where: string | BackupLocation): Promise<Manifest> {
  const place = typeof where === "string" ? backupLocation(where) : where;
  const manifest = await readManifest(place);
  for (const file of manifest.files) {
    const problem = await problemWith(place, file);
    if (problem !== undefined) throw new ToolError(`${problem}; take another copy of the backup`);
  }
  return manifest;
}

export async function readManifest(place: BackupLocation): Promise<Manifest> {
  const path = place.pathOf(MANIFEST_NAME);
  const text = await textIn(place, MANIFEST_NAME);
  if (text === undefined && (await place.input(BR_META_NAME)) !== undefined) {
    throw new ToolError(`${place.pathOf()} is a BR backup; restore it with br, or with RESTORE in TiDB`);
  }
  if (text === undefined) {
    throw new ToolError(`${path} is missing: this is no backup, or one that did not finish`);
  }
  const manifest = parsed(text);
  if (manifest === undefined) throw new ToolError(`${path} is damaged; take another copy`);
  if (READABLE_FORMATS.includes(manifest.format)) return manifest;
  throw new NewerBackupError(`${path} has format ${manifest.format}; use the version of Rutile that wrote it`);
}

function parsed(text: string): Manifest | undefined {
  try {
    const { sha256, ...manifest } = JSON.parse(text) as Manifest & { readonly sha256: string };
    return checksumOf(manifest) === sha256 ? manifest : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
