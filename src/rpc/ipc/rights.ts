/**
 * Access control for the files of a store. A socket does not tell who is at its other end, but a file that the client
 * has made does. The right to make one is not enough: in a sticky directory everybody has it.
 */
import { accessSync, constants, lstatSync, realpathSync, type Stats, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { PROOF_PREFIX } from "./handshake.js";
import { engineFolders, LOCK_FILE, unlessMissing } from "./store_files.js";

/** These are also the bits of one class in a file's mode. */
const { R_OK, W_OK, X_OK } = constants;
const GROUP_SHIFT = 3;
const USER_SHIFT = 6;
const STICKY = 0o1000;
const ROOT = 0;

type Need = readonly [path: string, rights: number];
type IsMember = (gid: number) => boolean;
/** Returns the POSIX access list of a file in Linux's format, if it has one. */
export type AccessListOf = (path: string) => Buffer | undefined;

const LIST_HEADER_BYTES = 4;
const LIST_ENTRY_BYTES = 8;
const TAG = { user: 0x02, owningGroup: 0x04, group: 0x08, mask: 0x10, other: 0x20 } as const;

/** The folders of a whole store, or of one of its members. */
interface OpenedFolders {
  /** All in which the process makes files. */
  readonly folders: readonly string[];
  /** Those of them in which RocksDB does. */
  readonly engines: readonly string[];
}

function foldersOf(dir: string): OpenedFolders {
  const [pd, store] = engineFolders(dir);
  return { folders: [pd, dirname(store), store], engines: [pd, store] };
}

/**
 * Returns the permissions needed to open the store. RocksDB writes no old file but LOCK. It makes CURRENT anew at each
 * start, so that file stands for all that the present owner makes.
 */
function needsOf({ engines, folders }: OpenedFolders): Need[] {
  return [
    ...folders.map((folder): Need => [folder, R_OK | W_OK | X_OK]),
    ...engines.flatMap((folder): Need[] => [
      [join(folder, LOCK_FILE), R_OK | W_OK],
      [join(folder, "CURRENT"), R_OK],
    ]),
  ];
}

/** On Windows all files seem to be root's; there the pipe keeps other users out. */
function ownsStore({ engines }: OpenedFolders, uid: number): boolean {
  const owns = (folder: string): boolean => (unlessMissing(() => statSync(join(folder, LOCK_FILE)).uid) ?? uid) === uid;
  return uid === ROOT || engines.every(owns);
}

/** The algorithm of acl(5), for a user who does not own the file. `gid` is the file's group. */
function listGrants(list: Buffer, gid: number, rights: number, uid: number, isMember: IsMember): boolean {
  const entries = Array.from({ length: (list.length - LIST_HEADER_BYTES) / LIST_ENTRY_BYTES }, (_, i) => {
    const at = LIST_HEADER_BYTES + i * LIST_ENTRY_BYTES;
    const allows = (list.readUInt16LE(at + 2) & rights) === rights;
    return { tag: list.readUInt16LE(at), allows, id: list.readUInt32LE(at + 4) };
  });
  let matching = entries.filter(({ id, tag }) => tag === TAG.user && id === uid);
  if (matching.length === 0)
    matching = entries.filter(({ id, tag }) =>
      tag === TAG.group ? isMember(id) : tag === TAG.owningGroup && isMember(gid),
    );
  if (matching.length === 0) return entries.some(({ allows, tag }) => tag === TAG.other && allows);
  return matching.some(({ allows }) => allows) && entries.every(({ allows, tag }) => tag !== TAG.mask || allows);
}

function grants([path, rights]: Need, uid: number, isMember: IsMember, listOf?: AccessListOf): boolean {
  const file = unlessMissing(() => statSync(path));
  // An owner that has lost its files closes the IPC server by itself.
  if (file === undefined) return true;
  const allows = (shift: number): boolean => ((file.mode >> shift) & rights) === rights;
  if (file.uid === uid) return allows(USER_SHIFT);
  // In a sticky directory, users cannot replace each other's files.
  if (file.isDirectory() && (file.mode & STICKY) !== 0 && (rights & W_OK) !== 0) return false;
  // With an access list, the group's bits are only its mask, and an entry may exclude a user whom the mode admits.
  const list = listOf?.(path);
  if (list !== undefined) return listGrants(list, file.gid, rights, uid, isMember);
  // Finding a user's groups may be slow.
  return allows(allows(GROUP_SHIFT) !== allows(0) && isMember(file.gid) ? GROUP_SHIFT : 0);
}

/** Returns a path of the store on which a user lacks a permission. */
function closedTo(store: OpenedFolders, uid: number, isMember: IsMember, listOf?: AccessListOf): string | undefined {
  if (ownsStore(store, uid)) return undefined;
  return needsOf(store).find((need) => !grants(need, uid, isMember, listOf))?.[0];
}

function parentsOf(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [] : [parent, ...parentsOf(parent)];
}

/**
 * Returns whether a user who has made no file as a proof may open a member's `dir`, whose RocksDB is in `engine`.
 * So the modes and access lists must also show that the user reaches both and can make files there. Throws if a
 * folder is missing, or what `listOf` throws.
 */
export function mayOpen(dir: string, engine: string, uid: number, isMember: IsMember, listOf: AccessListOf): boolean {
  const store = { folders: [dir, engine], engines: [engine] };
  const needs = store.folders.flatMap((folder): Need[] => [
    [folder, W_OK | X_OK],
    ...parentsOf(realpathSync(folder)).map((parent): Need => [parent, X_OK]),
  ]);
  return (
    needs.every((need) => grants(need, uid, isMember, listOf)) && closedTo(store, uid, isMember, listOf) === undefined
  );
}

/** Returns whether a file in a sticky directory is of a user who cannot have opened its store. */
export function isOfStranger(dir: string, name: string): boolean {
  if ((statSync(dir).mode & STICKY) === 0) return false;
  return closedTo(foldersOf(dir), lstatSync(join(dir, name)).uid, () => true) !== undefined;
}

/** Returns the folders in which clients make files. */
export function proofFolders(dir: string): string[] {
  return [dir, ...engineFolders(dir)];
}

/** Returns a file that was made under this name. A link would show the user of another file. */
function madeFile(path: string): Stats | undefined {
  try {
    const file = lstatSync(path);
    return file.isFile() && file.size === 0 && file.nlink <= 1 ? file : undefined;
  } catch {
    return undefined;
  }
}

/** The empty files by which a client proves its identity. */
export class AccessProof {
  /** Whoever is done with them removes them. */
  readonly files: readonly string[];
  private readonly first: string;
  /** A server only tells the address of its port. */
  private readonly guardsStore: boolean;

  constructor(
    private readonly dir: string,
    name: string,
    ownerKind: string,
  ) {
    const file = PROOF_PREFIX + name.replace(/\W/g, "");
    this.first = join(dir, file);
    this.files = proofFolders(dir).map((folder) => join(folder, file));
    this.guardsStore = ownerKind !== "server";
  }

  /** Creates the files. Throws if this process would be denied access, or could not take over. */
  make(): void {
    const { dir, files, first } = this;
    writeFileSync(first, "", { flag: "wx" });
    // A starting owner deletes such files; the client is then refused, and retries.
    const uid = madeFile(first)?.uid;
    if (!this.guardsStore || uid === undefined) return;
    // Not by opening them: a process that closes LOCK loses RocksDB's lock.
    for (const need of needsOf(foldersOf(dir))) unlessMissing(() => accessSync(...need));
    if (ownsStore(foldersOf(dir), uid)) return;
    for (const file of files.slice(1)) writeFileSync(file, "", { flag: "wx" });
    this.checkRights(uid);
  }

  /** Returns whether the client has made its files. Throws if it has, but may not use the store's files. */
  isProven(): boolean {
    const uid = madeFile(this.first)?.uid;
    if (uid !== undefined && this.guardsStore) this.checkRights(uid);
    return uid !== undefined;
  }

  /**
   * The group of a file proves nothing, because it may be inherited. But a user who can create a file in another's
   * folder that is not world-writable is in its group, or on its access list.
   */
  private checkRights(uid: number): void {
    const groups = this.files
      .filter((file) => madeFile(file)?.uid === uid)
      .map((file) => statSync(dirname(file)))
      .filter((folder) => folder.uid !== uid && (folder.mode & W_OK) === 0)
      .map(({ gid }) => gid);
    const closed = closedTo(foldersOf(this.dir), uid, (gid) => groups.includes(gid));
    if (closed !== undefined) throw new Error(`user ${uid} lacks rights on ${closed}`);
  }
}
