/**
 * The continuous backup that a directory keeps for the starts that do not name one. It is a file beside PD's data and
 * not a record in it, because paths belong to one host, and because no backup or restore may carry it elsewhere.
 *
 * Invariant: `home` names the directory for which PD's ledger was written. A copy keeps its original's file until that
 * original is gone, or the copy has begun a backup in an empty target, which replaces the ledger.
 */
import { accessSync, constants, existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { errorMessage, isJsonObject, rethrowAssertion, TikvError } from "../../base/index.js";
import { replaceFile, syncDirectory } from "../../base/os/index.js";

const FILE = "RUTILE_BACKUP";
/** PERSISTED. The name of FILE while the backup is turned off: the ledger stays, so its home must stay known. */
const OFF_FILE = "RUTILE_BACKUP_OFF";

/** PERSISTED. */
export interface KeptTarget {
  /** An absolute path, or a URL without credentials. */
  readonly target: string;
  /** Whether the URL was given with credentials. */
  readonly hadCredentials: boolean;
  /** Absolute, or "". */
  readonly keyPath: string;
  readonly intervalMs: number;
  /** See `homeOf`. */
  readonly home: string;
  /** The other directories that have started with this file. Each may be copied in turn. */
  readonly copies?: readonly string[];
}

const TYPES = { target: "string", hadCredentials: "boolean", keyPath: "string", intervalMs: "number", home: "string" };

/**
 * Returns a string that tells a directory from its copies. A copy of the files has another inode, and a clone of the
 * volume has another path or host. The number of the device is left out, because a reboot may change it.
 */
export function homeOf(pdDir: string): string {
  return `${hostname()}:${statSync(pdDir, { bigint: true }).ino}:${realpathSync(pdDir)}`;
}

/** "" is in memory. */
export function keepsTarget(pdDir: string): boolean {
  return pdDir !== "" && existsSync(join(pdDir, FILE));
}

/** Throws RUTILE:Engine:Corruption if the file cannot be used. */
export function readKeptTarget(pdDir: string): KeptTarget | undefined {
  return keepsTarget(pdDir) ? keptIn(join(pdDir, FILE)) : undefined;
}

/** Returns the file of the target, whether the backup is on or off. */
function fileIn(pdDir: string): string | undefined {
  return pdDir === "" ? undefined : [FILE, OFF_FILE].map((name) => join(pdDir, name)).find((file) => existsSync(file));
}

/** Like `readKeptTarget`, but also while the backup is turned off. */
export function readLastTarget(pdDir: string): KeptTarget | undefined {
  const file = fileIn(pdDir);
  return file === undefined ? undefined : keptIn(file);
}

function keptIn(path: string): KeptTarget {
  try {
    const kept: unknown = JSON.parse(readFileSync(path, "utf8"));
    const wrong = Object.entries(TYPES).find(([name, type]) => !isJsonObject(kept) || typeof kept[name] !== type);
    if (wrong !== undefined) throw new Error(`it lacks ${wrong[0]}`);
    const { copies = [] } = kept as KeptTarget;
    if (!copies.every((home) => typeof home === "string")) throw new Error("its copies are not strings");
    return kept as KeptTarget;
  } catch (cause) {
    rethrowAssertion(cause);
    const what = `cannot read the target of the continuous backup from ${path}: ${errorMessage(cause)}`;
    throw new TikvError(
      "RUTILE:Engine:Corruption",
      `${what}; set backup.continuous and backup.key-path, to "" for none`,
      {
        cause,
      },
    );
  }
}

function partsOf(home: string): { readonly host: string; readonly inode: string; readonly path: string } {
  const [host = "", inode = "", ...path] = home.split(":");
  return { host, inode, path: path.join(":") };
}

/** Directories are private, so another user cannot even tell whether one still exists. */
function isClosed(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}

/** The directory of which another one is a copy, and which may still write its backup. */
export interface Original {
  /** Its target at the time of the copy. Other spellings can name the same place. */
  readonly target: string;
  /** Why the copy must not continue that backup. */
  readonly refusal: string;
}

/** Returns why a directory must leave the backup of `home` alone; undefined if that directory is gone. */
function refusalFor(home: string, pdDir: string, file: string): string | undefined {
  const [was, is] = [partsOf(home), partsOf(homeOf(pdDir))];
  // A new container has another host name, but the same inode. The original on another host cannot be looked at.
  const isHidden = (was.host !== is.host && was.inode !== is.inode) || isClosed(was.path);
  if (!isHidden && (!existsSync(was.path) || realpathSync(was.path) === is.path)) return undefined;
  const what = `the directory is a copy of ${was.path}${isHidden ? ` on ${was.host}` : ""}, so it continues no backup`;
  const when = "If it replaces the stopped original, or another host of this copied cluster has begun the backup,";
  return `${what}; set backup.continuous to "" or to a new, empty target. ${when} delete ${file} and restart`;
}

/** Returns undefined if the file is damaged. The writer's claims then still keep two stores from sharing a log. */
function readableIn(pdDir: string): { readonly file: string; readonly kept: KeptTarget } | undefined {
  const file = fileIn(pdDir);
  try {
    return file === undefined ? undefined : { file, kept: keptIn(file) };
  } catch (error) {
    return rethrowAssertion(error);
  }
}

/** The configuration is usually copied with the directory, so it does not prove that a copy replaces its original. */
export function originalOf(pdDir: string): Original | undefined {
  const found = readableIn(pdDir);
  if (found === undefined) return undefined;
  const [{ copies = [], home, target }, own] = [found.kept, homeOf(pdDir)];
  const others = [home, ...copies].filter((it) => it !== own);
  const refusal = others.map((it) => refusalFor(it, pdDir, found.file)).find((it) => it !== undefined);
  return refusal === undefined ? undefined : { target, refusal };
}

/**
 * Enters a directory into a file that another has had, so that its own copies know of it. The caller's PD has the
 * directory, and its writer has not started.
 */
export async function noteCopy(pdDir: string): Promise<void> {
  const found = readableIn(pdDir);
  if (found === undefined) return;
  const [{ copies = [], ...kept }, { file }] = [found.kept, found];
  const own = homeOf(pdDir);
  if (kept.home === own || copies.includes(own)) return;
  const others = copies.filter((home) => refusalFor(home, pdDir, file) !== undefined);
  await replaceFile(file, `${JSON.stringify({ ...kept, copies: [...others, own] })}\n`);
}

/** Returns the file with which a directory keeps a target as its own, and its content. */
export function keptFileOf(pdDir: string, kept: Omit<KeptTarget, "home">): { file: string; text: string } {
  return { file: join(pdDir, FILE), text: `${JSON.stringify({ ...kept, home: homeOf(pdDir) })}\n` };
}

/** Without `kept`, the backup is turned off. The caller's PD has the directory. Writes only a change. */
export async function keepTarget(pdDir: string, kept: Omit<KeptTarget, "home"> | undefined): Promise<void> {
  if (kept === undefined) {
    if (!keepsTarget(pdDir)) return;
    await rename(join(pdDir, FILE), join(pdDir, OFF_FILE));
    return syncDirectory(pdDir);
  }
  const { file, text } = keptFileOf(pdDir, kept);
  if (!keepsTarget(pdDir) || readFileSync(file, "utf8") !== text) await replaceFile(file, text);
  await rm(join(pdDir, OFF_FILE), { force: true });
}
