/**
 * Random tables: columns of all types, each kind of key, indexes of any shape, partitions, generated
 * columns, changes of the schema after the first rows, and rows in both formats.
 */
import type { Prng } from "../../../../src/base/index.js";
import { COLUMN_TYPES, type ColumnType, INT, INTEGER_TYPES, SMALLINT } from "./columns.js";

export interface Column {
  readonly name: string;
  readonly type: ColumnType;
  /** What follows the type of a generated column. */
  readonly generated?: string;
}

export interface Index {
  /** As a hint names it. */
  readonly name: string;
  readonly columns: readonly Column[];
  readonly isUnique: boolean;
}

/** Literals by the name of their column. */
export type TableRow = Readonly<Record<string, string>>;

export interface Statement {
  readonly sql: string;
  /** The format of the rows that it writes. */
  readonly format: 1 | 2;
}

export interface Table {
  readonly name: string;
  /** Every table has `id`, which is unique, and `part`, which is 0 to 3. */
  readonly columns: readonly Column[];
  /** The primary key comes first, if there is one. */
  readonly indexes: readonly Index[];
  readonly primary: readonly Column[];
  /** What was inserted; a row that repeats a unique key was ignored. */
  readonly rows: readonly TableRow[];
  /** What makes and fills it. */
  readonly statements: readonly Statement[];
  /** It has hundreds of further columns, all NULL. */
  readonly isWide: boolean;
  /** It has rows of format 1, and a clustered key with a text, of which the key holds only weights. */
  readonly hasOldRowsUnderWeights: boolean;
  /** What kind of table it is, for the summary of a run. */
  readonly traits: readonly string[];
}

export interface TableOptions {
  readonly hasExtremes: boolean;
  /** Absent: any size, mostly a small one. */
  readonly rows?: number;
  readonly columnsMin: number;
}

/**
 * Numbers of rows at which something begins or ends: the column kernel (16), TiKV's growing batches (32,
 * 96, 224, 480, 992), TiDB's pages (128, 256), and the store's batches (1,024).
 */
export const SMALL_EDGES = [1, 2, 16, 16, 32, 32, 64, 96];
const LARGE_EDGES = [128, 224, 256, 480, 992, 1024, 1024, 2048];
const KEYS = ["no key", "integer key", "integer key", "clustered key", "nonclustered key"] as const;
const COLUMNS_MORE = 7;
/** Ids of columns above 255 make the new format of rows use wider ones. */
const FILLERS = 260;
const WIDE = "more than 255 columns";

const ID: Column = { name: "id", type: INT };
const PART: Column = { name: "part", type: SMALLINT };

function sizeOf(prng: Prng): number {
  if (prng.ratio(1, 3)) return prng.range(3, 40);
  return prng.pick(prng.ratio(1, 16) ? LARGE_EDGES : SMALL_EDGES) + prng.range(-1, 2);
}

/** Returns a literal of a type, never NULL. */
export function literalOf(prng: Prng, type: ColumnType, hasExtremes: boolean): string {
  const isExtreme = hasExtremes && type.extremes.length > 0 && prng.ratio(1, 3);
  return prng.pick(isExtreme ? type.extremes : type.values);
}

class TableMaker {
  private readonly columns: Column[] = [ID, PART];
  private readonly indexes: Index[] = [];
  private readonly rows: TableRow[] = [];
  private readonly statements: Statement[] = [];
  private readonly traits = new Set<string>();
  private primary: readonly Column[] = [];
  /** Each unique key has to have it. */
  private partitionedBy: Column | undefined;
  /** Columns whose values hardly repeat, so that a unique key lets the table reach its size. */
  private readonly spread = new Set<Column>();
  private readonly formats: readonly Statement["format"][];

  constructor(
    private readonly prng: Prng,
    private readonly name: string,
    private readonly options: TableOptions,
  ) {
    this.formats = prng.pick([[2], [2], [2], [1], [1, 2]] as const);
  }

