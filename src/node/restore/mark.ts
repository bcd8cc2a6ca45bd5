/**
 * The mark of a data directory that a restore has begun to write and has not finished. It is durable before the first
 * key is written, and goes after the last write. Only a restore opens a directory that has it.
 *
 * PERSISTED: RESTORING, one JSON object. Later versions may add fields.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { isJsonObject, rethrowAssertion, TikvError } from "../../base/index.js";
import { replaceFileSync, shellWord, syncDirectory, syncParents } from "../../base/os/index.js";

export const MARK_FILE = "RESTORING";

export interface RestoreMark {
  /** The backup, without secrets. */
  readonly source: string;
  /** The timestamp of its point in time. */
  readonly at: string;
  /** Equal for two restores that write the same keys and values. */
  readonly content: string;
  /** What stands before "rutile ctl" and after its --data-dir in the command that continues, quoted for a shell. */
  readonly variables: string;
  /** Empty if ctl cannot continue. */
  readonly words: string;
  /** What the command needs besides, such as keys. */
  readonly needs: string;
  /** Whether the directory holds only what the restore has written, so that the next one may clear it. */
  readonly isDisposable: boolean;
  /** Whether backup.restore-if-empty has begun it. Otherwise somebody has chosen the point in time. */
  readonly isAutomatic: boolean;
}

/** A mark that cannot be read still refuses, and lets nothing be cleared. */
const UNKNOWN: RestoreMark = {
  ...{ source: "", at: "", content: "", variables: "", words: "", needs: "" },
  ...{ isDisposable: false, isAutomatic: false },
};

export function hasMark(dir: string): boolean {
  return dir !== "" && existsSync(join(dir, MARK_FILE));
}

export function readMark(dir: string): RestoreMark | undefined {
  if (!hasMark(dir)) return undefined;
  try {
    const found: unknown = JSON.parse(readFileSync(join(dir, MARK_FILE), "utf8"));
    const isWhole =
      isJsonObject(found) && Object.entries(UNKNOWN).every(([name, value]) => typeof found[name] === typeof value);
    return isWhole ? { ...UNKNOWN, ...found } : UNKNOWN;
  } catch (error) {
    rethrowAssertion(error);
    // The restore may have finished meanwhile.
    return hasMark(dir) ? UNKNOWN : undefined;
  }
}

/** Throws what the file system throws. */
export function writeMark(dir: string, mark: RestoreMark): void {
  syncParents(dir);
  replaceFileSync(join(dir, MARK_FILE), `${JSON.stringify(mark)}\n`);
}

export async function removeMark(dir: string): Promise<void> {
  rmSync(join(dir, MARK_FILE), { force: true });
  await syncDirectory(dir);
}

/** Returns the state of `dir` and the ways on. The command names the directory where it is now. */
export function unfinishedText(dir: string, mark: RestoreMark): string {
  const { isAutomatic, isDisposable, needs, variables, words } = mark;
  const asItIs = `to serve it as it is, half restored, remove ${resolve(dir, MARK_FILE)}`;
  const command = `${variables}rutile ctl --data-dir ${shellWord(resolve(dir))} ${words}`;
  return [
    `${dir} holds a restore that has not finished`,
    ...(isDisposable ? [] : [asItIs]),
    ...(isAutomatic ? ["a start with backup.restore-if-empty resumes it"] : []),
    ...(words === "" ? [] : [`unless it is still running, continue${needs} by running \`${command}\``]),
    ...(words === "" && !isAutomatic ? ["or run the restore again with --force"] : []),
  ].join("; ");
}

/** Throws RUTILE:Start:Restore if `dir` has the mark. */
export function refuseUnfinished(dir: string): void {
  const mark = readMark(dir);
  if (mark !== undefined) throw new TikvError("RUTILE:Start:Restore", unfinishedText(dir, mark));
}
