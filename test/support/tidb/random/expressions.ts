/** Random expressions over the columns of a table, of functions that TiDB lets a store compute. */
import type { Prng } from "../../../../src/base/index.js";
import type { Kind } from "./columns.js";
import type { Column } from "./tables.js";

type Argument = Kind | "condition" | "small";
type Form = readonly [pattern: string, ...args: Argument[]];

/** `?` stands for an argument. */
const FORMS: Readonly<Record<Kind | "condition", readonly Form[]>> = {
  int: [
    ["(? + ?)", "int", "small"],
    ["(? - ?)", "int", "small"],
    ["(? * ?)", "small", "small"],
    ["(-?)", "small"],
    ["(? & ?)", "int", "int"],
    ["(? | ?)", "int", "int"],
    ["(? ^ ?)", "int", "int"],
    ["(~?)", "int"],
    ["(? >> ?)", "int", "small"],
    ["(? << ?)", "int", "small"],
    ["abs(?)", "small"],
    ["sign(?)", "real"],
    ["length(?)", "text"],
    ["bit_length(?)", "text"],
    ["ascii(?)", "text"],
    ["crc32(?)", "text"],
    ["strcmp(?, ?)", "text", "text"],
    ["field(?, ?, ?)", "text", "text", "text"],
    ["field(?, ?, ?)", "int", "int", "int"],
    ["year(?)", "time"],
    ["month(?)", "time"],
    ["dayofmonth(?)", "time"],
    ["dayofyear(?)", "time"],
    ["json_length(?)", "json"],
    ["floor(?)", "real"],
    ["ceil(?)", "decimal"],
    ["round(?)", "int"],
    ["if(?, ?, ?)", "condition", "int", "int"],
    ["ifnull(?, ?)", "int", "int"],
    ["coalesce(?, ?, ?)", "int", "int", "int"],
    ["(case when ? then ? else ? end)", "condition", "int", "int"],
    ["(case when ? then ? end)", "condition", "int"],
    ["cast(? as signed)", "decimal"],
    ["cast(? as signed)", "real"],
    ["cast(? as signed)", "text"],
    ["cast(? as signed)", "time"],
    ["cast(? as unsigned)", "int"],
    ["(?)", "condition"],
  ],
  decimal: [
    ["(? + ?)", "decimal", "decimal"],
    ["(? - ?)", "decimal", "int"],
    ["(? * ?)", "decimal", "decimal"],
    ["(? / ?)", "decimal", "small"],
    ["(? / ?)", "int", "int"],
    ["(-?)", "decimal"],
    ["abs(?)", "decimal"],
    ["round(?)", "decimal"],
    ["floor(?)", "decimal"],
    ["if(?, ?, ?)", "condition", "decimal", "decimal"],
    ["ifnull(?, ?)", "decimal", "int"],
    ["coalesce(?, ?)", "decimal", "decimal"],
    ["cast(? as decimal(20, 3))", "int"],
    ["cast(? as decimal(10, 4))", "text"],
    ["cast(? as decimal(30, 6))", "time"],
    ["cast(? as decimal(12, 2))", "duration"],
  ],
  real: [
    ["(? + ?)", "real", "real"],
    ["(? - ?)", "real", "int"],
    ["(? * ?)", "real", "real"],
    ["(? / ?)", "real", "real"],
    ["sqrt(?)", "real"],
    ["ln(?)", "real"],
    ["log2(?)", "real"],
    ["log10(?)", "real"],
    ["log(?, ?)", "small", "real"],
    ["radians(?)", "real"],
    ["degrees(?)", "real"],
    ["round(?)", "real"],
    ["abs(?)", "real"],
    ["if(?, ?, ?)", "condition", "real", "real"],
    ["ifnull(?, ?)", "real", "decimal"],
    ["(? + 0e0)", "text"],
  ],
  text: [
    ["concat(?, ?)", "text", "text"],
    ["concat(?, ?)", "text", "int"],
    ["concat_ws(?, ?, ?)", "text", "text", "text"],
    ["replace(?, ?, ?)", "text", "text", "text"],
    ["hex(?)", "text"],
    ["hex(?)", "int"],
    ["reverse(?)", "text"],
    ["ltrim(?)", "text"],
    ["rtrim(?)", "text"],
    ["md5(?)", "text"],
    ["sha1(?)", "text"],
    ["space(?)", "small"],
    ["elt(?, ?, ?)", "small", "text", "text"],
    ["conv(?, 10, 16)", "int"],
    ["date_format(?, '%Y-%m-%d %H:%i:%s.%f %a %j %v')", "time"],
    ["if(?, ?, ?)", "condition", "text", "text"],
    ["ifnull(?, ?)", "text", "text"],
    ["coalesce(?, ?)", "text", "text"],
    ["(case ? when ? then ? else ? end)", "int", "int", "text", "text"],
    ["cast(? as char)", "int"],
    ["cast(? as char)", "decimal"],
    ["cast(? as char)", "time"],
    ["cast(? as char)", "duration"],
    ["cast(? as char(3))", "text"],
    ["cast(? as binary(5))", "text"],
    ["json_type(?)", "json"],
  ],
  time: [
    ["cast(? as date)", "time"],
    ["cast(? as datetime)", "time"],
    ["cast(? as datetime(3))", "time"],
    ["if(?, ?, ?)", "condition", "time", "time"],
    ["ifnull(?, ?)", "time", "time"],
    ["coalesce(?, ?)", "time", "time"],
  ],
  duration: [
    ["cast(? as time)", "duration"],
    ["cast(? as time(1))", "duration"],
    ["if(?, ?, ?)", "condition", "duration", "duration"],
    ["ifnull(?, ?)", "duration", "duration"],
  ],
  json: [
    ["json_extract(?, '$.a')", "json"],
    ["json_extract(?, '$[0]', '$.b.c[*]')", "json"],
    ["json_array(?, ?)", "int", "text"],
    ["json_object('k', ?)", "json"],
    ["json_set(?, '$.a', ?)", "json", "int"],
    ["json_insert(?, '$.z', ?)", "json", "json"],
    ["json_remove(?, '$.a')", "json"],
    ["json_merge(?, ?)", "json", "json"],
    ["ifnull(?, ?)", "json", "json"],
  ],
  condition: [
    ["(? = ?)", "int", "int"],
    ["(? < ?)", "int", "int"],
    ["(? >= ?)", "decimal", "decimal"],
    ["(? <> ?)", "decimal", "int"],
    ["(? > ?)", "real", "real"],
    ["(? <= ?)", "real", "int"],
    ["(? = ?)", "text", "text"],
    ["(? < ?)", "text", "text"],
    ["(? >= ?)", "text", "text"],
    ["(? > ?)", "time", "time"],
    ["(? = ?)", "time", "time"],
    ["(? <= ?)", "duration", "duration"],
    ["(? = ?)", "json", "json"],
    ["(? < ?)", "json", "json"],
    ["(? <=> ?)", "int", "int"],
    ["(? <=> ?)", "text", "text"],
    ["(? in (?, ?, ?))", "int", "int", "int", "int"],
    ["(? in (?, ?))", "text", "text", "text"],
    ["(? in (?, ?))", "decimal", "decimal", "decimal"],
    ["(? in (?, ?))", "time", "time", "time"],
    ["(? between ? and ?)", "int", "int", "int"],
    ["(? between ? and ?)", "text", "text", "text"],
    ["(? like 'a%')", "text"],
    ["(? like '%_b%')", "text"],
    ["(? like ?)", "text", "text"],
    ["(? is null)", "int"],
    ["(? is not null)", "text"],
    ["(? is null)", "json"],
    ["(? is true)", "real"],
    ["(? is false)", "int"],
    ["(? and ?)", "condition", "condition"],
    ["(? or ?)", "condition", "condition"],
    ["(? xor ?)", "condition", "condition"],
    ["(not ?)", "condition"],
    ["(? = ?)", "text", "int"],
    ["(? > ?)", "time", "int"],
  ],
};

