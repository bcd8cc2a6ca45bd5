/** Text in other forms: HEX, BASE64, digests, COMPRESS, network addresses, UUID. */

import { createHash } from "node:crypto";
import { isIPv4, isIPv6 } from "node:net";
import { deflateSync, inflateSync } from "node:zlib";
import { EMPTY_BYTES, rethrowAssertion } from "../../../../base/index.js";
import { Decimal } from "../../datum/decimal.js";
import { asU64, type Int, intOf, U64_MAX } from "../../datum/integer.js";
import { ERROR, outOfRange } from "../../errors.js";
import { define, defineNullable } from "../signature.js";
import { bytesOf, TEXT_MAX_BYTES, textOf } from "./strings.js";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const plain = ({ buffer, byteOffset, length }: Buffer): Uint8Array => new Uint8Array(buffer, byteOffset, length);

define("HexIntArg", ["int"], "string", () => (value) => bytesOf(asU64(value).toString(16).toUpperCase()));
define("HexStrArg", ["string"], "string", () => (text) => bytesOf(hex(text).toUpperCase()));
define("Bin", ["int"], "string", () => (value) => bytesOf(asU64(value).toString(2)));
define("OctInt", ["int"], "string", () => (value) => bytesOf(asU64(value).toString(8)));
define("OctString", ["string"], "string", () => (text) => {
  const digits = /^\s*([+-]?)(\d+)/.exec(textOf(text));
  if (digits === null) return text.length === 0 ? null : bytesOf("0");
  const value = BigInt(digits[2] as string);
  if (value > U64_MAX) return bytesOf(U64_MAX.toString(8));
  return bytesOf(BigInt.asUintN(64, digits[1] === "-" ? -value : value).toString(8));
});
define("UnHex", ["string"], "string", () => (text) => {
  const digits = textOf(text);
  if (!/^[0-9a-f]*$/i.test(digits)) return null;
  return plain(Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, "hex"));
});

const BASE64_LINE = 76;
define("ToBase64", ["string"], "string", () => (text) => {
  const encoded = Buffer.from(text).toString("base64");
  return bytesOf(encoded.match(new RegExp(`.{1,${BASE64_LINE}}`, "g"))?.join("\n") ?? "");
});
define("FromBase64", ["string"], "string", () => (text) => {
  const encoded = textOf(text).replace(/[ \t\n\v\f\r]/g, "");
  const isWhole = encoded.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(encoded);
  return isWhole ? plain(Buffer.from(encoded, "base64")) : null;
});

const digest = (name: string, text: Uint8Array): Uint8Array => bytesOf(createHash(name).update(text).digest("hex"));

define("MD5", ["string"], "string", () => (text) => digest("md5", text));
define("SHA1", ["string"], "string", () => (text) => digest("sha1", text));
const SHA2: Readonly<Record<string, string>> = {
  0: "sha256",
  224: "sha224",
  256: "sha256",
  384: "sha384",
  512: "sha512",
};
define("SHA2", ["string", "int"], "string", ({ ctx }) => (text, bits) => {
  const name = SHA2[String(bits)];
  if (name !== undefined) return digest(name, text);
  ctx.warn(ERROR.wrongParameters, "Incorrect parameters in the call to native function 'sha2'");
  return null;
});
define("Password", ["string"], "string", () => (text) => {
  if (text.length === 0) return EMPTY_BYTES;
  const once = createHash("sha1").update(text).digest();
  return bytesOf(`*${createHash("sha1").update(once).digest("hex").toUpperCase()}`);
});

/** Compressed text has its length before it, and never ends in a space. */
define("Compress", ["string"], "string", () => (text) => {
  if (text.length === 0) return EMPTY_BYTES;
  const deflated = deflateSync(text);
  const head = Buffer.alloc(4);
  head.writeUInt32LE(text.length);
  const end = deflated.at(-1) === 0x20 ? Buffer.from(".") : Buffer.alloc(0);
  return plain(Buffer.concat([head, deflated, end]));
});
define("Uncompress", ["string"], "string", ({ ctx }) => (text) => {
  if (text.length === 0) return EMPTY_BYTES;
  const fail = (): null => {
    ctx.warn(ERROR.zlibData, "ZLIB: Input data corrupted");
    return null;
  };
  if (text.length <= 4) return fail();
  const length = Buffer.from(text).readUInt32LE(0);
  if (length > TEXT_MAX_BYTES) return fail();
  try {
    const whole = inflateSync(text.subarray(4), { maxOutputLength: Math.max(1, length) });
    return whole.length > length ? fail() : plain(whole);
  } catch (error) {
    rethrowAssertion(error);
    return fail();
  }
});
define("UncompressedLength", ["string"], "int", ({ ctx }) => (text) => {
  if (text.length === 0) return 0;
  if (text.length > 4) return Buffer.from(text).readUInt32LE(0);
  ctx.warn(ERROR.zlibData, "ZLIB: Input data corrupted");
  return 0;
});

const RANDOM_BYTES_MAX = 1024;
define("RandomBytes", ["int"], "string", ({ ctx }) => (count) => {
  const size = Number(count);
  if (size < 1 || size > RANDOM_BYTES_MAX) throw outOfRange("length", "random_bytes");
  return ctx.random(size);
});

