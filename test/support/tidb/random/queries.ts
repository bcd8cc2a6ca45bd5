/** Random queries of a table, with expressions in each clause. */
import type { Prng } from "../../../../src/base/index.js";
import type { Kind } from "./columns.js";
import { RandomExpressions } from "./expressions.js";
import type { Table } from "./tables.js";

export interface Query {
  readonly sql: string;
  /** Whether the order of its rows counts. */
  readonly isOrdered: boolean;
  /** The calls of functions in it, inner ones too. */
  readonly calls?: readonly string[];
  /** The texts that it puts into JSON documents. */
  readonly jsonTexts?: readonly string[];
  /** The texts that its aggregates take for numbers. */
  readonly numberTexts?: readonly string[];
  /** The same query, with each time and decimal that it groups by cast to one type. */
  readonly byCastKeys?: string;
  /** The arguments of its sums and averages. */
  readonly terms?: readonly string[];
}

const KINDS: readonly Kind[] = ["int", "decimal", "real", "text", "time", "duration", "json"];
const WIDEST: Partial<Record<Kind, string>> = { time: "datetime(6)", decimal: "decimal(65, 30)" };
const DEPTH_MAX = 4;
const AGGREGATES: readonly (readonly [name: string, kinds: readonly Kind[]])[] = [
  ["count", KINDS],
  ["sum", KINDS],
  ["avg", KINDS],
  ["min", KINDS],
  ["max", KINDS],
  ["bit_and", KINDS],
  ["bit_or", KINDS],
  ["bit_xor", KINDS],
  ["count(distinct", ["int", "text", "time"]],
];

export class RandomQueries {
  private readonly exprs: RandomExpressions;
  private readonly terms: string[] = [];
  private readonly numberTexts: string[] = [];
  /** The keys so far, each cast to the widest type of its kind if that has several. */
  private readonly castKeys = new Map<string, string>();

  constructor(
    private readonly prng: Prng,
    private readonly table: Table,
  ) {
    this.exprs = new RandomExpressions(prng, table.columns);
  }

  next(): Query {
    const form = this.prng.below(10);
    const query = form < 3 ? this.rows() : form < 6 ? this.top() : this.groups();
    const [calls, jsonTexts] = [this.exprs.made.splice(0), this.exprs.jsonTexts.splice(0)];
    const [terms, numberTexts] = [this.terms.splice(0), this.numberTexts.splice(0)];
    return { ...query, calls, jsonTexts, terms, numberTexts };
  }

  private expr(): string {
    return this.exprs.of(this.prng.pick(KINDS), this.prng.below(DEPTH_MAX));
  }

  /**
   * Returns what rows are ordered or grouped by. A number would mean a column of the result, and TiDB's
   * own store mixes up NULL and the JSON document `null`.
   */
  private key(): string {
    const kind = this.prng.pick(KINDS.filter((each) => each !== "json"));
    const expr = this.exprs.of(kind, this.prng.below(DEPTH_MAX));
    if (WIDEST[kind] !== undefined) this.castKeys.set(expr, `cast(${expr} as ${WIDEST[kind]})`);
    return /^-?\d+$/.test(expr) ? this.column() : expr;
  }

  private list(least: number, end: number, make = () => this.expr()): string[] {
    return Array.from({ length: this.prng.range(least, end) }, make);
  }

  /** Returns the table with a hint now and then, and filters. */
  private source(): string {
    const { prng, table } = this;
    const names = table.indexes.map(({ name }) => name);
    const hint = prng.ratio(1, 2) ? ` use index (${prng.pick(["", ...names])})` : "";
    const filters = this.list(0, 3, () => this.filter());
    return `from ${table.name}${hint}${filters.length > 0 ? ` where ${filters.join(" and ")}` : ""}`;
  }

  /** Returns a condition; half of them are ranges of a column, which an index may serve. */
  private filter(): string {
    const { prng, table, exprs } = this;
    if (prng.ratio(1, 2)) return exprs.of("condition", prng.range(1, DEPTH_MAX));
    const { name, type } = prng.pick(table.columns.filter((column) => column.type.hasOrder));
    const values = type.values.slice(0, 6);
    return `${name} ${prng.pick(["=", "<", ">", "<=", ">=", "<=>", "<>"])} ${prng.pick(values)}`;
  }

  private rows(): Query {
    return { sql: `select ${this.list(1, 5).join(", ")} ${this.source()}`, isOrdered: false };
  }

  /** The first rows of a complete order. */
  private top(): Query {
    const { prng } = this;
    const order = this.list(0, 3, () => this.key()).map((each) => `${each}${prng.ratio(1, 2) ? " desc" : ""}`);
    const by = [...order, "id"].join(", ");
    const columns = ["id", ...this.list(0, 3)].join(", ");
    const sql = `select ${columns} ${this.source()} order by ${by} limit ${prng.range(1, 30)}`;
    return { sql, isOrdered: true };
  }

  private groups(): Query {
    const { prng } = this;
    const keys = this.list(0, 3, () => (prng.ratio(1, 2) ? this.key() : this.column()));
    const aggregates = this.list(1, 4, () => this.aggregate());
    const select = `select ${aggregates.join(", ")} ${this.source()}`;
    const by = (list: readonly string[]): string =>
      list.length > 0 ? `${select} group by ${list.join(", ")}` : select;
    const cast = keys.map((key) => this.castKeys.get(key) ?? key);
    return { sql: by(keys), byCastKeys: by(cast), isOrdered: false };
  }

  private column(): string {
    return this.prng.pick(this.table.columns.filter(({ type }) => type.hasOrder)).name;
  }

  private aggregate(): string {
    const { prng } = this;
    if (prng.ratio(1, 6)) return "count(*)";
    const [name, kinds] = prng.pick(AGGREGATES);
    const kind = prng.pick(kinds);
    const argument = this.exprs.of(kind, prng.below(3));
    if (name === "sum" || name === "avg") this.terms.push(argument);
    if (kind === "text" && /^(sum|avg|bit)/.test(name)) this.numberTexts.push(argument);
    // Which one of equal texts is the least is open, so that only the order counts.
    if (kind === "text" && /^m/.test(name)) return `strcmp(${name}(${argument}), 'ab')`;
    return name.includes("(") ? `${name} ${argument})` : `${name}(${argument})`;
  }
}
