/**
 * Checks JSON against the Go types of PD. pd-http-fields.tsv lists the `json` tags of the structs of PD
 * v8.5.7 and of its package client/http, with embedded structs flattened. A type that writes itself has
 * the name of its form there: time, duration, size or version.
 */
import { readFileSync } from "node:fs";
import { isJsonObject } from "../../../src/base/index.js";

interface Field {
  readonly name: string;
  readonly type: string;
  readonly options: readonly string[];
}

const STRUCTS = new Map<string, Field[]>();
const TABLE = readFileSync("test/compat/wire/pd-http-fields.tsv", "utf8");
for (const line of TABLE.trimEnd().split("\n").slice(1)) {
  const [struct = "", name = "", type = "", options = ""] = line.split("\t");
  const field = { name, type, options: options.split(",") };
  STRUCTS.set(struct, [...(STRUCTS.get(struct) ?? []), field]);
}

/** The JSON texts that Go reads into each plain type, by its name without the width. */
const FORMS: Readonly<Record<string, RegExp>> = {
  any: /^/,
  bool: /^(true|false)$/,
  int: /^-?\d+$/,
  uint: /^\d+$/,
  float: /^-?\d/,
  string: /^"/,
  time: /^"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z"$/,
  duration: /^"([\d.]+(h|m|s|ms|µs))+"$/,
  size: /^"[\d.]+([KMGTPE]i)?B"$/,
  version: /^"\d+\.\d+\.\d+"$/,
};

/** Whether a value is a string with a plain value in it, as the keys of maps and `,string` have it. */
function isQuoted(value: unknown, type: string): boolean {
  return typeof value === "string" && formOf(type)?.test(value) === true;
}

function formOf(type: string): RegExp | undefined {
  return FORMS[type.replace(/\d+$/, "")];
}

export class GoJsonCheck {
  /** Values that do not have their type's form. */
  readonly wrong = new Set<string>();
  /** Fields that PD always writes and that were absent, as "struct name". */
  readonly absent = new Set<string>();
  /** Fields that the struct does not have, as "struct name". */
  readonly unknown = new Set<string>();

  check(value: unknown, type: string, where: string): void {
    if (!this.fits(value, type, where)) this.wrong.add(`${where}: ${JSON.stringify(value)} is no ${type}`);
  }

  /** Judges the outermost level, and checks what lies in it. */
  private fits(value: unknown, type: string, where: string): boolean {
    const form = formOf(type);
    if (form !== undefined) return form.test(JSON.stringify(value));
    const [, keyType, itemType] = /^(?:map)?\[(\w*)\](.+)$/.exec(type) ?? [];
    if (keyType === undefined || itemType === undefined) return this.fitsStruct(value, type);
    if (value === null) return true;
    if (typeof value !== "object" || Array.isArray(value) !== (keyType === "")) return false;
    for (const item of Object.values(value)) this.check(item, itemType, where);
    return !keyType.includes("int") || Object.keys(value).every((key) => isQuoted(key, keyType));
  }

  private fitsStruct(value: unknown, struct: string): boolean {
    const fields = STRUCTS.get(struct);
    if (fields === undefined || !isJsonObject(value)) return false;
    for (const { name, options, type } of fields) {
      const [field, where] = [value[name], `${struct} ${name}`];
      if (field === undefined) {
        if (!options.includes("omitempty")) this.absent.add(where);
      } else if (!options.includes("string")) this.check(field, type, where);
      else if (!isQuoted(field, type)) this.wrong.add(`${where}: ${field} is no ${type} in quotes`);
    }
    for (const key of Object.keys(value))
      if (!fields.some(({ name }) => name === key)) this.unknown.add(`${struct} ${key}`);
    return true;
  }
}