/** Reads 1 to 4 numbers; the last one fills the rest of the address. */
define("InetAton", ["string"], "int", () => (text) => {
  const parts = textOf(text).split(".");
  if (parts.length > 4 || parts.at(-1) === "") return null;
  if (parts.some((part) => !/^\d*$/.test(part) || Number(part) > 255)) return null;
  const numbers = parts.map(Number);
  const last = numbers.pop() as number;
  return numbers.reduce((value, part, i) => value + part * 256 ** (3 - i), last);
});
define("InetNtoa", ["int"], "string", () => (value) => {
  if (value < 0 || value > 0xffff_ffff) return null;
  const number = Number(value);
  return bytesOf([24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join("."));
});

/** Returns the 4 or 16 bytes of an address. */
function addressBytes(address: string): Uint8Array | null {
  if (isIPv4(address)) return Uint8Array.from(address.split("."), Number);
  if (!isIPv6(address) || address.includes("%")) return null;
  const mapped = address.replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_, ...parts: string[]) => {
    const [a, b, c, d] = parts.slice(0, 4).map(Number) as [number, number, number, number];
    return `${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`;
  });
  const [head = "", tail] = mapped.split("::");
  const groups = (part: string): string[] => (part === "" ? [] : part.split(":"));
  const [before, after] = [groups(head), groups(tail ?? "")];
  const middle = new Array<string>(8 - before.length - after.length).fill("0");
  const all = [...before, ...middle, ...after].map((group) => Number.parseInt(group, 16));
  return Uint8Array.from(all.flatMap((group) => [group >> 8, group & 255]));
}

/** Prints 4 or 16 bytes as an address, the longest run of zeros as "::". */
function addressText(bytes: Uint8Array): string | null {
  if (bytes.length === 4) return bytes.join(".");
  if (bytes.length !== 16) return null;
  const head = bytes.subarray(0, 12);
  const isMapped = head.every((byte, i) => byte === (i < 10 ? 0 : 255));
  if (isMapped) return `::ffff:${bytes.subarray(12).join(".")}`;
  const groups = Array.from({ length: 8 }, (_, i) =>
    ((bytes[2 * i] as number) * 256 + (bytes[2 * i + 1] as number)).toString(16),
  );
  let zeros = { at: 0, length: 1 };
  for (let at = 0; at < 8; at++) {
    let length = 0;
    while (groups[at + length] === "0") length++;
    if (length > zeros.length) zeros = { at, length };
  }
  if (zeros.length === 1) return groups.join(":");
  const [before, after] = [groups.slice(0, zeros.at), groups.slice(zeros.at + zeros.length)];
  return `${before.join(":")}::${after.join(":")}`;
}

define("Inet6Aton", ["string"], "string", () => (text) => addressBytes(textOf(text)));
define("Inet6Ntoa", ["string"], "string", () => (bytes) => {
  const text = addressText(bytes);
  return text === null ? null : bytesOf(text);
});
const isTrue = (value: boolean): Int => (value ? 1 : 0);
defineNullable("IsIPv4", ["string"], "int", () => (text) => isTrue(text !== null && isIPv4(textOf(text))));
defineNullable(
  "IsIPv6",
  ["string"],
  "int",
  () => (text) => isTrue(text !== null && addressBytes(textOf(text))?.length === 16),
);
defineNullable(
  "IsIPv4Compat",
  ["string"],
  "int",
  () => (bytes) => isTrue(bytes?.length === 16 && bytes.subarray(0, 12).every((byte) => byte === 0)),
);
defineNullable(
  "IsIPv4Mapped",
  ["string"],
  "int",
  () => (bytes) =>
    isTrue(bytes?.length === 16 && bytes.subarray(0, 12).every((byte, i) => byte === (i < 10 ? 0 : 255))),
);

define("UUID", [], "string", ({ ctx }) => () => {
  const bytes = ctx.random(16);
  // Version 4, variant 1.
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80;
  return bytesOf(hex(bytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"));
});

/** Returns the digits of a UUID in any of its spellings. */
function uuidDigits(text: Uint8Array): string | null {
  const digits = textOf(text).replace(/^\{(.*)\}$/, "$1");
  const isUuid = /^(?:[0-9a-f]{32}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/i.test(digits);
  return isUuid ? digits.replaceAll("-", "") : null;
}

/** 100-nanosecond steps from 1582-10-15 to 1970. */
const UUID_EPOCH = 122_192_928_000_000_000n;

define("UUIDVersion", ["string"], "int", () => (text) => {
  const digits = uuidDigits(text);
  return digits === null ? null : Number.parseInt(digits.charAt(12), 16);
});
define("UUIDTimestamp", ["string"], "decimal", () => (text) => {
  const digits = uuidDigits(text);
  if (digits === null) return null;
  const [low, middle, high] = [digits.slice(0, 8), digits.slice(8, 12), digits.slice(13, 16)];
  const version = digits.charAt(12);
  if (version === "7") {
    return new Decimal(intOf(BigInt(`0x${low}${middle}`) * 1000n), 6);
  }
  if (version !== "1" && version !== "6") return null;
  const ticks = version === "1" ? `${high}${middle}${low}` : `${low}${middle}${high}`;
  return new Decimal(intOf((BigInt(`0x${ticks}`) - UUID_EPOCH) / 10n), 6);
});
