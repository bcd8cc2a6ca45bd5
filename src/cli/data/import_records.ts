/** `rutile ctl import --collection`: turns rows into the pairs of a collection's records. */
import { InvalidArgumentError } from "commander";
import { ToolError } from "../../base/index.js";
import { type Client, ClientError } from "../../client/index.js";
import {
  type BulkWrites,
  type ClientConfig,
  CODINGS,
  CollectionLayout,
  type CollectionView,
  collectionsOf,
  type Definition,
  findDefinition,
  keyModeOf,
  openCollection,
  type StoredIndex,
  shapeProblem,
  unlessInvalid,
  withJobs,
} from "../../client/internal.js";
import { arrayPrefixRange, quoteKey } from "../../format/codec/index.js";
import {
  type ColumnChoice,
  DataError,
  type DataPair,
  looseName,
  quoted,
  withClient,
} from "../../tools/import_export/index.js";
import type { DateChoice } from "../work/fields.js";
import { KnownField } from "./known_fields.js";
import { RecordMaker } from "./record_maker.js";

export interface RecordFlags extends ColumnChoice, DateChoice {
  readonly collection?: string;
  readonly view?: CollectionView;
}

/** How many of a collection's first records show the types of its fields. */
const SAMPLED_MAX = 32;

interface Sample {
  readonly records: readonly unknown[];
  /** The first part of the greatest key. */
  readonly lastKey: unknown;
  readonly isEmpty: boolean;
}

/** Reads the first records and the last, and those at both ends of each index, because its values sort by type. */
function sampleOf(client: Client, layout: CollectionLayout, indexes: readonly StoredIndex[]): Promise<Sample> {
  return client.transaction(async (txn) => {
    const scan = (range: { start: Uint8Array; end: Uint8Array }, limit: number, reverse = false) =>
      txn.scan(withJobs({ start: range.start, end: range.end, limit, reverse })).toArray();
    const [first, last] = await Promise.all([scan(layout.records, SAMPLED_MAX), scan(layout.records, 1, true)]);
    const ends = indexes.flatMap(({ name }) =>
      [false, true].map((reverse) => scan(layout.entriesOf(name), 1, reverse)),
    );
    const owners = (await Promise.all(ends))
      .flat()
      .map(({ key, value }) => unlessInvalid(() => layout.ownerOf(key, value)));
    const indexed = await txn.batchGet(owners.flatMap((parts) => (parts ? [layout.recordKey(parts)] : [])));
    const values = [...indexed, ...[...first, ...last].map(({ value }) => value)];
    const records = values.map((value) => value && unlessInvalid(() => layout.decode(layout.records.start, value)));
    return { records, lastKey: last[0] && layout.partsOf(last[0].key)[0], isEmpty: first.length === 0 };
  });
}

export class RecordImport {
  private readonly maker: RecordMaker;

  /** `definition`: undefined while the collection does not exist. */
  private constructor(
    private readonly layout: CollectionLayout,
    private definition: Definition | undefined,
    private readonly indexes: readonly StoredIndex[],
    private readonly sample: Sample,
    private readonly flags: RecordFlags,
  ) {
    const { key, view } = layout.shape;
    const record = new KnownField(view === "values");
    for (const path of key) record.addIndexed(path);
    const indexed = new Set(indexes.flatMap(({ on }) => on.map(({ field }) => record.addIndexed(field))));
    for (const stored of sample.records) record.learn(stored);
    this.maker = new RecordMaker(record, indexed, { ...flags, view });
  }

