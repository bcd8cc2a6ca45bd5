/** `rutile ctl collection`: the collections of `db.json.collection()`, their records and their indexes. */
import { type Command, InvalidArgumentError } from "commander";
import type { Client, PassProgress } from "../../client/index.js";
import {
  CODINGS,
  checkIndex,
  collectionNames,
  collectionsOf,
  FIELD_OPTIONS,
  type FieldShape,
  openCollection,
  type StoredCollection,
  type StoredIndex,
  storedCollection,
} from "../../client/internal.js";
import { countFrom } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import type { Row } from "../ctl/output.js";
import { listOption } from "../repeats.js";
import { jsonLine, storedJsonLine } from "./json_lines.js";
import { equalOption, FlagValues, noSuchCollection } from "./record_ranges.js";

const HELP = `
A value has the type of its field. If the field has several types, write 7, 7n, true, 0x00ff, or '"7"' for a string.
In the output, a Date is its ISO string, a Set an array, a Map an object, and bytes are base64.

Examples:
  rutile ctl collection                              list all collections, with their indexes
  rutile ctl collection scan customer                print all records, one on each line
  rutile ctl collection scan customer --index status --equal active --start 2026-01 --end 2026-02
  rutile ctl collection get customer 7
  rutile ctl collection count customer --index status --equal active
  rutile ctl collection create-index ticket title --on tenant --on title:fold --unique
  rutile ctl collection check customer --repair      compare the indexes with the records, and correct them`;

interface ScanFlags {
  readonly index?: string;
  readonly equal?: readonly string[];
  readonly start?: string;
  readonly end?: string;
  readonly startsWith?: string;
  readonly limit?: number;
  readonly reverse?: boolean;
}

interface IndexFlags {
  readonly on: readonly FieldShape[];
  readonly unique?: boolean;
  readonly covering?: boolean;
}

/** A build that takes longer reports its progress at this interval. */
const PROGRESS_MS = 5000;

const ON_HELP = `the next field of the index, with any of ${FIELD_OPTIONS.map((it) => `:${it}`).join(", ")} after it`;

/** Reads a field as `list` prints it. A name with a colon is written as a JSON string. */
function fieldShapeOf(text: string): FieldShape {
  const [, name = "", rest = ""] = /^("[^"\\]*"|[^:]*)(.*)$/s.exec(text) ?? [];
  const [before, ...options] = rest.split(":");
  if (before !== "" || !options.every((option) => FIELD_OPTIONS.some((it) => it === option)))
    throw new InvalidArgumentError(`Expected ${ON_HELP}. Put a name with a colon in double quotes.`);
  return { field: name.replace(/^"(.*)"$/s, "$1"), ...Object.fromEntries(options.map((option) => [option, true])) };
}

/** Adds the commands to `ctl`. */
export function addCollectionCommands(ctl: Command, context: CtlContext): void {
  const group = ctl
    .command("collection")
    .description("lists collections, prints their records, and manages their indexes")
    .addHelpText("after", HELP);
  const named = (name: string, description: string): Command =>
    group.command(name).description(description).argument("<collection>", "the collection's name");
  const on = (name: string, work: (found: StoredCollection) => Promise<void>): Promise<void> =>
    context.withClient(async (client) => {
      const found = await storedCollection(collectionsOf(client), name);
      if (found === undefined) throw noSuchCollection(name);
      await work(found);
    });
  group
    .command("list", { isDefault: true })
    .description("lists all collections, with their indexes and the number of their records")
    .option("--limit <count>", "most collections", countFrom(1), 100)
    .action(({ limit }: { limit: number }) =>
      context.withClient(async (client) => void (await context.printUpTo(limit, collectionRows(client)))),
    );
  const ranged = (name: string, description: string): Command =>
    named(name, description)
      .option("--index <name>", "go by this index")
      .addOption(equalOption("the value of the next field of the key or index"))
      .option("--start <value>", "the first value of the field after those of --equal")
      .option("--end <value>", "the end of that field's range, exclusive")
      .option("--starts-with <text>", "how the values of that field begin")
      .option("--limit <count>", "most records (default: all)", countFrom(0));
  named("get", "prints a record as JSON; exit code 1 if there is none")
    .argument("<value...>", "one value for each field of the key")
    .option("--index <name>", "the values are those of this unique index")
    .action((name: string, texts: string[], { index }: ScanFlags) =>
      on(name, (found) => printRecord(context, found, texts, index)),
    );
  ranged("count", "prints the number of records in a range").action((name: string, flags: ScanFlags) =>
    on(name, async (found) => {
      const [order, range] = await rangeOf(found, flags);
      const count = await order.count(range);
      context.printOne(`${count}`, { count });
    }),
  );
  ranged("scan", "prints records as JSON Lines, in the order of their keys or of an index")
    .option("--reverse", "from the last record to the first")
    .action((name: string, flags: ScanFlags) => on(name, (found) => printRecords(context, found, flags)));
  named("check", "compares the indexes with the records; exit code 1 if one is wrong")
    .option("--repair", "correct the indexes, while programs continue to write")
    .action((name: string, { repair = false }: { repair?: boolean }) =>
      on(name, (found) => checkIndexes(context, found, repair)),
    );
  named("create-index", "builds an index while programs write; after an interruption, the same command resumes")
    .argument("<index>", "the index's name")
    .addOption(listOption("--on <field>", ON_HELP, fieldShapeOf).makeOptionMandatory())
    .option("--unique", "refuse a record if another has the same values")
    .option("--covering", "keep each record in its entries")
    .action((name: string, index: string, flags: IndexFlags) =>
      on(name, (found) => createIndex(context, found, index, flags)),
    );
  named("drop-index", "removes an index; a program that declares it builds it again when it starts")
    .argument("<index>", "the index's name")
    .action((name: string, index: string) =>
      on(name, async ({ collection }) => {
        if (await collection.dropIndex(index)) context.printOne("ok", { ok: true });
        else context.missing("the collection has no such index", { found: false });
      }),
    );
}

