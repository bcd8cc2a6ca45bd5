/** `rutile ctl` export, import: pairs into files and pipes, and from there. */

import { type Command, InvalidArgumentError, Option } from "commander";
import { ToolError, toHex } from "../../base/index.js";
import { isDropped } from "../../client/internal.js";
import type { PdClient } from "../../pd_client/index.js";
import type { Exported } from "../../tools/import_export/index.js";
import {
  ClusterKinds,
  checkTransactional,
  FORMAT_NAMES,
  type FormatName,
  formatOf,
  ProgressLine,
  patiently,
  type RangeBounds,
  RangeSet,
  shownTotals,
  snapshotAt,
  totalsText,
} from "../../tools/import_export/index.js";
import { bytesOf, POINT_IN_TIME_HELP, type PointInTime, parsePointInTime } from "../ctl/arguments.js";
import {
  ARRAY_HELP,
  type ArrayFlags,
  boundsOf,
  NO_ARRAY_HELP,
  prefixOption,
  type RangeArguments,
  rangeNamed,
} from "../ctl/array_keys.js";
import type { CtlContext } from "../ctl/context.js";
import { namedTxn } from "../ctl/kind.js";
import { readableIn } from "../ctl/point_in_time.js";
import {
  addCollectionFlags,
  type CollectionFlags,
  collectionKeys,
  NO_EQUAL_RECORD,
  noSuchCollection,
} from "../work/record_ranges.js";
import { type ExportedKinds, exportedKinds, exportFromCluster } from "./export_command.js";
import { addImportCommand } from "./import_command.js";
import { addUsageCommand } from "./usage_command.js";

interface DataFlags extends RangeArguments, ArrayFlags, CollectionFlags {
  readonly format?: FormatName;
  readonly txn?: boolean;
  readonly at?: PointInTime;
  /** False with --no-ttl. */
  readonly ttl?: boolean;
}

const EXPORT_HELP = `
The export is written to FILE.part, which becomes FILE when it is complete. A killed export resumes when the same
command runs again. Without a flag, the file has both kinds of keys: each raw key as of the time it was read,
then all transactional keys as of one timestamp.

Examples:
  rutile ctl export pairs.jsonl
  rutile ctl export --prefix account/ accounts.csv
  rutile ctl export --prefix '["user"]' --prefix '["order"]' shop.jsonl
  rutile ctl export --collection ticket --equal acme acme.jsonl
  rutile ctl export - --format binary | ssh host rutile ctl import - --format binary`;

/** Adds the commands to `ctl`. */
export function addDataCommands(ctl: Command, context: CtlContext): void {
  const command = ctl
    .command("export")
    .description("writes pairs to a file")
    .argument("<file>", "output file; - for standard output")
    .addOption(formatOption())
    .option("--txn", "only transactional keys, as open() uses (default: both kinds)")
    .option("--no-txn", "only raw keys")
    .option("--at <time>", `transactional keys as of ${POINT_IN_TIME_HELP} (default: now)`, parsePointInTime)
    .option("--no-ttl", "omit expiry times")
    .option("--start <key>", "first key; 0x… for hex", bytesOf)
    .option("--end <key>", "end, exclusive", bytesOf)
    .addOption(prefixOption())
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP);
  addCollectionFlags(command)
    .addHelpText("after", EXPORT_HELP)
    .action((path: string, flags: DataFlags) => context.guard(() => runExport(context, path, flags)));
  addImportCommand(ctl, context);
  addUsageCommand(ctl, context);
}

function formatOption(): Option {
  const help = "file format (default: from the file name; jsonl for -)";
  return new Option("--format <name>", help).choices(FORMAT_NAMES);
}

function formatFor(path: string, { format }: DataFlags): FormatName {
  const found = format ?? (path === "-" ? "jsonl" : formatOf(path));
  if (found !== undefined) return found;
  const endings = "FILE does not end in .jsonl, .csv or .bin";
  throw new InvalidArgumentError(`${endings}; specify --format ${FORMAT_NAMES.join("|")}`);
}