  make(): Table {
    const { name, prng } = this;
    const size = this.options.rows ?? sizeOf(prng);
    this.create(size);
    const early = prng.ratio(1, 3) ? prng.below(size + 1) : size;
    this.insert(early);
    if (early < size) this.alter();
    this.insert(size - early);
    if (size >= 1023) this.traits.add("about 1,024 rows or more");
    const { columns, indexes, primary, rows, statements } = this;
    const [traits, isWide] = [[...this.traits], this.traits.has(WIDE)];
    const hasOldRowsUnderWeights =
      this.formats.includes(1) && this.traits.has("clustered key") && primary.some(({ type }) => type.kind === "text");
    const kind = { traits, isWide, hasOldRowsUnderWeights };
    return { name, columns, indexes, primary, rows, statements, ...kind };
  }

  private create(size: number): void {
    const { columns, prng } = this;
    const count = this.options.columnsMin + prng.below(COLUMNS_MORE);
    for (let i = 0; i < count; i++) columns.push({ name: `c${i}`, type: prng.pick(COLUMN_TYPES) });
    const key = prng.pick(KEYS);
    this.traits.add(key);
    if (key === "integer key") {
      this.primary = [prng.ratio(1, 4) ? ID : { name: "k", type: prng.pick(INTEGER_TYPES) }];
      if (this.primary[0] !== ID) columns.push(...this.primary);
    }
    prng.shuffle(columns);
    const partitions = prng.ratio(1, 5) ? this.partitions() : "";
    const keys = key === "no key" ? [] : [this.primaryKey(key === "nonclustered key")];
    if (prng.ratio(1, 4)) this.generate();
    for (let i = prng.range(1, 4); i > 0; i--) keys.push(this.secondaryKey());
    for (const index of this.indexes.filter(({ isUnique }) => isUnique)) {
      const last = index.columns.findLast(({ type }) => type.nth !== undefined);
      if (last !== undefined && (size > 40 || prng.ratio(1, 2))) this.spread.add(last);
    }
    const lines = columns.map((column) => this.definitionOf(column));
    if (size <= 40 && prng.ratio(1, 40)) {
      lines.unshift(...Array.from({ length: FILLERS }, (_, i) => `f${i} tinyint`));
      this.traits.add(WIDE);
    }
    this.add(`create table ${this.name} (${[...lines, ...keys].join(", ")})${partitions}`);
  }

  private partitions(): string {
    const { prng } = this;
    this.partitionedBy = this.primary[0] ?? prng.pick([ID, PART]);
    this.traits.add("partitions");
    const { name } = this.partitionedBy;
    if (prng.ratio(1, 2)) return ` partition by hash (${name}) partitions ${prng.range(2, 5)}`;
    const parts = ["(2)", "(20)", "maxvalue"].map((end, i) => `partition p${i} values less than ${end}`);
    return ` partition by range (${name}) (${parts.join(", ")})`;
  }

  private definitionOf(column: Column): string {
    const isRequired = this.primary.includes(column) || column === ID || column === PART;
    const rest = column.generated ?? (isRequired ? "not null" : "null");
    return `${column.name} ${column.type.sql} ${rest}`;
  }

  /** Returns one to three columns that an index may have, and those that it must have, in any order. */
  private someColumns(required: readonly (Column | undefined)[]): Column[] {
    const { prng } = this;
    const ordered = this.columns.filter(({ type }) => type.hasOrder);
    prng.shuffle(ordered);
    const all = new Set([...ordered.slice(0, prng.range(1, 4)), ...required]);
    const chosen = [...all].filter((column) => column !== undefined);
    prng.shuffle(chosen);
    return chosen;
  }

  private partsOf(columns: readonly Column[]): string {
    const { prng } = this;
    const parts = columns.map(({ name, type }) => {
      if (type.prefix !== "must" && (type.prefix !== "may" || prng.ratio(2, 3))) return name;
      this.traits.add("a prefix in an index");
      return `${name}(${prng.range(1, 5)})`;
    });
    return `(${parts.join(", ")})`;
  }

  private primaryKey(isNonclustered: boolean): string {
    if (this.primary.length === 0) this.primary = this.someColumns([this.partitionedBy]);
    this.indexes.push({ name: "`primary`", columns: this.primary, isUnique: true });
    return `primary key ${this.partsOf(this.primary)} ${isNonclustered ? "non" : ""}clustered`;
  }

