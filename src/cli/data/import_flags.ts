/** The flags of `rutile ctl import`, and which of them go together. */
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  DECIMAL_MARKS,
  EPOCH_UNITS,
  FORMAT_NAMES,
  type FormatName,
  TYPE_FLAGS,
  templateColumns,
} from "../../tools/import_export/index.js";
import { countFrom } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { DATE_ORDERS } from "../work/fields.js";
import type { RecordFlags } from "./import_records.js";

export interface ImportFlags extends RecordFlags {
  readonly format?: FormatName;
  /** False with --no-txn. */
  readonly txn?: boolean;
  readonly lastWins?: boolean;
  readonly dryRun?: boolean;
}

const HELP = `
Reads CSV and TSV, JSON Lines, a JSON array, the output of etcdctl get -w json, and binary exports; each
optionally compressed with gzip. To write a file by hand, put {"key":"a","value":"1"} on each line, or use CSV
that begins with "key,value". Keys in the file overwrite existing keys; other keys are not changed.
A killed import resumes when the same command runs again. With --data-dir, a missing directory is created.

Examples:
  rutile ctl import --dry-run pairs.csv.gz
  rutile ctl import --key-column SKU --row-as-json products.csv
  rutile ctl import --key '["customer",{id}]' --numbers id,age --row-as-json customers.csv
  rutile ctl import --collection customer --numbers id,age --booleans active customers.csv
  rutile ctl import --collection visit --number-rows id --dates at --time-zone UTC --escapes visits.tsv`;

const choiceOption = (flags: string, help: string, choices: readonly string[]): Option =>
  new Option(flags, help).choices(choices);

/** Adds the flags that say what the cells of a file mean. */
function addValueFlags(command: Command): Command {
  return command
    .option("--numbers <names>", "the columns that hold numbers, such as id,price", namesOf)
    .option("--booleans <names>", "the columns that hold true or false", namesOf)
    .option("--dates <names>", "the columns that become Dates in a collection; ISO strings in the json view", namesOf)
    .option("--bigints <names>", "the columns that become bigints in a collection of the values view", namesOf)
    .option("--strings <names>", "the columns that become strings, even if JSON has them as numbers", namesOf)
    .option("--null <texts>", 'the texts that mean no value, such as NULL,NA; "" if there are none', (list) =>
      list === "" ? [] : namesOf(list),
    )
    .addOption(
      choiceOption(
        "--decimal-mark <mark>",
        "the mark before a fraction; thousands may then be grouped",
        Object.keys(DECIMAL_MARKS),
      ),
    )
    .option("--round", "round fractions that have more digits than a number keeps (default: they are an error)")
    .option(
      "--time-zone <zone>",
      "the zone of dates and times without one, such as UTC, Europe/Berlin or +01:00",
      zoneOf,
    )
    .addOption(choiceOption("--date-order <order>", "how to read a date such as 01/03/2026", DATE_ORDERS))
    .addOption(
      choiceOption("--epoch <unit>", "the unit of numbers in --dates and expires, from 1970", Object.keys(EPOCH_UNITS)),
    )
    .addOption(
      choiceOption("--zero-ttl <meaning>", "what 0 means in ttl and expires (default: an error)", ["never", "expired"]),
    );
}

export function addImportFlags(command: Command): Command {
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
  command
    .addOption(format.choices(FORMAT_NAMES))
    .option("--key-column <name>", "the column or JSON member with the keys (default: key)")
    .option("--value-column <name>", "the column or JSON member with the values (default: value)")
    .option("--ttl-column <name>", "the column or JSON member with the TTL in seconds (default: ttl)")
    .addOption(rowAsJson.conflicts("valueColumn"))
    .addOption(key)
    .addOption(collection.conflicts(["valueColumn", "array", "txn"]))
    .addOption(view.choices(["json", "values"]))
    .option("--number-rows <name>", "add a column that counts the rows, as the key of a table without one")
    .option(
      "--first-number <number>",
      "the number of the first row (default: 1, and no record is replaced)",
      countFrom(0),
    );
  return addValueFlags(command)
    .option("--columns <names>", "the columns of a table without a header, such as key,value", namesOf)
    .option("--quotes", "cells may be quoted, and span lines, also in a table with tabs or vertical bars")
    .option("--no-quotes", "a quote is an ordinary character of a cell, as in the TSV of awk")
    .option("--escapes", "a backslash is an escape, and \\N is no value, as in the text files of PostgreSQL and MySQL")
    .option("--no-escapes", "a backslash is an ordinary character of a cell")
    .option("--last-wins", "of several rows with one key, keep the last (default: they are an error)")
    .option("--txn", "import all pairs as transactional keys (default: the kind that the file names, otherwise as put)")
    .option("--no-txn", "import all pairs as raw keys")
    .option("--no-ttl", "import pairs without their expiry")
    .option("--array", `parse the keys as arrays, such as ["user",10,7n]`)
    .option("--dry-run", "check the file against the cluster's limits, and write nothing")
    .addHelpText("after", HELP);
}

/** Returns the flags with the template of --key. Throws if they contradict each other. */
export function checkedFlags(context: CtlContext, flags: ImportFlags): ImportFlags {
  const { cert, certs, key = [] } = context.options;
  // Beside a certificate, a --key that is no template is the private key.
  const isOwn = key.length > 1 || key[0]?.startsWith("[") || (cert ?? certs) === undefined;
  const keyTemplate = isOwn ? context.takeKey() : undefined;
  const { bigints, collection, dateOrder, dates, firstNumber, keyColumn, numberRows, rowAsJson, timeZone, view } =
    flags;
  const refuse = (isWrong: boolean, message: string): void => {
    if (isWrong) throw new InvalidArgumentError(message);
  };
  const hasRows = rowAsJson === true || (keyTemplate ?? collection) !== undefined;
  refuse(
    (view ?? dates ?? bigints) !== undefined && collection === undefined,
    "--view, --dates and --bigints need --collection",
  );
  const typed = TYPE_FLAGS.flatMap((flag) => [...new Set(flags[flag])]);
  refuse(typed.length > 0 && !hasRows, "--numbers, --booleans and --strings need --collection, --key or --row-as-json");
  const twice = typed.find((name, i) => typed.includes(name, i + 1));
  refuse(twice !== undefined, `two flags give the column ${JSON.stringify(twice)} a type`);
  refuse((timeZone ?? dateOrder) !== undefined && dates === undefined, "--time-zone and --date-order need --dates");
  refuse(
    numberRows !== undefined && (keyTemplate ?? collection) === undefined,
    "--number-rows needs --collection or --key",
  );
  refuse(
    numberRows !== undefined && !/^[^.,]+$/.test(numberRows),
    "--number-rows needs the name of one field, such as id",
  );
  refuse(firstNumber !== undefined && numberRows === undefined, "--first-number needs --number-rows");
  if (keyTemplate === undefined) return collection === undefined ? flags : { ...flags, txn: true };
  refuse((keyColumn ?? collection) !== undefined, "specify only one of --key, --key-column and --collection");
  refuse(
    templateColumns(keyTemplate).length === 0,
    `--key needs an array with a column in braces, such as '["customer",{id}]'`,
  );
  return { ...flags, keyTemplate };
}

function zoneOf(zone: string): string {
  try {
    return new Temporal.ZonedDateTime(0n, zone).timeZoneId;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new InvalidArgumentError("expected a time zone such as UTC, Europe/Berlin or +01:00");
  }
}

function namesOf(list: string): string[] {
  return list.split(",");
}
