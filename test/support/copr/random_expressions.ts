/** Random expressions over random columns, from a seed: as TiDB would push them, or nearly so. */
import type { Prng } from "../../../src/base/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";
import { ValueColumn } from "../../../src/store/copr/datum/column.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { argumentKind, type Signature, signatureOf } from "../../../src/store/copr/expr/signature.js";
import { type EvalKind, type FieldType, FLAG, fieldTypeOf, TYPE } from "../../../src/store/copr/field_type.js";
import { COLLATIONS, columnExpr, constantExpr } from "./expressions.js";
import { randomValue, type TEXTS } from "./random_values.js";

/** An expression and the rows for which it is evaluated. */
export interface RandomPlan {
  readonly expr: tipb.IExpr;
  readonly columns: readonly ValueColumn[];
  readonly rows: number;
  readonly flags: number;
  readonly zone: string;
}

const ROWS = 6;
const ZONES = ["UTC", "UTC", "Asia/Shanghai", "America/New_York"] as const;
/** SELECT, INSERT and UPDATE that warn, and an INSERT that fails. */
const FLAGS = [482, 482, 482, 482, 2 + 8 + 64 + 256, 2 + 16 + 64 + 256, 8] as const;
/** Those that TiDB's evaluator of 2021 has, too. */
const COLLATED = ["binary", "utf8mb4_bin", "utf8mb4_general_ci", "utf8mb4_unicode_ci"].map(
  (name) => COLLATIONS[name] as number,
);

const UNITS = [
  "MICROSECOND",
  "SECOND",
  "MINUTE",
  "HOUR",
  "DAY",
  "WEEK",
  "MONTH",
  "QUARTER",
  "YEAR",
  "SECOND_MICROSECOND",
  "MINUTE_MICROSECOND",
  "MINUTE_SECOND",
  "HOUR_MICROSECOND",
  "HOUR_SECOND",
  "HOUR_MINUTE",
  "DAY_MICROSECOND",
  "DAY_SECOND",
  "DAY_MINUTE",
  "DAY_HOUR",
  "YEAR_MONTH",
] as const;

/** Arguments that TiDB only sends as constants of a kind of their own, by signature and place. */
const CONSTANTS: readonly (readonly [name: RegExp, place: number, values: readonly (string | number)[]])[] = [
  [/^(Add|Sub)Date/, 2, UNITS],
  [/^TimestampDiff/, 0, UNITS.slice(0, 9)],
  [/^LikeSig/, 2, [92, 124]],
  [/^LikeSig/, 1, ["%", "a%", "%b%", "_b_", "A\\%", "%\\", "", "ä%", "|%"]],
  [/^Regexp/, 1, ["a", "^a.*c$", "[a-c]+", "B", "\\d+", "(a)(b)?", "中"]],
  [/^RegexpLikeSig/, 2, ["", "i", "c", "m"]],
  [
    /^DateFormat/,
    1,
    ["%Y-%m-%d %H:%i:%s.%f", "%a %b %c %D %d %e %j %k %l %M %p %r %T", "%U %u %V %v %W %w %X %x %y %%z", ""],
  ],
  [/^FromUnixTime2/, 1, ["%Y-%m-%d %H:%i:%s.%f"]],
  [/^Json(Extract|Remove)/, 1, ["$", "$.a", "$[0]", "$.b[1]", "$.*", "$[*]", "$**.a", '$."a"', "$[1][1].a"]],
  [/^Json(Set|Insert|Replace|ArrayAppend)/, 1, ["$", "$.a", "$[0]", "$.b[1]", "$.c", "$[9]"]],
  [/^JsonLength/, 1, ["$", "$.a", "$.b"]],
  [/^JsonContains/, 2, ["$", "$.a", "$.b"]],
  [/^SHA2/, 1, [0, 224, 256, 384, 512, 1]],
  [/^WeekWithMode/, 1, [0, 1, 2, 3, 4, 5, 6, 7]],
  [/^(Round|Truncate)\w*/, 1, [-2, 0, 1, 2, 5]],
  [/^Space/, 0, [-1, 0, 3, 100]],
  [/^SysDate/, 0, [0, 3, 6]],
];

/** What texts are for, by signature. */
const TEXT_GROUPS: readonly (readonly [RegExp, keyof typeof TEXTS])[] = [
  [/^(Add|Sub)DateString/, "time"],
  [/StringAs(Time|Duration)|TimeDiff/, "time"],
  [/^(Add|Sub)Date|StringAs(Int|Real|Decimal)|^Conv/, "number"],
  [/Json/, "json"],
  [/./, "word"],
];

const ARITHMETIC = /^(Plus|Minus|Multiply|Mod|IntDivide)/;
const IS_UNSIGNED = /^(Bit(And|Or|Xor|Neg)|LeftShift|RightShift|CRC32|MultiplyIntUnsigned)/;

export class RandomExpressions {
  private readonly columns: ValueColumn[] = [];

  constructor(
    private readonly prng: Prng,
    private readonly signatures: readonly Signature[],
  ) {}

  /** Returns a plan with the function at its top. */
  plan(top: Signature, depth: number): RandomPlan {
    const { prng } = this;
    this.columns.length = 0;
    const type = this.typeOf(top.result, top.name);
    const expr = this.call(top, type, depth);
    return {
      expr,
      columns: [...this.columns],
      rows: ROWS,
      flags: prng.pick(FLAGS),
      zone: prng.pick(ZONES),
    };
  }

