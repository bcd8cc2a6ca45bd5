/** Types of columns and expressions: MySQL's codes and flags, and how expressions see them. */
import type { tipb } from "../../format/pb/tipb/index.js";

/** MySQL's type codes. */
export const TYPE = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  null: 6,
  timestamp: 7,
  longlong: 8,
  int24: 9,
  date: 10,
  duration: 11,
  datetime: 12,
  year: 13,
  newDate: 14,
  varchar: 15,
  bit: 16,
  vector: 225,
  json: 245,
  decimal: 246,
  enum: 247,
  set: 248,
  tinyBlob: 249,
  mediumBlob: 250,
  longBlob: 251,
  blob: 252,
  varString: 253,
  string: 254,
} as const;

/** Flags of a type that change how a value is read or computed. */
export const FLAG = {
  notNull: 1,
  unsigned: 32,
  binary: 128,
  parseToJson: 1 << 18,
  isBoolean: 1 << 19,
} as const;

/** Length or fraction: not given. */
export const UNSPECIFIED = -1;
/** Wire id of the collation of binary text, without its sign. */
const BINARY_COLLATION = 63;

export interface FieldType {
  readonly tp: number;
  readonly flag: number;
  readonly flen: number;
  readonly decimal: number;
  /** As on the wire: negative when the cluster has the new collations. */
  readonly collate: number;
  readonly charset: string;
  readonly elems: readonly string[];
}

/** How an expression sees a type. */
export type EvalKind = "int" | "real" | "decimal" | "string" | "time" | "duration" | "json" | "enum" | "vector";

const KINDS: Readonly<Record<number, EvalKind>> = {
  [TYPE.tiny]: "int",
  [TYPE.short]: "int",
  [TYPE.int24]: "int",
  [TYPE.long]: "int",
  [TYPE.longlong]: "int",
  [TYPE.year]: "int",
  [TYPE.bit]: "int",
  [TYPE.float]: "real",
  [TYPE.double]: "real",
  [TYPE.decimal]: "decimal",
  [TYPE.timestamp]: "time",
  [TYPE.date]: "time",
  [TYPE.datetime]: "time",
  [TYPE.duration]: "duration",
  [TYPE.varchar]: "string",
  [TYPE.varString]: "string",
  [TYPE.string]: "string",
  [TYPE.tinyBlob]: "string",
  [TYPE.mediumBlob]: "string",
  [TYPE.longBlob]: "string",
  [TYPE.blob]: "string",
  [TYPE.null]: "string",
  [TYPE.json]: "json",
  [TYPE.enum]: "enum",
  [TYPE.vector]: "vector",
};

/** Returns how expressions see a type; undefined: they cannot use it. */
export function kindOf({ tp }: FieldType): EvalKind | undefined {
  return KINDS[tp];
}

export function isUnsigned({ flag }: FieldType): boolean {
  return (flag & FLAG.unsigned) !== 0;
}

/** Whether integers of this type are stored without a sign: bit strings are, too. */
export function isStoredUnsigned(type: FieldType): boolean {
  return isUnsigned(type) || type.tp === TYPE.bit;
}

/** Whether text of this type is bytes, not characters. */
export function isBinaryText({ collate }: FieldType): boolean {
  return Math.abs(collate) === BINARY_COLLATION;
}

/** Returns the digits of the second's fraction that a type of time shows. */
export function fspOf({ decimal }: FieldType): number {
  return decimal === UNSPECIFIED ? 0 : Math.max(0, Math.min(6, decimal));
}

/** Returns the kind of datetime that a type holds. */
export function timeKindOf({ tp }: FieldType): "date" | "datetime" | "timestamp" {
  if (tp === TYPE.date || tp === TYPE.newDate) return "date";
  return tp === TYPE.timestamp ? "timestamp" : "datetime";
}

/** Returns the type of an expression. */
export function fieldTypeOf(type: tipb.IFieldType | null | undefined): FieldType {
  return {
    tp: type?.tp ?? 0,
    flag: type?.flag ?? 0,
    flen: type?.flen ?? UNSPECIFIED,
    decimal: type?.decimal ?? UNSPECIFIED,
    collate: type?.collate ?? 0,
    charset: type?.charset ?? "",
    elems: type?.elems ?? [],
  };
}

/** Returns the type of a column. */
export function columnTypeOf(column: tipb.IColumnInfo): FieldType {
  return {
    tp: column.tp ?? 0,
    flag: column.flag ?? 0,
    flen: column.columnLen ?? UNSPECIFIED,
    decimal: column.decimal ?? UNSPECIFIED,
    collate: column.collation ?? 0,
    charset: "",
    elems: column.elems ?? [],
  };
}

/** Returns a type with nothing given but its code. */
export function defaultFieldType(tp: number, flag = 0): FieldType {
  return fieldTypeOf({ tp, flag });
}
