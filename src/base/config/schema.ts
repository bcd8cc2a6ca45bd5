/**
 * Field kinds of the configuration: how a value is read from TOML or from a flag, what is legal,
 * and how it is written back. A field is data; which fields exist is in tikv.ts and pd.ts.
 */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import {
  distinctAddresses,
  err,
  formatDuration,
  formatSize,
  hasClusterSecret,
  isUnexpanded,
  ok,
  parseAddresses,
  parseDuration,
  parseSize,
  type Result,
  SECRET_IN_PATH_TEXT,
  UNEXPANDED_TEXT,
} from "../index.js";

/** What smol-toml gives, with integers as BigInt so that 1 and 1.0 differ. */
export type TomlValue =
  string | number | bigint | boolean | Date | readonly TomlValue[] | { readonly [key: string]: TomlValue };

/**
 * One configuration key. Flags hand their text to `parse` as a string, so a kind that a flag can
 * set accepts its text form too. The error of `parse` says what was expected.
 */
export interface Field<T> {
  readonly defaultValue: T;
  /** One or more sentences, which --print-default-config prints above the key. */
  readonly doc: string;
  /** Whether a running process can take a new value. */
  readonly online: boolean;
  /** See `kept`. */
  readonly isKept?: boolean;
  /** A table of free keys (labels), not a section. */
  readonly isMap: boolean;
  parse(value: TomlValue): Result<T, string>;
  /** Returns the value as TOML that parses back to it. */
  format(value: T): string;
  /** Returns the value as TiKV's /config shows it. */
  toJson(value: T): unknown;
}

/** The keys of one schema: full dotted name → field. Insertion order is the printed order. */
export type Fields = Readonly<Record<string, Field<unknown>>>;
/** The typed values of a schema, by full dotted name. */
export type Values<F extends Fields> = {
  readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never;
};

export interface Host {
  /** Without the brackets of an IPv6 literal. */
  readonly host: string;
  readonly port: number;
}

interface Kind<T> {
  readonly isMap?: boolean;
  parse(value: TomlValue): Result<T, string>;
  format(value: T): string;
  toJson?(value: T): unknown;
}

export function field<T>(kind: Kind<T>, defaultValue: T, doc: string): Field<T> {
  return {
    defaultValue,
    doc,
    online: false,
    isMap: kind.isMap ?? false,
    parse: kind.parse,
    format: kind.format,
    toJson: kind.toJson ?? ((value) => value),
  };
}

/**
 * Marks a key that a running store can change. The options that it maps to are then updated in place
 * (src/node/online), so their users must read them at each use, or be told.
 */
export function online<T>(field: Field<T>): Field<T> {
  return { ...field, online: true };
}

/** Marks a key that a directory remembers. To give its default is then not the same as to omit it. */
export function kept<T>(field: Field<T>): Field<T> {
  return { ...field, isKept: true };
}

export const quote = (text: string): string => JSON.stringify(text);

/** true or false. */
export function bool(defaultValue: boolean, doc: string): Field<boolean> {
  const parse = (value: TomlValue): Result<boolean, string> =>
    typeof value === "boolean" ? ok(value) : err("true or false");
  return field({ parse, format: String }, defaultValue, doc);
}

/** A whole number in `[min, max]`; written 3, not "3" and not 3.0. */
export function int(defaultValue: number, min: number, max: number, doc: string): Field<number> {
  const parse = (value: TomlValue): Result<number, string> =>
    typeof value === "bigint" && value >= BigInt(min) && value <= BigInt(max)
      ? ok(Number(value))
      : err(`a whole number from ${min} to ${max}`);
  return field({ parse, format: String }, defaultValue, doc);
}

/** A number in `[min, max]`. */
export function float(defaultValue: number, min: number, max: number, doc: string): Field<number> {
  const parse = (value: TomlValue): Result<number, string> => {
    const number = typeof value === "bigint" ? Number(value) : value;
    const fits = typeof number === "number" && number >= min && number <= max;
    return fits ? ok(number) : err(`a number from ${min} to ${max}`);
  };
  const format = (value: number): string => (Number.isInteger(value) ? value.toFixed(1) : String(value));
  return field({ parse, format }, defaultValue, doc);
}