  private call(signature: Signature, given: FieldType, depth: number): tipb.IExpr {
    const { prng } = this;
    const { name, args, optional, repeated } = signature;
    const more = repeated > 0 ? repeated * prng.below(3) : 0;
    const count = args.length - (optional > 0 ? prng.below(optional + 1) : 0) + more;
    const signs = /(Unsigned|Signed)(Unsigned|Signed)$/.exec(name);
    const collate = this.collationOf(name);
    const unsigned = signs === null ? isUnsignedType(given) : undefined;
    const types: FieldType[] = [];
    const children = Array.from({ length: count }, (_, place) => {
      const wanted = argumentKind(signature, place, count) as EvalKind | "any";
      const kind = wanted === "any" ? "int" : wanted;
      const constants = CONSTANTS.find(([regexp, at]) => at === place && regexp.test(name))?.[2];
      if (constants !== undefined && kind !== "json") {
        const value = prng.pick(constants);
        const type = plain(kind === "int" ? TYPE.longlong : TYPE.varString, { collate });
        types.push(type);
        return constantExpr({
          type,
          value: typeof value === "string" ? Buffer.from(value) : value,
        });
      }
      let type = { ...this.typeOf(kind, ""), ...(kind === "string" && { collate }) };
      if (kind === "int") {
        const isFlag = signs !== null ? signs[place + 1] === "Unsigned" : /Unsigned$|^AbsUInt/.test(name);
        const isChoice = /^(If|Coalesce|CaseWhen|Ceil|Floor|Round)/.test(name);
        if (signs !== null || isFlag) type = signed(type, isFlag);
        else if (isChoice || /^AbsInt/.test(name)) type = signed(type, isChoice && unsigned === true);
      }
      types.push(type);
      return this.argument(kind, type, depth, name);
    });
    const isUnsigned =
      IS_UNSIGNED.test(name) ||
      name === "AbsUInt" ||
      (ARITHMETIC.test(name) && (name.startsWith("Mod") ? types.slice(0, 1) : types).some(isUnsignedType));
    const isFixed = ARITHMETIC.test(name) || /^(Cast|If|Coalesce|CaseWhen|Ceil|Floor|Round)/.test(name);
    let type =
      given.tp === TYPE.longlong && (isUnsigned || !isFixed || ARITHMETIC.test(name))
        ? signed(given, isUnsigned)
        : given;
    // The result's collation is that of the comparison.
    if (!name.startsWith("Cast")) type = { ...type, collate };
    return { tp: tipb.ExprType.ScalarFunc, sig: sigOf(name), fieldType: type, children };
  }

  /** Functions on characters and on bytes are two: the planner chooses by the collation. */
  private collationOf(name: string): number {
    const isText = /UTF8$|^Regexp/.test(name);
    const isBytes = !isText && signatureOf(sigOf(`${name}UTF8`)) !== undefined;
    if (isBytes) return COLLATIONS.binary as number;
    const allowed = COLLATED.filter((id) => !isText || id !== COLLATIONS.binary);
    return this.prng.pick(allowed);
  }

  private argument(kind: EvalKind, type: FieldType, depth: number, name: string): tipb.IExpr {
    const { prng } = this;
    if (depth > 1) {
      const fitting = this.signatures.filter(({ result }) => result === kind);
      if (fitting.length > 0) return this.call(prng.pick(fitting), type, depth - 1);
    }
    const texts = TEXT_GROUPS.find(([regexp]) => regexp.test(name))?.[1];
    const values = Array.from({ length: ROWS }, (): Value => randomValue(prng, type, texts));
    // TiDB sends no JSON constants.
    if (kind !== "json" && prng.ratio(1, 6)) return constantExpr({ type, value: values[0] as Value });
    this.columns.push(new ValueColumn(type, values, TimeZone.utc));
    return columnExpr(this.columns.length - 1, type);
  }

  /** Returns a random type that expressions see as `kind`. */
  private typeOf(kind: EvalKind, name: string): FieldType {
    const { prng } = this;
    const isCast = name.startsWith("Cast");
    switch (kind) {
      case "int":
        return plain(TYPE.longlong, { flag: prng.ratio(1, 3) ? FLAG.unsigned : 0 });
      case "real":
        return plain(TYPE.double);
      case "decimal":
        return isCast && prng.ratio(1, 2)
          ? plain(
              TYPE.decimal,
              prng.pick([
                { flen: 10, decimal: 2 },
                { flen: 5, decimal: 0 },
                { flen: 65, decimal: 30 },
              ]),
            )
          : plain(TYPE.decimal);
      case "time":
        return prng.pick([
          plain(TYPE.date, { decimal: 0 }),
          plain(TYPE.datetime, { decimal: 0 }),
          plain(TYPE.datetime, { decimal: 6 }),
          plain(TYPE.datetime, { decimal: 3 }),
          plain(TYPE.timestamp, { decimal: 0 }),
        ]);
      case "duration":
        return plain(TYPE.duration, { decimal: prng.pick([0, 3, 6]) });
      case "json":
        return plain(TYPE.json);
      default:
        return plain(TYPE.varString, {
          collate: prng.pick(COLLATED),
          ...(isCast && prng.ratio(1, 4) && { flen: 3 }),
        });
    }
  }
}

const plain = (tp: number, more: Partial<FieldType> = {}): FieldType =>
  fieldTypeOf({ tp, collate: -63, ...more } as tipb.IFieldType);
const isUnsignedType = ({ flag }: FieldType): boolean => (flag & FLAG.unsigned) !== 0;
const signed = (type: FieldType, unsigned: boolean): FieldType => ({
  ...type,
  flag: unsigned ? FLAG.unsigned : 0,
});
export const sigOf = (name: string): number =>
  (tipb.ScalarFuncSig as unknown as Record<string, number>)[name] as number;