function indexText({ covering, name, on, state, unique }: StoredIndex): string {
  const fields = on.map(({ field, ...options }) => [field, ...Object.keys(options)].join(":"));
  const marks = [unique && "unique", covering && "covering", state !== "ready" && state].filter(Boolean);
  return [`${name}(${fields.join(" ")})`, ...marks].join(" ");
}

async function* collectionRows(client: Client): AsyncGenerator<Row> {
  const host = collectionsOf(client);
  for await (const name of collectionNames(host)) {
    const found = await storedCollection(host, name);
    if (found === undefined) continue;
    const { indexes, key, view } = found.definition;
    yield { collection: name, view, key, records: await found.collection.count(), indexes: indexes.map(indexText) };
  }
}

async function rangeOf(found: StoredCollection, { end, equal = [], index, start, ...rest }: ScanFlags) {
  const values = new FlagValues(found, index);
  await values.fix(equal);
  const [from, to] = await Promise.all([start, end].map((text) => (text === undefined ? text : values.next(text))));
  return [values.order, { ...rest, equal: values.equal, start: from, end: to }] as const;
}

const lineFor = ({ definition }: StoredCollection) => (definition.view === "json" ? storedJsonLine : jsonLine);

async function printRecords(context: CtlContext, found: StoredCollection, flags: ScanFlags): Promise<void> {
  const [order, range] = await rangeOf(found, flags);
  await context.printLines(order.scan(range), lineFor(found));
}

async function printRecord(
  context: CtlContext,
  found: StoredCollection,
  texts: readonly string[],
  index: string | undefined,
): Promise<void> {
  const { collection } = found;
  const values = new FlagValues(found, index);
  await values.fix(texts);
  const record = await (index === undefined ? collection : collection.index(index)).get(values.equal);
  if (record === undefined) context.missing("not found", { found: false });
  else await context.printLine(lineFor(found)(record));
}

async function createIndex(
  context: CtlContext,
  { collection: { name }, definition: { key, view }, store }: StoredCollection,
  index: string,
  declared: IndexFlags,
): Promise<void> {
  let notedMs = performance.now();
  const onProgress = ({ done, total }: PassProgress): void => {
    if (performance.now() - notedMs < PROGRESS_MS) return;
    notedMs = performance.now();
    context.note(`${done} of ${total} records are indexed`);
  };
  const opened = await openCollection(store.host, CODINGS[view], name, {
    key,
    indexes: { [index]: declared },
    onProgress,
  });
  // No schema knows the fields, so a misspelt one shows only as an index without entries.
  const entries = await opened.index(index).count();
  context.printOne(`ok: the index has ${entries} ${entries === 1 ? "entry" : "entries"}`, { ok: true, entries });
}

async function checkIndexes(
  context: CtlContext,
  { definition, store }: StoredCollection,
  repairs: boolean,
): Promise<void> {
  const rows: Row[] = [];
  const notes: string[] = [];
  for (const index of definition.indexes) {
    const { name, state } = index;
    const { entries, firstError, missing, stale, unfit } =
      state === "ready" ? await checkIndex(store, index, repairs) : ({} as Record<string, undefined>);
    const isRepaired = repairs && !unfit;
    const result = stale || missing || unfit ? (isRepaired ? "repaired" : "wrong") : state === "ready" ? "ok" : state;
    rows.push({ index: name, entries, stale, missing, unfit, result });
    if (firstError !== undefined) notes.push(firstError.withoutRemedy);
  }
  context.print(rows);
  for (const note of notes) context.note(note);
  if (!rows.some(({ result }) => result === "wrong")) return;
  context.note(
    repairs ? "change or delete the unfit records, and run the command again" : "to correct the indexes, pass --repair",
  );
  context.answerNo();
}