/** Any text without control characters. */
export function text(defaultValue: string, doc: string): Field<string> {
  const parse = (value: TomlValue): Result<string, string> =>
    typeof value === "string" && !/\p{Cc}/u.test(value) ? ok(value) : err('a string in quotes, such as "abc"');
  return field({ parse, format: quote }, defaultValue, doc);
}

/** A file whose directory is created, or empty text for none. */
export function newFile(doc: string): Field<string> {
  const { parse: parseText } = text("", doc);
  const parse = (value: TomlValue): Result<string, string> =>
    typeof value === "string" && isUnexpanded(dirname(value), existsSync)
      ? err(`a file, but ${UNEXPANDED_TEXT}`)
      : parseText(value);
  return field({ parse, format: quote }, "", doc);
}

/** A directory. Blank text is refused, because it would mean the current directory. */
export function directory(defaultValue: string, doc: string): Field<string> {
  const parse = (value: TomlValue): Result<string, string> => {
    if (typeof value !== "string" || value.trim() === "" || /\p{Cc}/u.test(value)) {
      return err('a directory in quotes, such as "/var/lib/rutile"');
    }
    if (hasClusterSecret(value)) return err(`a directory, but ${SECRET_IN_PATH_TEXT}`);
    return isUnexpanded(value, existsSync) ? err(`a directory, but ${UNEXPANDED_TEXT}`) : ok(value);
  };
  return field({ parse, format: quote }, defaultValue, doc);
}

const NAME = /^[A-Za-z0-9]([A-Za-z0-9_./-]*[A-Za-z0-9])?$/;

/** A list of different names of letters, digits, "-", "_", ".", "/". Text: "a,b". */
export function names(doc: string): Field<readonly string[]> {
  const expected = 'a list of names, such as ["zone", "host"]';
  const parse = (value: TomlValue): Result<readonly string[], string> => {
    const given = typeof value === "string" ? value.split(",").filter((name) => name !== "") : value;
    if (!Array.isArray(given)) return err(expected);
    const fits = given.every((name) => typeof name === "string" && NAME.test(name));
    return fits && new Set(given).size === given.length ? ok(given as string[]) : err(expected);
  };
  return field({ parse, format: (list) => `[${list.map(quote).join(", ")}]` }, [], doc);
}

/** A list of texts that are not empty. Text: "a,b". */
export function texts(doc: string): Field<readonly string[]> {
  const parse = (value: TomlValue): Result<readonly string[], string> => {
    const given = typeof value === "string" ? value.split(",").filter((item) => item !== "") : value;
    const fits = Array.isArray(given) && given.every((item) => typeof item === "string" && item !== "");
    return fits ? ok(given as string[]) : err('a list of strings, such as ["client", "tidb"]');
  };
  return field({ parse, format: (list) => `[${list.map(quote).join(", ")}]` }, [], doc);
}

/** One of a closed set of names. */
export function oneOf<const T extends string>(
  names: readonly T[],
  defaultValue: NoInfer<T>,
  doc: string,
  options: { readonly aliases?: Readonly<Record<string, T>> } = {},
): Field<T> {
  const aliases = new Map(Object.entries(options.aliases ?? {}));
  const parse = (value: TomlValue): Result<T, string> => {
    const given = typeof value === "string" ? value.toLowerCase() : "";
    const name = names.find((known) => known === given) ?? aliases.get(given);
    return name === undefined ? err(`one of ${names.map(quote).join(", ")}`) : ok(name);
  };
  return field<T>({ parse, format: quote }, defaultValue, doc);
}

/** A whole number from a closed set. */
export function intOf<const T extends number>(numbers: readonly T[], defaultValue: NoInfer<T>, doc: string): Field<T> {
  const parse = (value: TomlValue): Result<T, string> => {
    const number = numbers.find((known) => typeof value === "bigint" && BigInt(known) === value);
    return number === undefined ? err(numbers.join(" or ")) : ok(number);
  };
  return field({ parse, format: String }, defaultValue, doc);
}

