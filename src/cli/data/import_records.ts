/** `rutile ctl import --collection`: turns rows into the pairs of a collection's records. */
import { InvalidArgumentError } from "commander";
import { ToolError, utf8 } from "../../base/index.js";
import { ClientError } from "../../client/index.js";
import {
  type ClientConfig,
  CODINGS,
  CollectionLayout,
  type CollectionView,
  collectionsOf,
  fieldOf,
  findDefinition,
  keyModeOf,
  openCollection,
  type RecordShape,
  SECTION,
  shapeProblem,
  unlessInvalid,
  withJobs,
} from "../../client/internal.js";
import { arrayPrefixRange, quoteKey } from "../../format/codec/index.js";
import { type ColumnChoice, DataError, quoted, TYPE_FLAGS, withClient } from "../../tools/import_export/index.js";
import { DATE_EXPECTED, parseDate } from "../work/fields.js";

export interface RecordFlags {
  readonly collection?: string;
  readonly keyColumn?: string | undefined;
  readonly view?: CollectionView;
  readonly numbers?: readonly string[] | undefined;
  readonly booleans?: readonly string[] | undefined;
  readonly dates?: readonly string[] | undefined;
}

/** A string, or an integer that a number may not keep. */
const STRING_OR_LONG_INTEGER = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[:,[]\s*)(-?\d{16,})(?![\d.eE])/g;

const TYPE_NAMES = { strings: "a string", numbers: "a number", booleans: "a boolean", dates: "a Date" };

/** Returns undefined for a type that no column has. */
function typeOf(value: unknown): keyof typeof TYPE_NAMES | undefined {
  if (value instanceof Date) return "dates";
  return (["strings", "numbers", "booleans"] as const).find((type) => type === `${typeof value}s`);
}

/** Replaces the string at a path with its Date. */
function reviveDate(record: unknown, path: string): void {
  const text = fieldOf(record, path);
  if (text === undefined || text === null) return;
  const time = parseDate(`${text}`);
  if (time === undefined) throw new DataError(`${quoted(`${text}`)} in ${quoted(path)} is not ${DATE_EXPECTED}`);
  const dot = path.lastIndexOf(".");
  Object.assign((dot < 0 ? record : fieldOf(record, path.slice(0, dot))) as object, { [path.slice(dot + 1)]: time });
}

export class RecordImport {
  private creation: Promise<unknown> | undefined;
  private readonly layout: CollectionLayout;

  private constructor(
    name: string,
    shape: RecordShape,
    private readonly stored: Awaited<ReturnType<typeof findDefinition>>,
    private readonly flags: RecordFlags,
    private readonly first: Uint8Array | undefined,
  ) {
    // The keys of an import have no keyspace.
    this.layout = new CollectionLayout(name, shape, keyModeOf("V1", "txn", 0));
  }

  /** Reads the collection's definition. The flags must agree with it, or else give that of a new collection. */
  static async open(config: ClientConfig, name: string, flags: RecordFlags): Promise<RecordImport> {
    const [stored, [first]] = await withClient(config, async (client) => {
      const head = (...parts: string[]) =>
        client.transaction((txn) => txn.scan(withJobs({ ...arrayPrefixRange(parts), limit: 1 })).toArray());
      // In this order, the keys of a collection that another import creates meanwhile do not count as other keys.
      const others = await head(name);
      const definition = await findDefinition(collectionsOf(client), name);
      return [definition, definition ? await head(name, SECTION.record) : others] as const;
    });
    if (stored === undefined && first !== undefined) {
      const problem = `its prefix holds other keys, such as ${quoteKey(first.key)}`;
      throw new ToolError(`cannot create the collection ${quoted(name)}: ${problem}; choose another name`);
    }
    const key = flags.keyColumn?.split(",") ?? stored?.key;
    if (key === undefined) {
      throw new ToolError(
        `there is no collection ${quoted(name)}; to create it, name the field of its key with --key-column`,
      );
    }
    const shape = { key, view: flags.view ?? stored?.view ?? "json" };
    const problem = stored && shapeProblem(stored, shape);
    if (problem) throw new ToolError(`collection ${quoted(name)}: ${problem}; omit --key-column and --view`);
    if (flags.dates !== undefined && shape.view === "json") {
      throw new InvalidArgumentError("--dates needs a collection of the values view; JSON keeps dates as strings");
    }
    return new RecordImport(name, shape, stored, flags, first?.value);
  }

  get choice(): ColumnChoice {
    const records = {
      key: this.layout.shape.key,
      checkColumns: (names: readonly string[]) => this.checkColumns(names),
      pairOf: (json: string) => this.pairOf(json),
    };
    return { records, rowAsJson: true, keyColumn: undefined };
  }

  /** Creates the collection if it is new. Call it before the first write, so that a bad file creates nothing. */
  async create(config: ClientConfig): Promise<void> {
    const { name, shape } = this.layout;
    if (this.stored !== undefined) return;
    this.creation ??= withClient(config, (client) =>
      openCollection(collectionsOf(client), CODINGS[shape.view], name, { key: shape.key }),
    );
    await this.creation;
  }

  /**
   * A table has no types, and the schema is not stored, so the first record stands in for it. Otherwise a forgotten
   * flag would write the record "7" beside the record 7.
   */
  private checkColumns(names: readonly string[]): void {
    const { first, flags, layout } = this;
    const record = first && unlessInvalid(() => layout.decode(layout.records.start, first));
    for (const name of names) {
      const stored = typeOf(fieldOf(record, name));
      const given = TYPE_FLAGS.find((flag) => flags[flag]?.includes(name)) ?? "strings";
      if (stored === undefined || stored === given) continue;
      const fix = stored === "strings" ? `omit it from --${given}` : `add it to --${stored}`;
      throw new DataError(
        `${quoted(name)} is ${TYPE_NAMES[stored]} in the collection's first record, but would be ` +
          `${TYPE_NAMES[given]} here; ${fix}, or import JSON to store another type`,
      );
    }
  }

  /** Throws DataError if the record fits neither the key nor an index. */
  private pairOf(json: string): { key: Uint8Array; value: Uint8Array } {
    const { layout } = this;
    try {
      const version = layout.versionOf("the record", { value: this.bytesOf(json), expiry: undefined });
      for (const index of this.stored?.indexes ?? []) if (index.state !== "dropping") layout.entryKeys(index, version);
      if (version.parts.some((part) => Number.isInteger(part) && !Number.isSafeInteger(part))) {
        throw new DataError("the key has more digits than a number keeps; write it as a string");
      }
      return { key: version.key, value: version.bytes };
    } catch (error) {
      throw error instanceof ClientError ? new DataError(error.withoutRemedy) : error;
    }
  }

  private bytesOf(json: string): Uint8Array {
    if (this.layout.shape.view === "json") return utf8(json);
    for (const [, digits] of json.matchAll(STRING_OR_LONG_INTEGER)) {
      if (digits !== undefined && `${Number(digits)}` !== digits)
        throw new DataError(`${digits} has more digits than a number keeps; write it as a string`);
    }
    const record: unknown = JSON.parse(json);
    for (const path of this.flags.dates ?? []) reviveDate(record, path);
    return this.layout.coding.bytes("the record", record);
  }
}