const LITERALS: Readonly<Record<Kind, readonly string[]>> = {
  int: ["0", "1", "-1", "2", "10", "100", "9223372036854775807", "18446744073709551615", "null"],
  decimal: ["0.0", "1.5", "-1.50", "99999.99999", "0.001"],
  real: ["0e0", "1.5e0", "-3e7", "1e-5"],
  text: ["''", "'a'", "'A'", "'ab'", "'ä'", "'b '", "'12'", "'%a'"],
  time: ["timestamp '2021-03-04 05:06:07'", "date '2020-02-29'", "timestamp '1999-12-31 23:59:59.5'"],
  duration: ["time '11:12:13'", "time '-00:00:01.26'"],
  json: ["cast('[1, 2]' as json)", "cast('1' as json)", "cast('{\"a\": 1}' as json)"],
};

export class RandomExpressions {
  /** Each call that was made, inner ones too, since somebody emptied the list. */
  readonly made: string[] = [];
  /** The texts among their arguments that become part of a JSON document. */
  readonly jsonTexts: string[] = [];

  constructor(
    private readonly prng: Prng,
    private readonly columns: readonly Column[],
  ) {}

  /** Returns an expression of a kind, at most `depth` calls deep. */
  of(kind: Argument, depth: number): string {
    const { prng } = this;
    // Sums of these stay inside of every type.
    if (kind === "small") return prng.ratio(1, 2) ? "part" : String(prng.below(7));
    if (kind === "condition" ? depth <= 0 : depth <= 0 || prng.ratio(1, 3)) {
      return kind === "condition" ? `(${this.leaf("int")} > 1)` : this.leaf(kind);
    }
    const [pattern, ...args] = prng.pick(FORMS[kind]);
    const values = args.map((argument) => this.of(argument, depth - 1));
    if (kind === "json") this.jsonTexts.push(...values.filter((_, i) => args[i] === "text"));
    const call = pattern.replace(/\?/g, () => values.shift() as string);
    this.made.push(call);
    return call;
  }

  private leaf(kind: Kind): string {
    const fitting = this.columns.filter(({ type }) => type.kind === kind);
    if (fitting.length === 0 || this.prng.ratio(1, 4)) return this.prng.pick(LITERALS[kind]);
    return this.prng.pick(fitting).name;
  }
}