  private secondaryKey(mayBeUnique = true): string {
    const { primary, prng } = this;
    const isUnique = mayBeUnique && prng.ratio(1, 3);
    const ofKey = primary.length > 0 && prng.ratio(1, 3) ? prng.pick(primary) : undefined;
    const columns = this.someColumns([ofKey, isUnique ? this.partitionedBy : undefined]);
    const name = `i${this.indexes.length}`;
    this.indexes.push({ name, columns, isUnique });
    if (isUnique) this.traits.add("a unique index");
    if (columns.slice(0, -1).some((column) => primary.includes(column))) {
      this.traits.add("a key column inside an index");
    }
    return `${isUnique ? "unique " : ""}key ${name} ${this.partsOf(columns)}`;
  }

  /** Adds a column that copies another, or computes from `id` and `part`. */
  private generate(): void {
    const { prng } = this;
    const source = prng.pick(this.columns);
    const [type, expression] = prng.ratio(2, 3) ? [source.type, source.name] : [INT, "part - id"];
    const storage = prng.pick(["virtual", "stored"]);
    this.traits.add(`a ${storage} generated column`);
    this.columns.push({ name: "g", type, generated: `as (${expression}) ${storage}` });
  }

  /** Changes the schema, so that the rows so far lack a column, or have one too many. */
  private alter(): void {
    const { columns, name, prng } = this;
    const isUsed = (column: Column): boolean =>
      !column.name.startsWith("c") ||
      this.indexes.some((index) => index.columns.includes(column)) ||
      columns.some(({ generated }) => generated?.includes(`(${column.name})`));
    const unused = columns.findIndex((column) => !isUsed(column));
    if (unused >= 0 && prng.ratio(1, 3)) {
      this.add(`alter table ${name} drop column ${columns.splice(unused, 1)[0]?.name}`);
      this.traits.add("a dropped column");
    }
    for (let i = prng.range(1, 3); i > 0; i--) {
      const type = prng.pick(COLUMN_TYPES);
      const literal = literalOf(prng, type, this.options.hasExtremes);
      // A default is a plain literal that fits its column, and long types have none.
      const isPlain = type.hasOrder && type.prefix !== "must" && type.values.includes(literal);
      const rest = isPlain && prng.ratio(2, 3) ? `default ${literal}` : "";
      const place = prng.pick(["", "first", "after id"]);
      columns.push({ name: `a${i}`, type });
      this.add(`alter table ${name} add column a${i} ${type.sql} null ${rest} ${place}`);
    }
    this.traits.add("an added column");
    if (prng.ratio(1, 2)) return;
    this.add(`alter table ${name} add ${this.secondaryKey(false)}`);
    this.traits.add("an added index");
  }

  private valueOf(column: Column, n: number): string {
    const { prng } = this;
    const { type } = column;
    if (column === ID) return String(n - 5);
    if (column === PART) return String(prng.below(4));
    if (!this.primary.includes(column) && prng.ratio(1, 6)) return "null";
    if (type.nth === undefined) return literalOf(prng, type, this.options.hasExtremes);
    if (!this.spread.has(column)) {
      // A large table has many groups and few long values.
      const isUsual = n < 64 || prng.ratio(1, 8);
      return isUsual ? literalOf(prng, type, this.options.hasExtremes) : type.nth(prng.below(n));
    }
    return n < 12 ? literalOf(prng, type, this.options.hasExtremes) : type.nth(n);
  }

  private insert(count: number): void {
    const columns = this.columns.filter(({ generated }) => generated === undefined);
    const names = columns.map(({ name }) => name);
    for (const [i, format] of this.formats.entries()) {
      const share = Math.floor((count + i) / this.formats.length);
      const rows = Array.from({ length: share }, (_, n) =>
        Object.fromEntries(columns.map((column) => [column.name, this.valueOf(column, this.rows.length + n)])),
      );
      if (share === 0) continue;
      this.rows.push(...rows);
      const tuples = rows.map((row) => `(${Object.values(row).join(", ")})`);
      this.add(`insert ignore into ${this.name} (${names}) values ${tuples.join(", ")}`, format);
      this.traits.add(`rows of format ${format}`);
    }
  }

  private add(sql: string, format: Statement["format"] = 2): void {
    this.statements.push({ sql, format });
  }
}

export function randomTable(prng: Prng, name: string, options: TableOptions): Table {
  return new TableMaker(prng, name, options).make();
}
