/** `rutile ctl collection`: the collections of `db.json.collection()`, their records and their indexes. */
import { type Command, InvalidArgumentError } from "commander";
import { ToolError } from "../../base/index.js";
import { type Client, type KeyPart, UndecodableError } from "../../client/index.js";
import {
  checkIndex,
  collectionNames,
  collectionsOf,
  fieldOf,
  type StoredCollection,
  type StoredIndex,
  storedCollection,
} from "../../client/internal.js";
import { parseArrayKey } from "../../format/codec/index.js";
import { countFrom } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import type { Row } from "../ctl/output.js";
import { listOption } from "../repeats.js";
import { DATE_EXPECTED, parseDate } from "./fields.js";
import { jsonLine, storedJsonLine } from "./json_lines.js";

const HELP = `
A value has the type of its field. If the field has several types, write 7, 7n, true, 0x00ff, or '"7"' for a string.
In the output, a Date is its ISO string, a Set an array, a Map an object, and bytes are base64.

Examples:
  rutile ctl collection                              list all collections, with their indexes
  rutile ctl collection scan customer                print all records, one on each line
  rutile ctl collection scan customer --index status --equal active --start 2026-01 --end 2026-02
  rutile ctl collection check customer --repair      compare the indexes with the records, and correct them`;

interface ScanFlags {
  readonly index?: string;
  readonly equal?: readonly string[];
  readonly start?: string;
  readonly end?: string;
  readonly limit?: number;
  readonly reverse?: boolean;
}

type FieldValue = KeyPart | Date;

/** A year or a month stands for its first day. */
const PERIOD = /^\d{4}(-\d\d)?$/;

function typeName(value: unknown): string {
  if (value instanceof Date) return DATE_EXPECTED;
  return value instanceof Uint8Array ? "bytes such as 0x00ff" : `a ${typeof value}`;
}

/**
 * `ends` holds the first and the last value of a field. Values sort by type, so if these two have one type, a value of
 * another type would silently select all records or none.
 */
function fieldValueOf(text: string, field: string | undefined, ends: readonly unknown[]): FieldValue {
  const [part, another] = parseArrayKey(`[${text}]`) ?? [];
  const spelled = part === undefined || another !== undefined ? text : part;
  const [type, lastType = type] = ends.filter((end) => end !== undefined).map(typeName);
  if (type === undefined || type !== lastType) return spelled;
  const date = parseDate(PERIOD.test(text) ? `${text}-01-01`.slice(0, 10) : text);
  const integer = /^-?\d+$/.test(text) ? BigInt(text) : undefined;
  const value = [spelled, text, date, integer].find((it) => it !== undefined && typeName(it) === type);
  if (value !== undefined) return value;
  throw new InvalidArgumentError(`the field ${JSON.stringify(field)} needs ${type}, not ${JSON.stringify(text)}`);
}

/** Adds the commands to `ctl`. */
export function addCollectionCommands(ctl: Command, context: CtlContext): void {
  const group = ctl
    .command("collection")
    .description("lists collections, prints their records, and checks their indexes")
    .addHelpText("after", HELP);
  const named = (name: string, description: string): Command =>
    group.command(name).description(description).argument("<collection>", "the collection's name");
  const on = (name: string, work: (found: StoredCollection) => Promise<void>): Promise<void> =>
    context.withClient(async (client) => {
      const found = await storedCollection(collectionsOf(client), name);
      if (found === undefined)
        throw new ToolError(`there is no collection ${JSON.stringify(name)}; see rutile ctl collection`);
      await work(found);
    });
  group
    .command("list", { isDefault: true })
    .description("lists all collections, with their indexes and the number of their records")
    .option("--limit <count>", "most collections", countFrom(1), 100)
    .action(({ limit }: { limit: number }) =>
      context.withClient(async (client) => void (await context.printUpTo(limit, collectionRows(client)))),
    );
  named("scan", "prints records as JSON Lines, in the order of their keys or of an index")
    .option("--index <name>", "go by this index")
    .addOption(listOption("--equal <value>", "the value of the next field of the key or index", (text) => text))
    .option("--start <value>", "the first value of the field after those of --equal")
    .option("--end <value>", "the end of that field's range, exclusive")
    .option("--limit <count>", "most records (default: all)", countFrom(0))
    .option("--reverse", "from the last record to the first")
    .action((name: string, flags: ScanFlags) => on(name, (found) => printRecords(context, found, flags)));
  named("check", "compares the indexes with the records; exit code 1 if one is wrong")
    .option("--repair", "correct the indexes, while programs continue to write")
    .action((name: string, { repair = false }: { repair?: boolean }) =>
      on(name, (found) => checkIndexes(context, found, repair)),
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

async function printRecords(
  context: CtlContext,
  { collection, definition }: StoredCollection,
  { end, equal: texts = [], index, start, ...rest }: ScanFlags,
): Promise<void> {
  const order = index === undefined ? collection : collection.index(index);
  const fields = definition.indexes.find(({ name }) => name === index)?.on.map(({ field }) => field) ?? definition.key;
  const equal: FieldValue[] = [];
  const nextValue = async (text: string): Promise<FieldValue> => {
    const field = fields[equal.length];
    const ends: unknown[] = [];
    for (const reverse of field === undefined ? [] : [false, true]) {
      try {
        for await (const record of order.scan({ equal, limit: 1, reverse })) ends.push(fieldOf(record, `${field}`));
      } catch (error) {
        // The record may lie outside the range that is printed.
        if (!(error instanceof UndecodableError)) throw error;
      }
    }
    return fieldValueOf(text, field, ends);
  };
  for (const text of texts) equal.push(await nextValue(text));
  const [from, to] = await Promise.all([start, end].map((text) => (text === undefined ? text : nextValue(text))));
  await context.printLines(
    order.scan({ ...rest, equal, start: from, end: to }),
    definition.view === "json" ? storedJsonLine : jsonLine,
  );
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
