/** `rutile ctl import`: its flags, and what it asks the cluster before it reads the file. */

import { stat } from "node:fs/promises";
import { type Command, InvalidArgumentError, Option } from "commander";
import { formatSize, TikvError } from "../../base/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { SAVE_MS } from "../../engine/external_storage/index.js";
import type { PdClient } from "../../pd_client/index.js";
import {
  type ColumnChoice,
  FORMAT_NAMES,
  type FormatName,
  type ImportPlan,
  importPairs,
  ProgressLine,
  patiently,
  RepeatedKeys,
  reportProblems,
  savedTotals,
  type Totals,
  templateColumns,
  totalsText,
  withClient,
} from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";
import { usesTxn } from "../ctl/kind.js";
import { type RecordFlags, RecordImport } from "./import_records.js";
import { ImportSide, withoutTtl } from "./import_side.js";
import { askLimits, checkPair, DEFAULT_SIZES, type ImportLimits } from "./store_limits.js";

interface ImportFlags extends ColumnChoice, RecordFlags {
  readonly format?: FormatName;
  /** False with --no-txn. */
  readonly txn?: boolean;
  readonly lastWins?: boolean;
  readonly dryRun?: boolean;
}

/** An import goes on without the stores' sizes: the stores then refuse a pair themselves. */
const SIZES_WAIT_MS = 2000;

const UNNAMED_NOTE =
  "pairs without a key_kind are imported as transactional keys, which open() uses; for raw keys, pass --no-txn";

const HELP = `
Reads CSV and TSV, JSON Lines, a JSON array, the output of etcdctl get -w json, and binary exports; each
optionally compressed with gzip. To write a file by hand, put {"key":"a","value":"1"} on each line, or use CSV
that begins with "key,value". Keys in the file overwrite existing keys; other keys are not changed.
A killed import resumes when the same command runs again. With --data-dir, a missing directory is created.

Examples:
  rutile ctl import --dry-run pairs.csv.gz
  rutile ctl import --key-column SKU --row-as-json products.csv
  rutile ctl import --key '["customer",{id}]' --numbers id,age --row-as-json customers.csv
  rutile ctl import --collection customer --numbers id,age --booleans active customers.csv`;

/** Adds the command to `ctl`. */
export function addImportCommand(ctl: Command, context: CtlContext): void {
  const format = new Option(
    "--format <name>",
    "file format (default: detected from the content and the name of the file)",
  );
  const rowAsJson = new Option("--row-as-json", "the value is the whole row, as a JSON object");
  const key = new Option("--key <template>", `build array keys from columns, as in '["customer",{id}]'`);
  const collection = new Option(
    "--collection <name>",
    "rows are the records of this collection; --key-column creates it",
  );
  const view = new Option("--view <view>", "the view of a collection that the import creates (default: json)");
  ctl
    .command("import")
    .description("writes the pairs of a file into the cluster")
    .argument("<file>", "a file written by ctl export, or a table of your own; - for standard input")
    .addOption(format.choices(FORMAT_NAMES))
    .option("--key-column <name>", "the column or JSON member with the keys (default: key)")
    .option("--value-column <name>", "the column or JSON member with the values (default: value)")
    .option("--ttl-column <name>", "the column or JSON member with the TTL in seconds (default: ttl)")
    .addOption(rowAsJson.conflicts("valueColumn"))
    .addOption(key)
    .addOption(collection.conflicts(["valueColumn", "array", "txn"]))
    .addOption(view.choices(["json", "values"]))
    .option("--numbers <names>", "the columns of a table that hold numbers, such as id,price", namesOf)
    .option("--booleans <names>", "the columns of a table that hold true or false", namesOf)
    .option("--dates <names>", "the fields that become Dates in a collection of the values view", namesOf)
    .option("--columns <names>", "the columns of a table without a header, such as key,value", namesOf)
    .option("--quotes", "cells may be quoted, and span lines, also in a table with tabs or vertical bars")
    .option("--no-quotes", "a quote is an ordinary character of a cell, as in the TSV of databases and awk")
    .option("--last-wins", "of several rows with one key, keep the last (default: they are an error)")
    .option("--txn", "import all pairs as transactional keys (default: the kind that the file names, otherwise as put)")
    .option("--no-txn", "import all pairs as raw keys")
    .option("--no-ttl", "import pairs without their expiry")
    .option("--array", `parse the keys as arrays, such as ["user",10,7n]`)
    .option("--dry-run", "check the file against the cluster's limits, and write nothing")
    .addHelpText("after", HELP)
    .action((path: string, flags: ImportFlags) =>
      context.guard(() => runImport(context, path, checked(context, flags))),
    );
}

/** Returns the flags with the template of --key. Throws if they contradict each other. */
function checked(context: CtlContext, flags: ImportFlags): ImportFlags {
  const { cert, certs, key = [] } = context.options;
  // Beside a certificate, a --key that is no template is the private key.
  const isOwn = key.length > 1 || key[0]?.startsWith("[") || (cert ?? certs) === undefined;
  const keyTemplate = isOwn ? context.takeKey() : undefined;
  const { booleans = [], collection, dates, keyColumn, numbers = [], rowAsJson, view } = flags;
  const refuse = (isWrong: boolean, message: string): void => {
    if (isWrong) throw new InvalidArgumentError(message);
  };
  const hasRows = rowAsJson === true || (keyTemplate ?? collection) !== undefined;
  refuse(
    numbers.length + booleans.length > 0 && !hasRows,
    "--numbers and --booleans need --collection, --key or --row-as-json",
  );
  refuse(
    numbers.some((name) => booleans.includes(name)),
    "--numbers and --booleans name the same column",
  );
  refuse((view ?? dates) !== undefined && collection === undefined, "--view and --dates need --collection");
  if (keyTemplate === undefined) return collection === undefined ? flags : { ...flags, txn: true };
  refuse((keyColumn ?? collection) !== undefined, "specify only one of --key, --key-column and --collection");
  refuse(
    templateColumns(keyTemplate).length === 0,
    `--key needs an array with a column in braces, such as '["customer",{id}]'`,
  );
  return { ...flags, keyTemplate };
}

