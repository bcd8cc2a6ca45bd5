/** One key in the browser of keys: its value, or its versions. */
import type { Answered } from "../answers.js";
import { type Child, h } from "../dom.js";
import { jsonLines } from "../json.js";
import { hrefOf, type Page, queryWith } from "../page.js";
import { badge, bytes, type Column, choice, panel, table, textLines, withCommands } from "../parts.js";
import { count, dateTime, duration, size, textToHex, timeOfTs } from "../text.js";
import type { MaybeValue, ValueJson, VersionJson } from "../types.js";

const USE_CTL = "`rutile ctl get KEY` prints the current value of a key in full.";

const GONE = {
  expired: "This key has expired. Reads no longer find it.",
  deleted: "This key was deleted.",
  absent: "This key has no value: it has expired, was deleted, or was never written.",
} as const;

export function keyText(hex: string, array: string | undefined, max?: number): Child {
  return bytes(array === undefined ? hex : textToHex(array), max);
}

/** Returns when a key expires that had `ttlSeconds` left at `atMs`. */
export function expiry(ttlSeconds: number | undefined, atMs: number): Child {
  if (ttlSeconds === undefined) return "–";
  if (ttlSeconds === 0) return h("span", { class: "muted" }, "never");
  const end = new Date(atMs + ttlSeconds * 1000).getTime();
  return [
    `in ${duration(ttlSeconds * 1000)}`,
    // A TTL may reach beyond the dates that there are.
    !Number.isNaN(end) && h("small", { class: "label" }, dateTime(end)),
  ];
}

function timeCell(ts: string | undefined): Child {
  const ms = timeOfTs(ts);
  return ms === undefined ? "–" : [dateTime(ms), h("small", { class: "label" }, ts)];
}

/** Returns a value that is shown alone: JSON and CBOR indented, unless the reader wants it as it is stored. */
function wholeValue(page: Page, { decoded, isShortened, isUndecoded, value: hex, valueBytes }: MaybeValue): Child {
  if (hex === undefined) return "–";
  const lines = page.query.has("stored") ? undefined : (decoded?.split("\n") ?? jsonLines(hex));
  const shown = lines === undefined ? bytes(hex, hex.length / 2, valueBytes) : textLines(lines);
  const lack = isUndecoded ? "The dashboard cannot decode this value." : isShortened && "The value is shortened.";
  return [
    h("div", { class: "value" }, shown),
    lack && h("small", { class: "label" }, withCommands(`${lack} ${USE_CTL}`)),
  ];
}

function versionColumns(page: Page, versions: readonly VersionJson[]): readonly Column<VersionJson>[] {
  const expires: Column<VersionJson> = {
    title: "Expires",
    cell: ({ expiresTs }) => timeCell(expiresTs),
  };
  return [
    {
      title: "What",
      cell: ({ commitTs, kind }) => badge(commitTs === undefined ? "warn" : "plain", kind),
    },
    { title: "Value", cell: (version) => wholeValue(page, version) },
    { title: "Committed", cell: ({ commitTs }) => timeCell(commitTs) },
    { title: "Began", cell: ({ startTs }) => timeCell(startTs) },
    ...(versions.some(({ expiresTs }) => expiresTs !== undefined) ? [expires] : []),
  ];
}

function layouts(page: Page, shown: ValueJson): Child {
  const hasLayout = [shown, ...shown.versions].some(
    ({ decoded, value = "" }) => (decoded ?? jsonLines(value)) !== undefined,
  );
  if (!hasLayout) return undefined;
  const isStored = page.query.has("stored");
  const href = (stored: number | undefined): string => hrefOf("keys", queryWith(page, { stored }));
  return h(
    "div",
    { class: "controls" },
    choice("Layout", [
      { text: "Indented", href: href(undefined), isChosen: !isStored },
      { text: "As stored", href: href(1), isChosen: isStored },
    ]),
  );
}

function content(page: Page, { answer, atMs }: Answered<ValueJson>): Child {
  const { gone, olderVersions = 0, ttlSeconds, value, valueBytes, versions } = answer;
  const keyOf = ({ kind, startTs }: VersionJson): string => kind + startTs;
  const expires = ttlSeconds !== undefined && [", expires ", expiry(ttlSeconds, atMs)];
  return [
    gone !== undefined && h("p", { class: "notice warn", role: "status" }, GONE[gone]),
    layouts(page, answer),
    value !== undefined && [wholeValue(page, answer), h("p", { class: "muted small" }, size(valueBytes), expires)],
    versions.length > 0 && table("Versions", versionColumns(page, versions), versions, keyOf),
    olderVersions > 0 && h("p", { class: "muted small" }, `And ${count(olderVersions, "older version")}.`),
  ];
}

/** Returns the panel of the key in the address; `shown` is undefined until the store has answered. */
export function keyPanel(page: Page, key: string, shown: Answered<ValueJson> | undefined): Child {
  return panel(
    keyText(key, shown?.answer.array, 200),
    { href: hrefOf("keys", queryWith(page, { key: undefined })), opener: `key-${key}` },
    shown === undefined ? h("p", {}, "Asking the store …") : content(page, shown),
  );
}