/** Returns a text that distinguishes this command from others on the same file. */
async function identityOf(
  { options }: CtlContext,
  pd: PdClient,
  format: FormatName,
  { ttl = true }: DataFlags,
  exported: ExportedKinds,
  selected: readonly RangeBounds[],
  at: bigint | undefined,
): Promise<string> {
  const cluster = await patiently(() => pd.clusterId());
  const { apiVersion, cf, keyspace } = options;
  const ranges = selected.map(({ end, prefix, start }) => [start, end, prefix].map((key) => key && toHex(key)));
  return JSON.stringify([
    `${cluster}`,
    apiVersion,
    keyspace,
    cf,
    exported,
    ttl,
    format,
    `${at}`,
    // The order of the prefixes has no effect on the file.
    ...ranges.sort().flat(),
  ]);
}

async function runExport(context: CtlContext, path: string, flags: DataFlags): Promise<void> {
  const { ttl = true } = flags;
  const txn = namedTxn(flags) ?? (flags.collection === undefined ? undefined : true);
  const format = formatFor(path, flags);
  const progress = new ProgressLine();
  await context.usePd(async (pd) => {
    const at = flags.at && (await readableIn(context, pd, flags.at));
    const config = await context.patientOptions();
    const kinds = await ClusterKinds.of(config, at);
    const exported = await exportedKinds(config, kinds, txn);
    const selected = (await selectedRecords(context, flags, at)) ?? selectedBy(flags);
    if (at !== undefined && flags.txn === undefined) await checkNoRawKeys(kinds, selected);
    const identity = await identityOf(context, pd, format, flags, exported, selected, at);
    const order = { path, format, selected, kinds, exported, at, ttl, identity, progress };
    try {
      const done = await exportFromCluster(context, pd, order);
      progress.end();
      report(context, done, progress.seconds, path === "-");
    } catch (error) {
      // The reader of the pipe has read enough, as `head` does.
      if ((error as NodeJS.ErrnoException).code !== "EPIPE") throw error;
    } finally {
      progress.end();
    }
  });
}

/** An export as of an earlier time has no raw keys. It leaves out existing ones only if --txn says so. */
async function checkNoRawKeys(kinds: ClusterKinds, selected: readonly RangeBounds[]): Promise<void> {
  checkTransactional(kinds.mode, "omit --at");
  if (!(await new RangeSet(selected).some((range) => kinds.hasKeys(range, false)))) return;
  throw new ToolError("the range has raw keys, which have no versions; omit --at, or pass --txn to leave them out");
}

/** The file gets the definition too, so that an import can create the collection with its indexes. */
async function selectedRecords(
  context: CtlContext,
  flags: DataFlags,
  at: bigint | undefined,
): Promise<RangeBounds[] | undefined> {
  const keys = await collectionKeys(context, flags);
  if (keys === undefined) return undefined;
  if (keys.stored === undefined && at === undefined) throw noSuchCollection(`${flags.collection}`);
  await context.useClient(async (client) => {
    const snapshot = await snapshotAt(client, at);
    const definition = await snapshot.get(keys.definition.start);
    // The keys that an interrupted drop() has left are no records.
    if (definition === undefined || isDropped(definition))
      throw new ToolError(`there was no collection ${JSON.stringify(flags.collection)} at that time`);
    if (flags.equal?.length && (await snapshot.count({ ...keys.range, limit: 1 })) === 0)
      throw new ToolError(`--equal selects no record; ${NO_EQUAL_RECORD}`);
  });
  return [keys.definition, keys.range];
}

/** Returns the bounds of each prefix. A flag that is not given stays undefined, as in the identities on disk. */
function selectedBy(flags: DataFlags): RangeBounds[] {
  const { end, prefix, start } = flags;
  return boundsOf(flags).map((given) => {
    const named = rangeNamed(given, flags);
    return named === given ? { start, end, prefix: prefix && given.prefix } : { start: named.start, end: named.end };
  });
}

/** Prints the last line; beside the data where they go to standard output. */
function report(context: CtlContext, { timestamp, totals }: Exported, seconds: number, isBeside: boolean): void {
  const at = timestamp === undefined ? "" : `, timestamp ${timestamp}`;
  const text = `${totalsText(totals, seconds)}${at}`;
  const value = { ...shownTotals(totals), seconds, timestamp: timestamp?.toString() };
  if (isBeside) context.note(text);
  else context.printOne(text, value);
}