function namesOf(list: string): string[] {
  return list.split(",");
}

function preparing(
  flags: ImportFlags,
  side: ImportSide,
  limits: ImportLimits,
  repeats: RepeatedKeys,
): ImportPlan["prepare"] {
  return async (found) => {
    const pairs = await side.withKinds(flags.ttl === false ? withoutTtl(found) : found);
    return pairs.map((pair) => {
      checkPair(pair, pair.isTxn === true, limits);
      // Only a binary export has no lines. It repeats no key, unless a flag joins its two kinds.
      return pair.line !== undefined || flags.txn !== undefined ? repeats.see(pair) : pair;
    });
  };
}

/** Throws what a write would throw for a wrong --api-version, --keyspace or --cf. */
async function checkTarget(config: ClientConfig, side: ImportSide, path: string): Promise<void> {
  await side.writing(config, path, async () => {});
  if (config.apiVersion === "auto" && config.cf === "") return;
  await withClient(config, async (client) => {
    await client.get("dry run").catch((error: unknown) => {
      // The right to read is not needed for an import.
      if (!(error instanceof TikvError) || error.code.startsWith("KV:Storage:")) throw error;
    });
  });
}

/** A dry run needs no cluster: it says what it could not find out, and assumes the defaults. */
async function dryLimits(context: CtlContext, pd: PdClient, side: ImportSide, path: string): Promise<ImportLimits> {
  const config = await context.patientOptions();
  const { pdEndpoints, timeout } = context.options;
  const limits = (await pd.clusterId()).ok ? await askLimits(pd, config, timeout * 1000) : undefined;
  const { entryBytes, keyBytes } = DEFAULT_SIZES;
  const defaults = `keys of ${formatSize(keyBytes)} and writes of ${formatSize(entryBytes)}`;
  if (limits?.mode === undefined) {
    const assumed = `a cluster with TTLs and the default limits, ${defaults}`;
    context.note(`no cluster answers at ${pdEndpoints.join(", ")}; the dry run assumes ${assumed}`);
  } else {
    await checkTarget(config, side, path);
    if (limits.sizes === undefined) {
      context.note(`no status port of a store answers; the dry run assumes ${defaults}`);
    }
  }
  return { mode: limits?.mode, sizes: limits?.sizes ?? DEFAULT_SIZES };
}

async function runImport(context: CtlContext, path: string, flags: ImportFlags): Promise<void> {
  const { collection, dryRun: isDry = false } = flags;
  if (!isDry) {
    // A mistyped name of a file must not leave a new directory.
    if (path !== "-") await stat(path);
    await context.endpoints({}, { purpose: "import" });
  }
  const records =
    collection === undefined
      ? undefined
      : await RecordImport.open(await (isDry ? context.rawOptions() : context.patientOptions()), collection, flags);
  const progress = new ProgressLine();
  const note = (text: string): void => {
    progress.end();
    context.note(text);
  };
  let hasCluster = true;
  const side = new ImportSide(flags.txn, async () => {
    // A dry run without a cluster assumes an empty one.
    const isTxn = !hasCluster || (await usesTxn(await context.patientOptions(), {}));
    if (isTxn) note(UNNAMED_NOTE);
    return isTxn;
  });
  const repeats = new RepeatedKeys(flags.lastWins === true);
  const preview: ImportPlan["preview"] = (pairs) => side.preview(pairs, flags.ttl !== false);
  const plan = {
    path,
    format: flags.format,
    columns: { ...flags, ...records?.choice },
    preview,
    saveMs: SAVE_MS,
    progress,
    note,
  };
  const dryRun = async (pd: PdClient): Promise<Totals> => {
    const limits = await dryLimits(context, pd, side, path);
    hasCluster = limits.mode !== undefined;
    const prepare = preparing(flags, side, limits, repeats);
    const check = (): Promise<Totals> => importPairs({ ...plan, prepare, identity: undefined, writer: undefined });
    return hasCluster ? side.writing(await context.patientOptions(), path, check) : check();
  };
  const write = async (pd: PdClient): Promise<Totals> => {
    const config = await context.patientOptions();
    const cluster = await patiently(() => pd.clusterId());
    const { apiVersion, cf, keyspace } = config;
    const identity = JSON.stringify([`${cluster}`, apiVersion, keyspace, cf, Object.entries(flags).sort()]);
    const check = preparing(flags, side, await askLimits(pd, config, SIZES_WAIT_MS), repeats);
    const prepare: ImportPlan["prepare"] = async (found) => {
      const pairs = await check(found);
      if (pairs.length > 0) await records?.create(config);
      return pairs;
    };
    const totals = await side.writing(config, path, (parts) => importPairs({ ...plan, prepare, identity, ...parts }));
    if (side.lockKeys > 0) note(`${side.lockKeys} of the pairs belong to locks and are skipped`);
    reportProblems(side.problems, note);
    return totals;
  };
  const rows = await context.usePd(isDry ? dryRun : write).finally(() => {
    progress.end();
    repeats.close();
  });
  if (repeats.replaced > 0)
    note(`${repeats.replaced} of ${rows.pairs} rows are replaced by a later row with their key`);
  const totals = repeats.without(rows);
  const { seconds } = progress;
  context.printOne(totalsText(totals, seconds), { ...savedTotals(totals), seconds });
}