  /** Reads the collection's definition. The flags must agree with it, or else give that of a new collection. */
  static open(config: ClientConfig, name: string, flags: RecordFlags): Promise<RecordImport> {
    return withClient(config, async (client) => {
      // In this order, the keys of a collection that another import creates meanwhile do not count as other keys.
      const [other] = await client.transaction((txn) =>
        txn.scan(withJobs({ ...arrayPrefixRange([name]), limit: 1 })).toArray(),
      );
      const stored = await findDefinition(collectionsOf(client), name);
      if (stored === undefined && other !== undefined) {
        const problem = `its prefix holds other keys, such as ${quoteKey(other.key)}`;
        throw new ToolError(`cannot create the collection ${quoted(name)}: ${problem}; choose another name`);
      }
      const key = flags.keyColumn?.split(",") ?? stored?.key ?? flags.numberRows?.split(",");
      if (key === undefined) {
        const fix = "to create it, name the field of its key with --key-column, or pass --number-rows id";
        throw new ToolError(`there is no collection ${quoted(name)}; ${fix}`);
      }
      // --key-column may spell the stored key as the file does.
      const isStoredKey = stored !== undefined && looseName(stored.key.join(".")) === looseName(key.join("."));
      const shape = { key: isStoredKey ? stored.key : key, view: flags.view ?? stored?.view ?? "json" };
      const problem = stored && shapeProblem(stored, shape);
      if (problem) throw new ToolError(`collection ${quoted(name)}: ${problem}; omit --key-column and --view`);
      if (flags.bigints !== undefined && shape.view === "json") {
        throw new InvalidArgumentError(
          "--bigints needs a collection of the values view; in JSON, --numbers keeps all digits",
        );
      }
      // The keys of an import have no keyspace.
      const layout = new CollectionLayout(name, shape, keyModeOf("V1", "txn", 0));
      const indexes = stored?.indexes.filter(({ state }) => state !== "dropping") ?? [];
      return new RecordImport(layout, stored, indexes, await sampleOf(client, layout, indexes), flags);
    });
  }

  get choice(): ColumnChoice {
    const records: ColumnChoice["records"] = {
      key: this.layout.shape.key,
      pairOf: (json, table, notes) => this.pairOf(this.maker.recordOf(json, table, notes)),
      end: (notes) => this.maker.end(notes),
    };
    return { records, rowAsJson: true, keyColumn: undefined };
  }

  /** Reads a file until it has had every name that the flags give a type, so that a mistyped one writes nothing. */
  async preview(batches: AsyncIterable<unknown>): Promise<void> {
    if (this.maker.hasSeenTyped) return;
    for await (const _ of batches) if (this.maker.hasSeenTyped) return;
  }

  /**
   * Throws DataError if the number of a row is the key of another record, as it is for a second file. An equal record
   * is no obstacle, so that an import can be repeated or resumed. `firstChange` finds a pair that changes a key.
   */
  async checkNumbers(firstChange: () => Promise<DataPair | undefined>): Promise<void> {
    const { firstNumber, numberRows } = this.flags;
    const { isEmpty, lastKey } = this.sample;
    const isInKey = this.layout.shape.key.some((field) => looseName(field) === looseName(numberRows ?? ""));
    const pair = isInKey && firstNumber === undefined && !isEmpty ? await firstChange() : undefined;
    if (pair === undefined) return;
    const next = Number.isSafeInteger(lastKey) && this.layout.shape.key.length === 1 ? ` ${Number(lastKey) + 1}` : "";
    const fix = `to add the rows, pass --first-number${next}; to replace the records, pass --first-number 1`;
    throw new DataError(`the number of this row is the key of another record; ${fix}`, pair);
  }

  /**
   * Creates the collection if it is new, and lets its deletion end the import. Call it before the first write, so that
   * a bad file creates nothing.
   */
  async begin(config: ClientConfig, bulk: BulkWrites): Promise<void> {
    const { name, shape } = this.layout;
    while (this.definition === undefined) {
      this.definition = await withClient(config, async (client) => {
        await openCollection(collectionsOf(client), CODINGS[shape.view], name, { key: shape.key });
        return findDefinition(collectionsOf(client), name);
      });
    }
    bulk.noteStored(name, this.definition);
  }

  /** Throws DataError if the record fits neither the key nor an index. */
  private pairOf(record: unknown): { key: Uint8Array; value: Uint8Array } {
    const { layout } = this;
    try {
      const version = layout.encode("the record", record, undefined);
      for (const index of this.indexes) layout.entryKeys(index, version);
      return { key: version.key, value: version.bytes };
    } catch (error) {
      throw error instanceof ClientError ? new DataError(error.withoutRemedy) : error;
    }
  }
}