/** Milliseconds in `[minMs, maxMs]`, written with units: "100ms", "1h30m". */
export function duration(defaultText: string, minText: string, maxText: string, doc: string): Field<number> {
  const [defaultMs, minMs, maxMs] = [defaultText, minText, maxText].map((limit) => parseDuration(limit) as number) as [
    number,
    number,
    number,
  ];
  const parse = (value: TomlValue): Result<number, string> => {
    const ms = typeof value === "string" ? parseDuration(value) : undefined;
    if (ms === undefined) return err('a duration with units d, h, m, s, ms, such as "1m30s"');
    return ms >= minMs && ms <= maxMs ? ok(ms) : err(`a duration from ${minText} to ${maxText}`);
  };
  const format = (ms: number): string => quote(formatDuration(ms));
  return field({ parse, format, toJson: formatDuration }, defaultMs, doc);
}

/** Bytes in `[min, max]`, written with units of 1024: "8MiB" = "8MB"; a plain number is bytes. */
export function size(defaultText: string, minText: string, maxText: string, doc: string): Field<number> {
  const [defaultBytes, minBytes, maxBytes] = [defaultText, minText, maxText].map(
    (limit) => parseSize(limit) as number,
  ) as [number, number, number];
  const parse = (value: TomlValue): Result<number, string> => {
    const given = typeof value === "bigint" ? String(value) : value;
    const bytes = typeof given === "string" ? parseSize(given) : undefined;
    if (bytes === undefined) return err('a size with units B, KiB, MiB, GiB, such as "8MiB"');
    return bytes >= minBytes && bytes <= maxBytes ? ok(bytes) : err(`a size from ${minText} to ${maxText}`);
  };
  const format = (bytes: number): string => quote(formatSize(bytes));
  return field({ parse, format, toJson: formatSize }, defaultBytes, doc);
}

const ADDRESS = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:/@[\]]+)):(\d{1,5})$/;

/** Returns host and port of "host:port" or "[ipv6]:port"; undefined for anything else. */
export function parseAddress(given: string): Host | undefined {
  const match = ADDRESS.exec(given);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) return undefined;
  return { host: (match[1] ?? match[2]) as string, port };
}

/** Returns "host:port", with brackets around an IPv6 host. */
export function formatAddress({ host, port }: Host): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns whether "host:port" stands for all interfaces: a port can listen there, but it is no address. */
export function isUnspecified(address: string): boolean {
  return /^(0\.0\.0\.0|\[[0:]+\]):/.test(address);
}

/** "host:port"; port 0 takes any free port. `optional` also allows "". */
export function address(defaultValue: string, doc: string, optional = false): Field<string> {
  const parse = (value: TomlValue): Result<string, string> => {
    if (optional && value === "") return ok("");
    const fits = typeof value === "string" && parseAddress(value) !== undefined;
    return fits ? ok(value) : err('an address "HOST:PORT", such as "127.0.0.1:20160"');
  };
  return field({ parse, format: quote }, defaultValue, doc);
}

const HTTPS = "https://";
const ADDRESS_LIST = 'a list of addresses, such as ["127.0.0.1:2379"]';

