/** Dates and times that move: DATE_ADD and DATE_SUB in all their signatures, ADDTIME, TIMEDIFF. */
import { type Decimal, parseDecimal, subtractDecimals } from "../../datum/decimal.js";
import { clampDuration, DURATION_MAX, durationText } from "../../datum/duration.js";
import type { Int } from "../../datum/integer.js";
import { addInterval, isClockUnit, isUnit, nanosOfInterval, parseInterval, partsOfUnit } from "../../datum/interval.js";
import { parseDuration } from "../../datum/parse_duration.js";
import { parseTime, timeOfNumber } from "../../datum/parse_time.js";
import { fieldsOfSeconds, MICROS, Time, wallSeconds } from "../../datum/time.js";
import type { Value, Values } from "../../datum/value.js";
import { ERROR, PlanError } from "../../errors.js";
import { fspOf, timeKindOf, UNSPECIFIED } from "../../field_type.js";
import type { EvalContext } from "../context.js";
import { type Call, define, defineMany, type SigName } from "../signature.js";
import { bytesOf, realText, textOf } from "./strings.js";

/** Kinds of amounts by their names in signatures. */
const AMOUNTS = { String: "string", Int: "int", Real: "real", Decimal: "decimal" } as const;
type AmountName = keyof typeof AMOUNTS;

/** What comes before the point of a decimal amount, and what the point becomes. */
const POINTS: Readonly<Record<string, readonly [lead: string, point: string]>> = {
  HOUR_MINUTE: ["", ":"],
  MINUTE_SECOND: ["", ":"],
  YEAR_MONTH: ["", "-"],
  DAY_HOUR: ["", " "],
  DAY_MINUTE: ["0 ", ":"],
  DAY_SECOND: ["0 00:", ":"],
  DAY_MICROSECOND: ["0 00:00:", "."],
  HOUR_MICROSECOND: ["00:00:", "."],
  HOUR_SECOND: ["00:", ":"],
  MINUTE_MICROSECOND: ["00:", "."],
  SECOND_MICROSECOND: ["", "."],
};

/** Returns an amount as text: in decimals the point separates parts, so 1.30 HOUR_MINUTE is 1:30. */
function amountText(name: AmountName, value: Value, unit: string, { ctx, types }: Call): string {
  const cut = (): void => ctx.truncated(ERROR.truncatedWrongValue, "Truncated incorrect DECIMAL value");
  const decimals = types[1]?.decimal ?? UNSPECIFIED;
  switch (name) {
    case "Int":
      return String(value);
    case "Real":
      return decimals < 0 ? realText(value as number) : (value as number).toFixed(decimals);
    case "Decimal": {
      const text = (value as Decimal).toString();
      const [lead, point] = POINTS[unit] ?? [];
      if (lead === undefined || point === undefined)
        return unit === "SECOND" ? text : String((value as Decimal).toInt());
      const [sign, size] = text.startsWith("-") ? ["-", text.slice(1)] : ["", text];
      return sign + lead + size.replace(".", point);
    }
    case "String": {
      const text = textOf(value as Uint8Array);
      if (partsOfUnit(unit) !== undefined) return text;
      if (unit === "SECOND") {
        const { value: parsed, problem } = parseDecimal(text);
        if (problem !== undefined) cut();
        return parsed.toString();
      }
      const trimmed = text.trim();
      const whole = /^[+-]?\d+/.exec(trimmed)?.[0] ?? "0";
      if (whole !== trimmed) cut();
      return whole;
    }
  }
}

/** Returns the unit of a plan, which is a constant. */
function unitOf({ constants }: Call): string {
  const given = constants[2];
  const unit = given instanceof Uint8Array ? textOf(given).toUpperCase() : "";
  if (!isUnit(unit)) throw new PlanError(`unknown unit str ${unit}`);
  return unit;
}

const overflowed = (ctx: EvalContext): null => {
  ctx.warn(ERROR.datetimeOverflow, "Datetime function: datetime field overflow");
  return null;
};

/** Returns what moves a time by an amount of the call's unit. */
function mover(call: Call, amount: AmountName, sign: number): (time: Time, value: Value) => Time | null {
  const { ctx } = call;
  const unit = unitOf(call);
  return (time, value) => {
    const text = amountText(amount, value, unit, call);
    const { interval, isCut } = parseInterval(text, unit);
    if (isCut) ctx.invalidTime(text);
    if (interval === undefined) return overflowed(ctx);
    if (time.isIncomplete) return ctx.invalidTime(time);
    const kind = isClockUnit(unit) || time.kind !== "date" ? "datetime" : "date";
    return addInterval(time.as(kind, time.fsp), interval, sign) ?? overflowed(ctx);
  };
}

