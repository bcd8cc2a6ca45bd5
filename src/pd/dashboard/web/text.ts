/** Numbers, times and bytes as people read them. PURE. */

const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const SIZES = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;
const LOGICAL_BITS = 18n;

/** "12,345" */
export function whole(value: number): string {
  return WHOLE.format(value);
}

/** Three digits at most: "0.25", "12.3", "1,230", "45.6k". */
export function short(value: number): string {
  if (value >= 1e9) return `${SHORT.format(value / 1e9)}G`;
  if (value >= 1e6) return `${SHORT.format(value / 1e6)}M`;
  return value >= 1e4 ? `${SHORT.format(value / 1e3)}k` : SHORT.format(value);
}

/** "1.5 MiB" */
export function size(bytes: number): string {
  let [value, unit] = [bytes, 0];
  for (; value >= 1024 && unit < SIZES.length - 1; unit++) value /= 1024;
  return `${SHORT.format(value)} ${SIZES[unit]}`;
}

/** Returns a time in a large and a small unit. It is rounded to the small one. */
function inTwoUnits(smalls: number, smallsEach: number, large: string, small: string): string {
  const rest = smalls % smallsEach;
  return `${whole((smalls - rest) / smallsEach)} ${large}${rest === 0 ? "" : ` ${rest} ${small}`}`;
}

/** "250 µs", "12 ms", "3.5 s", "1 min 30 s", "1 h 58 min", "3 d 4 h" */
export function duration(ms: number): string {
  if (ms === 0) return "0 s";
  if (ms < 1) return `${SHORT.format(ms * 1000)} µs`;
  if (ms < 1000) return `${SHORT.format(ms)} ms`;
  if (ms < 60_000) return `${SHORT.format(ms / 1000)} s`;
  const [seconds, minutes] = [Math.round(ms / 1000), Math.round(ms / 60_000)];
  if (seconds < 3600) return inTwoUnits(seconds, 60, "min", "s");
  return minutes < 48 * 60 ? inTwoUnits(minutes, 60, "h", "min") : inTwoUnits(Math.round(minutes / 60), 24, "d", "h");
}

/** As `duration`, in whole seconds. A time is negative if it began by a clock that is ahead. */
export function age(ms: number): string {
  return duration(Math.max(0, Math.floor(ms / 1000) * 1000));
}

/**
 * Returns the least of 1, 2 and 5 times a power of ten that is not below `value`; bytes are counted in
 * powers of 1,024 before.
 */
export function roundUp(value: number, isBytes = false): number {
  if (!(value > 0)) return 1;
  const unit = isBytes ? 1024 ** Math.floor(Math.log2(value) / 10) : 1;
  if (unit > 1) return roundUp(value / unit) * unit;
  const power = 10 ** Math.floor(Math.log10(value));
  const step = [1, 2, 5].find((each) => each * power >= value * 0.999_999) ?? 10;
  return step * power;
}

/** "1 region", "2 regions" */
export function count(value: number, noun: string): string {
  return `${whole(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** "14:03", or "14:03:25" with seconds, in the reader's time zone. */
export function clock(ms: number, seconds = false): string {
  const rest = seconds ? ({ second: "2-digit" } as const) : {};
  const time = { hour: "2-digit", minute: "2-digit", hourCycle: "h23", ...rest } as const;
  return new Date(ms).toLocaleTimeString("en-GB", time);
}

/** "2026-11-22 14:03:25" */
export function dateTime(ms: number): string {
  return `${new Date(ms).toLocaleDateString("sv-SE")} ${clock(ms, true)}`;
}

/** Milliseconds since 1970 in a timestamp of PD; undefined for none. */
export function timeOfTs(ts: string | null | undefined): number | undefined {
  return /^[1-9]\d*$/.test(ts ?? "") ? Number(BigInt(ts as string) >> LOGICAL_BITS) : undefined;
}

export function fromHex(hex: string): Uint8Array {
  return Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Returns at most `max` bytes, as hex, without the beginning of a character that does not fit: with it, the
 * whole would count as no text.
 */
export function cutHex(hex: string, max: number): string {
  const cut = hex.slice(0, max * 2);
  const begun = /(?:[cd].|e.(?:[89ab].)?|f[0-4](?:[89ab].){0,2})$/.exec(cut.slice(-6))?.[0] ?? "";
  return cut.slice(0, cut.length - begun.length);
}

export function textToHex(text: string): string {
  return toHex(new TextEncoder().encode(text));
}

export interface Piece {
  readonly text: string;
  /** Stands for a character that cannot be seen, or for a byte that is no text. */
  readonly isEscape: boolean;
}

/**
 * What cannot be seen, or changes how other text looks: control characters, marks of direction, line and
 * paragraph ends, spaces but the usual one, unassigned characters, fillers.
 */
const HIDDEN = /[\p{C}\p{DI}\p{Zl}\p{Zp}\u2800]|(?! )\p{Zs}/u;
/** An emoji or any other character. The joiners and selectors within an emoji can be seen: they shape it. */
const CHARACTER = /((?=\p{Emoji})\p{RGI_Emoji})|./gsv;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function escapeOf(char: string): string {
  const code = char.codePointAt(0) as number;
  if (code < 0x80) return `\\x${code.toString(16).padStart(2, "0")}`;
  return `\\u{${code.toString(16)}}`;
}

function charsOf(bytes: Uint8Array): Piece[] {
  try {
    return Array.from(UTF8.decode(bytes).matchAll(CHARACTER), ([char, emoji]) =>
      emoji === undefined && HIDDEN.test(char)
        ? { text: escapeOf(char), isEscape: true }
        : { text: char, isEscape: false },
    );
  } catch {
    return Array.from(bytes, (byte) =>
      byte >= 0x20 && byte < 0x7f
        ? { text: String.fromCharCode(byte), isEscape: false }
        : { text: `\\x${byte.toString(16).padStart(2, "0")}`, isEscape: true },
    );
  }
}

/** Returns bytes, given as hex, as text that shows every one of them. */
export function pieces(hex: string): Piece[] {
  const joined: Piece[] = [];
  for (const piece of charsOf(fromHex(hex))) {
    const last = joined.at(-1);
    if (last?.isEscape !== piece.isEscape) joined.push(piece);
    else joined[joined.length - 1] = { ...piece, text: last.text + piece.text };
  }
  return joined;
}
