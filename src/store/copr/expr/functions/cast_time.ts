/** Casts to datetimes and durations. */
import type { Decimal } from "../../datum/decimal.js";
import { roundDuration } from "../../datum/duration.js";
import type { Int } from "../../datum/integer.js";
import { clockNanos, durationOfNumber, parseDuration } from "../../datum/parse_duration.js";
import { isTimestamp, parseTime, timeOfDecimal, timeOfNumber } from "../../datum/parse_time.js";
import { roundTime, Time } from "../../datum/time.js";
import { ERROR, outOfRange } from "../../errors.js";
import { fspOf, TYPE, timeKindOf } from "../../field_type.js";
import { decodeJson } from "../../json/binary.js";
import { JsonDuration, type JsonNode, JsonTime } from "../../json/node.js";
import { jsonText } from "../../json/text.js";
import { type Call, define } from "../signature.js";
import { realText, textOf } from "./strings.js";
import { todayPlus } from "./time_math.js";

function textToTime({ ctx, type }: Call, text: string): Time | null {
  return parseTime(text, timeKindOf(type), fspOf(type), ctx.zone) ?? ctx.invalidTime(text);
}

function timeToTime({ ctx, type }: Call, time: Time): Time | null {
  const kind = timeKindOf(type);
  if (kind === "date") return time.as(kind);
  const rounded = roundTime(time, fspOf(type))?.as(kind);
  const isValid = rounded !== undefined && (kind !== "timestamp" || isTimestamp(rounded, ctx.zone));
  return isValid ? rounded : ctx.invalidTime(time);
}

/** Years that a column of type YEAR has, and 0. */
const YEARS = { first: 1901, last: 2155 } as const;

/** A year is one without months and days. */
function yearToTime({ ctx, type }: Call, value: Int): Time | null {
  const year = Number(value);
  if (year === 0 || (year >= YEARS.first && year <= YEARS.last)) {
    const fields = { year, month: 0, day: 0, hour: 0, minute: 0, second: 0, micro: 0 };
    return Time.of(fields, timeKindOf(type), fspOf(type)).as(timeKindOf(type));
  }
  ctx.truncated(ERROR.truncatedWrongValue, `Truncated incorrect YEAR value: '${value}'`);
  return null;
}

define("CastIntAsTime", ["int"], "time", (call) => {
  const { ctx, type, types } = call;
  if (types[0]?.tp === TYPE.year) return (value) => yearToTime(call, value);
  return (value) => timeOfNumber(value, timeKindOf(type), fspOf(type), ctx.zone) ?? ctx.invalidTime(value);
});
const numberToTime = ({ ctx, type }: Call, text: string): Time | null =>
  timeOfDecimal(text, timeKindOf(type), fspOf(type), ctx.zone) ?? ctx.invalidTime(text);

define("CastRealAsTime", ["real"], "time", (call) => (value) => numberToTime(call, realText(value)));
define("CastDecimalAsTime", ["decimal"], "time", (call) => (value: Decimal) => numberToTime(call, value.toString()));
define("CastStringAsTime", ["string"], "time", (call) => (text) => textToTime(call, textOf(text)));
define("CastTimeAsTime", ["time"], "time", (call) => (time) => timeToTime(call, time));
define("CastDurationAsTime", ["duration"], "time", (call) => (nanos) => timeToTime(call, todayPlus(call, nanos)));
define("CastJsonAsTime", ["json"], "time", (call) => (document) => {
  const node = decodeJson(document);
  if (node instanceof JsonTime) return timeToTime(call, node.time);
  if (node instanceof JsonDuration) return timeToTime(call, todayPlus(call, node.nanos));
  return typeof node === "string" ? textToTime(call, node) : unfitting(call, "DURATION", node);
});

/** Reports a document that is no time. */
function unfitting({ ctx }: Call, type: string, node: JsonNode): null {
  const message = `Truncated incorrect ${type} value: '${jsonText(node)}'`;
  ctx.truncated(ERROR.truncatedWrongValue, message);
  return null;
}

/** Reads a duration, and reports what was lost; a number that is too large for one is NULL. */
function textToDuration({ ctx, type }: Call, text: string, isNumber = false): number | null {
  const parsed = parseDuration(text, fspOf(type));
  const isLost = parsed === undefined || (isNumber && parsed.problem === "clamped");
  if (isLost || parsed.problem !== undefined) {
    ctx.truncated(ERROR.truncatedWrongValue, `Truncated incorrect time value: '${text}'`);
  }
  return isLost ? null : parsed.nanos;
}

define("CastIntAsDuration", ["int"], "duration", ({ ctx, type }) => (value) => {
  const nanos = durationOfNumber(value, fspOf(type));
  if (typeof nanos === "number") return nanos;
  if (nanos === "clamped") ctx.overflowed(outOfRange("Duration", String(value)));
  else ctx.truncated(ERROR.truncatedWrongValue, `Truncated incorrect time value: '${value}'`);
  return null;
});
define("CastRealAsDuration", ["real"], "duration", (call) => (value) => textToDuration(call, realText(value), true));
define(
  "CastDecimalAsDuration",
  ["decimal"],
  "duration",
  (call) => (value) => textToDuration(call, value.toString(), true),
);
define("CastStringAsDuration", ["string"], "duration", (call) => (text) => textToDuration(call, textOf(text)));
define(
  "CastTimeAsDuration",
  ["time"],
  "duration",
  ({ type }) =>
    (time) =>
      roundDuration(clockNanos(time), fspOf(type)),
);
define(
  "CastDurationAsDuration",
  ["duration"],
  "duration",
  ({ type }) =>
    (nanos) =>
      roundDuration(nanos, fspOf(type)),
);
define("CastJsonAsDuration", ["json"], "duration", (call) => (document) => {
  const node = decodeJson(document);
  if (node instanceof JsonDuration) return roundDuration(node.nanos, fspOf(call.type));
  if (node instanceof JsonTime) return roundDuration(clockNanos(node.time), fspOf(call.type));
  return typeof node === "string" ? textToDuration(call, node) : unfitting(call, "TIME", node);
});