/** What a date is given as when the result is text. */
const DATES: {
  readonly [K in AmountName]: (value: Value, ctx: EvalContext) => Time | undefined;
} = {
  String: (value, { zone }) => parseTime(textOf(value as Uint8Array), undefined, 6, zone),
  Int: (value) => timeOfNumber(value as Int, undefined, 0),
  Real: (value) => ofReal(value as number),
  Decimal: (value) => ofParts(value as Decimal),
};

/** As `ofParts`. The fraction is that of the double itself, not that of its shortest text. */
function ofReal(value: number): Time | undefined {
  const time = timeOfNumber(Math.trunc(value), undefined, 6);
  if (time === undefined || time.kind === "date") return time;
  // A number with a clock is above 10^8, where a fraction may still round up to a whole second.
  const micro = Math.min(MICROS - 1, Math.round((value % 1) * MICROS));
  return new Time(time.core, micro, time.kind, 6);
}

/** Reads the digits of a datetime and its fraction. */
function ofParts(value: Decimal): Time | undefined {
  const whole = value.round(0, "cut");
  const time = timeOfNumber(whole.unscaled, undefined, 6);
  if (time === undefined || time.kind === "date") return time;
  const micro = Number(subtractDecimals(value, whole).round(6, "cut").unscaled);
  return new Time(time.core, Math.abs(micro), time.kind, 6);
}

for (const [word, sign] of [
  ["Add", 1],
  ["Sub", -1],
] as const) {
  for (const amount of Object.keys(AMOUNTS) as AmountName[]) {
    const kind = AMOUNTS[amount];
    define(`${word}DateDatetime${amount}` as SigName, ["time", kind, "string"], "time", (call) => {
      const move = mover(call, amount, sign);
      const fsp = fspOf(call.type);
      return (time, value) => {
        const moved = move(time, value);
        return moved?.as(moved.kind, fsp) ?? null;
      };
    });
    for (const date of Object.keys(DATES) as AmountName[]) {
      const name = `${word}Date${date}${amount}` as SigName;
      define(name, [AMOUNTS[date], kind, "string"], "string", (call) => {
        const move = mover(call, amount, sign);
        return (given, value) => {
          const time = DATES[date](given, call.ctx);
          if (time === undefined) return call.ctx.invalidTime(shownOf(given));
          const moved = move(time, value);
          return moved === null ? null : bytesOf(moved.as(moved.kind, moved.micro === 0 ? 0 : 6).toString());
        };
      });
    }
    define(`${word}DateDuration${amount}` as SigName, ["duration", kind, "string"], "duration", (call) => {
      const unit = unitOf(call);
      return (nanos, value) => {
        const text = amountText(amount, value, unit, call);
        const { interval, isCut } = parseInterval(text, unit);
        if (isCut) return call.ctx.invalidTime(text);
        const change = interval === undefined ? undefined : nanosOfInterval(interval, unit);
        const result = change === undefined ? undefined : nanos + sign * change;
        return result === undefined || Math.abs(result) > DURATION_MAX ? overflowed(call.ctx) : result;
      };
    });
    define(`${word}DateDuration${amount}Datetime` as SigName, ["duration", kind, "string"], "time", (call) => {
      const move = mover(call, amount, sign);
      return (nanos, value) => move(todayPlus(call, nanos), value);
    });
  }
}

const shownOf = (value: Value): string => (value instanceof Uint8Array ? textOf(value) : String(value));

/** Returns the datetime that lies `nanos` after the last midnight in the request's zone. */
export function todayPlus({ ctx, type }: Pick<Call, "ctx" | "type">, nanos: number): Time {
  const now = Math.floor(ctx.nowMicros / MICROS);
  const local = now + ctx.zone.offsetAt(now);
  const midnight = local - (((local % 86_400) + 86_400) % 86_400);
  return later(midnight, nanos, type.tp === 0 ? "datetime" : timeKindOf(type), fspOf(type));
}

/** Returns the datetime `nanos` after some seconds since 1970. */
function later(seconds: number, nanos: number, kind: Time["kind"], fsp: number): Time {
  const micros = Math.round(nanos / 1000);
  const whole = Math.floor(micros / MICROS);
  return Time.of(fieldsOfSeconds(seconds + whole, micros - whole * MICROS), kind, fsp);
}