/** Returns "host:port", with "https://" before it if that was given. */
function parseUrl(given: string): string | undefined {
  const url = given.trim().replace(/\/$/, "");
  const plain = url.replace(/^https?:\/\//, "");
  if (parseAddress(plain) === undefined) return undefined;
  return url.startsWith(HTTPS) ? url : plain;
}

/** Returns whether an address was given as "https://…". */
export function isHttps(address: string): boolean {
  return address.startsWith(HTTPS);
}

/** Returns an address without "https://". */
export function withoutScheme(address: string): string {
  return isHttps(address) ? address.slice(HTTPS.length) : address;
}

/**
 * A list of addresses, "http://" or "https://" before them allowed. `loadConfig` removes them: whether
 * a port has TLS follows from the certificates. Text may join several with commas, as PD's client-urls
 * and the flags do.
 */
export function addresses(
  defaultValue: readonly string[],
  doc: string,
  form: "list" | "urls",
): Field<readonly string[]> {
  const expected = form === "list" ? ADDRESS_LIST : 'URLs "http://HOST:PORT", separated by commas';
  const parse = (value: TomlValue): Result<readonly string[], string> => {
    const given = typeof value === "string" ? (value === "" ? [] : value.split(",")) : value;
    if (!Array.isArray(given)) return err(expected);
    const found = given.map((url: TomlValue) => (typeof url === "string" ? parseUrl(url) : undefined));
    if (found.includes(undefined) || (found.length === 0 && defaultValue.length > 0)) {
      return err(expected);
    }
    return ok(found as string[]);
  };
  const urls = (list: readonly string[]): string =>
    list.map((address) => (isHttps(address) ? address : `http://${address}`)).join(",");
  return form === "list"
    ? field({ parse, format: (list) => `[${list.map(quote).join(", ")}]` }, defaultValue, doc)
    : field({ parse, format: (list) => quote(urls(list)), toJson: urls }, defaultValue, doc);
}

/** As addresses(), for those of PDs to connect to: it takes all that open() and `ctl --pd` take. */
export function pdAddresses(
  defaultValue: readonly string[],
  doc: string,
  form: "list" | "urls",
): Field<readonly string[]> {
  const expected = form === "list" ? ADDRESS_LIST : 'hosts such as "10.0.0.1" or "10.0.0.1:2379", separated by commas';
  const parse = (value: TomlValue): Result<readonly string[], string> => {
    // PD writes `join = ""` for a member that joins nobody.
    const given = typeof value === "string" ? (value === "" ? [] : [value]) : value;
    if (!Array.isArray(given)) return err(expected);
    const found: string[] = [];
    for (const entry of given) {
      if (typeof entry !== "string") return err(expected);
      const read = parseAddresses(entry);
      if (!read.ok) return err(`${expected}: ${read.error}`);
      found.push(...read.value);
    }
    const isMissing = found.length === 0 && defaultValue.length > 0;
    return isMissing ? err(expected) : ok(distinctAddresses(found));
  };
  return { ...addresses(defaultValue, doc, form), parse };
}

/** Store labels: keys and values of letters, digits, "-", "_", ".", "/". Text: "k=v,k=v". */
export function labels(doc: string): Field<Readonly<Record<string, string>>> {
  const expected = 'labels of letters, digits, "-", "_", ".", such as { zone = "z1" }';
  const parse = (value: TomlValue): Result<Readonly<Record<string, string>>, string> => {
    const pairs =
      typeof value === "string"
        ? value.split(",").map((part) => part.split("=") as TomlValue[])
        : isTable(value)
          ? Object.entries(value)
          : undefined;
    if (pairs === undefined) return err(expected);
    const found = new Map<string, string>();
    for (const [key, label, ...more] of pairs) {
      const fits = typeof key === "string" && typeof label === "string" && more.length === 0;
      if (!fits || !NAME.test(key) || !NAME.test(label) || found.has(key)) return err(expected);
      found.set(key, label);
    }
    return ok(Object.fromEntries(found));
  };
  const format = (value: Readonly<Record<string, string>>): string => {
    const pairs = Object.entries(value).map(([key, label]) => `${quote(key)} = ${quote(label)}`);
    return pairs.length === 0 ? "{}" : `{ ${pairs.join(", ")} }`;
  };
  return field({ isMap: true, parse, format }, {}, doc);
}

/** The path of a file; "" = none. */
export function filePath(doc: string): Field<string> {
  const parse = (value: TomlValue): Result<string, string> =>
    typeof value === "string" && !/\p{Cc}/u.test(value)
      ? ok(value)
      : err('the path of a file in quotes, such as "/etc/rutile/server.pem"');
  return field({ parse, format: quote }, "", doc);
}

/** Returns whether `value` is a TOML table. */
export function isTable(value: TomlValue): value is { readonly [key: string]: TomlValue } {
  return typeof value === "object" && !Array.isArray(value) && !(value instanceof Date);
}
