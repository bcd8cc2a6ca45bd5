/** What the commands of backups share: flags, the session with the cluster, and the list of files. */
import { type Command, InvalidArgumentError } from "commander";
import { compareBytes, EMPTY_BYTES, type KeyRange, prefixNext } from "../../base/index.js";
import { type BackupLocation, backupLocation, readBackupKey } from "../../engine/external_storage/index.js";
import { arrayPrefixRange, parseArrayKey } from "../../format/codec/index.js";
import { filesByPart, type Manifest, type Session } from "../../tools/backup/index.js";
import { ProgressLine, summedTotals } from "../../tools/import_export/index.js";
import { bytesOf, countFrom, spelledKeyOf } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";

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

export interface RangeFlags {
  readonly prefix?: KeyRange;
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

function prefixRangeOf(text: string): KeyRange {
  const parts = parseArrayKey(text);
  return parts === undefined ? { start: bytesOf(text), end: prefixNext(bytesOf(text)) } : arrayPrefixRange(parts);
}

export function addRangeFlags(command: Command): Command {
  return command
    .option(
      "--prefix <key>",
      `only keys with this prefix: a string, 0x… or an array such as '["user"]'`,
      nonEmpty(prefixRangeOf),
    )
    .option("--start <key>", "first key", nonEmpty(spelledKeyOf))
    .option("--end <key>", "end, exclusive", nonEmpty(spelledKeyOf));
}

/** Returns undefined if no flag names a range. */
export function rangeOfFlags({ end, prefix, start }: RangeFlags): KeyRange | undefined {
  if ((end ?? prefix ?? start) === undefined) return undefined;
  const starts = [start, prefix?.start].filter((key) => key !== undefined).sort(compareBytes);
  const ends = [end, prefix?.end].filter((key): key is Uint8Array => key !== undefined && key.length > 0);
  const range = {
    start: starts.at(-1) ?? EMPTY_BYTES,
    end: ends.sort(compareBytes)[0] ?? EMPTY_BYTES,
  };
  if (range.end.length === 0 || compareBytes(range.start, range.end) < 0) return range;
  throw new InvalidArgumentError("--prefix, --start and --end select an empty range");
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
