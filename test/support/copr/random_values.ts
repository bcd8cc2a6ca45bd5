/** Random values of SQL for expressions: mostly those at which functions have always gone wrong. */
import { type Prng, utf8 } from "../../../src/base/index.js";
import { parseDecimal } from "../../../src/store/copr/datum/decimal.js";
import { I64_MAX, I64_MIN, intOf, U64_MAX } from "../../../src/store/copr/datum/integer.js";
import { parseTime } from "../../../src/store/copr/datum/parse_time.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { type FieldType, fspOf, isUnsigned, kindOf, TYPE, timeKindOf } from "../../../src/store/copr/field_type.js";
import { encodeJson } from "../../../src/store/copr/json/binary.js";
import type { JsonNode } from "../../../src/store/copr/json/node.js";
import { parseJson } from "../../../src/store/copr/json/text.js";

const INTS = [0, 1, 2, 3, 7, 8, 10, 12, 31, 60, 63, 64, 69, 70, 99, 100, 255, 366, 1234, 2024, 9999, 65536] as const;
const LARGE = [20240229, 240229, 20240229123456, 8385959, 2 ** 31, 2 ** 53 - 1] as const;
const REALS = [0, 0.5, 1, 1.5, 2.5, 0.1, 1.005, 1e-10, 1e15, 1e20, 1e300, 123.456, 99.995, 20240229.6] as const;
const DECIMALS = [
  "0",
  "0.00",
  "1",
  "1.5",
  "2.5",
  "0.5",
  "0.05",
  "123.456",
  "99.995",
  "0.000000001",
  "1234567890.123456789",
  "99999999999999999999999999999999999999999999999999999999999999999",
  "9223372036854775807.5",
  "18446744073709551615",
  "0.333333333333333333333333333333",
  "20240229123456.789",
] as const;
/** Texts by what they are meant to be; functions get those of other groups, too. */
export const TEXTS = {
  word: [
    "",
    " ",
    "a",
    "A",
    "abc",
    "aBc ",
    " x ",
    "a,b,c",
    "ä",
    "Äß",
    "ﬃ",
    "中文",
    "😀a",
    "\0",
    "a\tb\n",
    "%_\\",
    "ab'c\"",
    "aaaa",
  ],
  number: [
    "0",
    "1",
    "-1",
    "12",
    "1.5",
    "-2.5",
    "1e2",
    "1e400",
    " 12 ",
    "12abc",
    "0x1A",
    "+5",
    ".5",
    "5.",
    "-",
    "9223372036854775808",
    "-9223372036854775809",
    "18446744073709551616",
    "0.0000001",
    "1e-5",
    "010",
  ],
  time: [
    "2024-02-29 12:34:56",
    "2024-02-29",
    "2024-02-30",
    "0000-00-00",
    "2024-00-10",
    "24-2-9",
    "20240229",
    "240229123456",
    "2024-02-29T23:59:59.9999999",
    "9999-12-31 23:59:59.999999",
    "2024-02-29 12:34:56+08:00",
    "2024/02/29 1:2:3.5",
    "12:34:56",
    "-12:34:56.789",
    "1 10:11:12",
    "838:59:59",
    "839:00:00",
    "123456",
    "10:61:00",
    "1:2",
  ],
  json: [
    '{"a": 1, "b": [1, 2.5, "x", null, true]}',
    '[1, [2, {"a": "b"}], "c"]',
    '"abc"',
    "null",
    "1",
    "1.5",
    "true",
    "{}",
    "[]",
    '"1"',
    "18446744073709551615",
    '{"b": {"a": null}}',
  ],
} as const;

function textOf(prng: Prng, group: keyof typeof TEXTS | undefined): string {
  const groups = Object.keys(TEXTS) as (keyof typeof TEXTS)[];
  return prng.pick(TEXTS[group !== undefined && prng.ratio(7, 8) ? group : prng.pick(groups)]);
}

/** Returns a random value of a type; NULL now and then. */
export function randomValue(prng: Prng, type: FieldType, texts?: keyof typeof TEXTS): Value {
  if (prng.ratio(1, 12)) return null;
  const sign = prng.ratio(1, 3) ? -1 : 1;
  switch (kindOf(type)) {
    case "int": {
      if (isUnsigned(type)) return intOf(prng.pick([...INTS, ...LARGE, U64_MAX, I64_MAX + 1n].map(BigInt)));
      const size = prng.pick([...INTS, ...INTS, ...LARGE, I64_MAX, I64_MIN].map(BigInt));
      return intOf(sign < 0 && size > 0n ? -size : size);
    }
    case "real":
      return sign * prng.pick(REALS) + 0;
    case "decimal": {
      const { value } = parseDecimal(prng.pick(DECIMALS));
      return sign < 0 ? value.negated() : value;
    }
    case "time": {
      const text = prng.ratio(1, 2)
        ? prng.pick(["2024-02-29 12:34:56.789", "1970-01-02 00:00:00", "1999-12-31 23:59:59.999999"])
        : randomMoment(prng, type.tp === TYPE.timestamp);
      return parseTime(text, timeKindOf(type), fspOf(type), TimeZone.utc) ?? null;
    }
    case "duration": {
      const seconds = prng.pick([0, 1, 59, 3600, 45_296, 86_400, 838 * 3600 + 3599]);
      const unit = 10 ** (9 - fspOf(type));
      return sign * (seconds * 1e9 + Math.floor((prng.below(2) * 789_000_000) / unit) * unit) + 0;
    }
    case "json":
      return encodeJson(parseJson(prng.pick(TEXTS.json)) as JsonNode);
    default:
      return utf8(textOf(prng, texts));
  }
}

/** Zero dates, and any day from the year 1 to 9999. */
function randomMoment(prng: Prng, isTimestamp: boolean): string {
  if (!isTimestamp && prng.ratio(1, 8))
    return prng.pick(["0000-00-00 00:00:00", "2024-00-00 00:00:00", "2024-05-00 01:02:03", "9999-12-31 23:59:59"]);
  const year = String(prng.pick([isTimestamp ? 1988 : prng.range(1, 9999), prng.range(1971, 2037), 2024])).padStart(
    4,
    "0",
  );
  const date = `${year}-${prng.range(1, 13)}-${prng.range(1, 29)}`;
  return `${date} ${prng.below(24)}:${prng.below(60)}:${prng.below(60)}.${prng.below(1000)}`;
}