/** ADDTIME on a datetime; null when it leaves the calendar. */
function shifted(time: Time, nanos: number): Time | null {
  if (time.isIncomplete) return null;
  return addInterval(time, { months: 0, seconds: 0, micros: nanos / 1000 }, 1) ?? null;
}

/** A result of ADDTIME that is text shows a fraction only if it has one. */
const fspOfText = (fraction: number): number => (fraction === 0 ? 0 : 6);

function pointInTimeText(time: Time | null): Uint8Array | null {
  return time === null ? null : bytesOf(time.as("datetime", fspOfText(time.micro)).toString());
}

/** Reads the second argument of ADDTIME; a datetime is none. */
function shiftOf(text: Uint8Array): number | null {
  const given = textOf(text);
  return /^\d+-\d+-\d+/.test(given.trim()) ? null : (parseDuration(given, 6)?.nanos ?? null);
}

for (const [word, sign] of [
  ["Add", 1],
  ["Sub", -1],
] as const) {
  const add = (nanos: number, change: number): number => clampDuration(nanos + sign * change);
  define(
    `${word}DatetimeAndDuration`,
    ["time", "duration"],
    "time",
    () => (time, change) => shifted(time, sign * change),
  );
  define(`${word}DatetimeAndString`, ["time", "string"], "time", () => (time, text) => {
    const change = shiftOf(text);
    return change === null ? null : shifted(time, sign * change);
  });
  define(`${word}DurationAndDuration`, ["duration", "duration"], "duration", () => add);
  define(`${word}DurationAndString`, ["duration", "string"], "duration", () => (nanos, text) => {
    const change = shiftOf(text);
    return change === null ? null : add(nanos, change);
  });
  define(`${word}StringAndDuration`, ["string", "duration"], "string", ({ ctx }) => (text, change) => {
    const given = textOf(text);
    if (/^\s*\d+-\d+-\d+/.test(given)) {
      const time = parseTime(given, "datetime", 6, ctx.zone);
      return time === undefined ? null : pointInTimeText(shifted(time, sign * change));
    }
    const parsed = parseDuration(given, 6);
    if (parsed === undefined) return null;
    const result = add(parsed.nanos, change);
    return bytesOf(durationText(result, fspOfText(Math.abs(result) % 1e9)));
  });
}
// As in TiDB, the result has a date and a time. TiKV returns only the date.
define("AddDateAndString", ["time", "string"], "string", () => (date, text) => {
  const change = shiftOf(text);
  return change === null ? null : pointInTimeText(shifted(date.as("datetime", 0), change));
});

const NULLS: readonly (readonly [SigName, keyof Values])[] = [
  ["AddTimeDateTimeNull", "time"],
  ["AddTimeDurationNull", "duration"],
  ["AddTimeStringNull", "string"],
  ["NullTimeDiff", "duration"],
];
for (const [name, kind] of NULLS) {
  defineMany(name, { args: [], repeated: 0, takesNull: true }, kind, () => () => null);
}

const difference = (a: number, b: number): number => clampDuration(a - b);
/** Reads both sides of TIMEDIFF; a duration and a datetime do not mix. */
function differenceOfTexts(a: Uint8Array, b: Uint8Array, { zone }: EvalContext): number | null {
  const [left, right] = [textOf(a).trim(), textOf(b).trim()];
  const isDatetime = (text: string): boolean => /^\d+-\d+-\d+/.test(text);
  if (isDatetime(left) !== isDatetime(right)) return null;
  if (isDatetime(left)) {
    const [from, to] = [left, right].map((text) => parseTime(text, "datetime", 6, zone));
    if (from === undefined || to === undefined) return null;
    const seconds = wallSeconds(from) - wallSeconds(to);
    const nanos = (seconds * MICROS + from.micro - to.micro) * 1000;
    return clampDuration(nanos);
  }
  const [from, to] = [left, right].map((text) => parseDuration(text, 6)?.nanos);
  return from === undefined || to === undefined ? null : difference(from, to);
}

define("DurationDurationTimeDiff", ["duration", "duration"], "duration", () => difference);
define(
  "StringStringTimeDiff",
  ["string", "string"],
  "duration",
  ({ ctx }) =>
    (a, b) =>
      differenceOfTexts(a, b, ctx),
);
define("StringDurationTimeDiff", ["string", "duration"], "duration", () => (text, nanos) => {
  const given = shiftOf(text);
  return given === null ? null : difference(given, nanos);
});
define("DurationStringTimeDiff", ["duration", "string"], "duration", () => (nanos, text) => {
  const given = shiftOf(text);
  return given === null ? null : difference(nanos, given);
});
