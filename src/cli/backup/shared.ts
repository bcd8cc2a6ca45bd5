/** What the commands of backups share: flags, the session with the cluster, and the list of files. */
import { type Command, InvalidArgumentError } from "commander";
import { type KeyRange, toHex } from "../../base/index.js";
import { type BackupLocation, backupLocation, readBackupKey } from "../../engine/external_storage/index.js";
import { arrayKeyText, omittedByText, parseArrayKey, textOrHex } from "../../format/codec/index.js";
import { filesByPart, type Manifest, type Session } from "../../tools/backup/index.js";
import { ProgressLine, RangeSet, summedTotals } from "../../tools/import_export/index.js";
import { countFrom, spelledKeyOf, spelledPrefixOf } from "../ctl/arguments.js";
import { checkBounds, unionOfNonEmpty } from "../ctl/array_keys.js";
import type { CtlContext } from "../ctl/context.js";
import { listOption } from "../repeats.js";

export const GENERATION_FLAG = [
  "--generation <number>",
  "the generation of a continuous backup, as shown by backup status (default: the newest that is not a branch)",
  countFrom(1),
] as const;

export const KEY_FLAG = ["--key-file <file>", "the key of an encrypted backup: 32 bytes as hex"] as const;

export interface KeyFlags {
  readonly keyFile?: string;
}

export function keyOfFlags({ keyFile }: KeyFlags): Uint8Array | undefined {
  return keyFile === undefined ? undefined : readBackupKey(keyFile, "--key-file");
}

export function placeOfFlags(given: string, flags: KeyFlags): BackupLocation {
  if (given.trim() === "") throw new InvalidArgumentError("the backup location is empty");
  return backupLocation(given, { key: keyOfFlags(flags) });
}

interface Prefix {
  readonly range: KeyRange;
  /** Names the same prefix in a command that is printed. */
  readonly word: string;
}

export interface RangeFlags {
  readonly prefix?: readonly Prefix[];
  readonly start?: Uint8Array;
  readonly end?: Uint8Array;
}

/** An empty text is refused: an unset variable of a script must not select all keys. */
function nonEmpty<T>(parse: (text: string) => T): (text: string) => T {
  return (text) => {
    if (text !== "" && text !== "0x") return parse(text);
    throw new InvalidArgumentError("The value is empty; omit the flag to select all keys.");
  };
}

function prefixOf(text: string): Prefix {
  const range = spelledPrefixOf(text);
  if (parseArrayKey(text) !== undefined) return { range, word: text };
  const word = `0x${toHex(range.start)}`;
  // These commands write the whole range, so it must hold no keys that the user has not named.
  if (text.startsWith("0x") || omittedByText(range.start) === undefined) return { range, word };
  throw new InvalidArgumentError(`array keys lie among the strings with this prefix; to select both, pass ${word}`);
}

export function addRangeFlags(command: Command): Command {
  const help = `only keys with this prefix: a string, 0x… or an array such as '["user"]'`;
  return command
    .addOption(listOption("--prefix <key>", help, nonEmpty(prefixOf)))
    .option("--start <key>", "first key", nonEmpty(spelledKeyOf))
    .option("--end <key>", "end, exclusive", nonEmpty(spelledKeyOf));
}

/** Returns undefined if no flag names a range. */
export function keysOfFlags({ end, prefix, start }: RangeFlags): RangeSet | undefined {
  if ((end ?? prefix ?? start) === undefined) return undefined;
  checkBounds(
    [start, end].flatMap((bound) => (bound && (arrayKeyText(bound) ?? textOrHex(bound))) ?? []),
    prefix?.map(({ word }) => word) ?? [""],
  );
  const sets = (prefix ?? [{ range: {} }]).map(({ range }) => new RangeSet([range]).within({ start, end }));
  return unionOfNonEmpty(sets);
}

/** Returns a function that prints a note without mixing it into the line of progress. */
export function noteBeside(context: CtlContext, { progress }: Session): (text: string) => void {
  return (text) => {
    progress.end();
    context.note(text);
  };
}

export function inSession(context: CtlContext, work: (session: Session) => Promise<void>): Promise<void> {
  return context.guard(() => withSession(context, work));
}

/** As inSession, for a caller that must know of a failure. */
export async function withSession<T>(context: CtlContext, work: (session: Session) => Promise<T>): Promise<T> {
  const progress = new ProgressLine();
  const config = await context.patientOptions();
  return context.usePd((pd) => work({ config, pd, progress })).finally(() => progress.end());
}

/** Prints a line for the files of each part, and a note for each thing that the backup leaves out. */
export function reportFiles(context: CtlContext, { files, leftOut = [], timestamp }: Manifest): void {
  for (const what of leftOut) context.note(`left out: ${what}`);
  context.print(
    filesByPart(files).map((own) => ({
      file: own.length === 1 ? own[0]?.name : `${own[0]?.name} and ${own.length - 1} more`,
      keyspace: own[0]?.keyspace || undefined,
      ...summedTotals(own),
      timestamp,
    })),
  );
}
