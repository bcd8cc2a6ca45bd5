/** The pieces that several views are made of. */
import { type Child, h, s } from "./dom.js";
import { isMissed, keyName, runnable, storeName } from "./names.js";
import { cutHex, pieces, size, textToHex } from "./text.js";

/** Keys and values are cut after this many bytes, unless they are shown alone. */
const SHOWN_BYTES = 96;

export type Tone = "good" | "bad" | "warn" | "plain";

/** Returns a colored word; the word says all that the color says. */
export function badge(tone: Tone, text: string): Child {
  return h("span", { class: `badge ${tone}` }, text);
}

function marked(hex: string): Child {
  return pieces(hex).map(({ isEscape, text }) => (isEscape ? h("span", { class: "escape" }, text) : text));
}

/**
 * Returns bytes, given as hex, as text; hidden characters are marked as such. `length`: that of the whole,
 * if `hex` is only its beginning.
 */
export function bytes(hex: string, max = SHOWN_BYTES, length = hex.length / 2): Child {
  if (hex === "") return h("span", { class: "muted" }, "empty");
  const shown = marked(length > max ? cutHex(hex, max) : hex);
  const more = length > max && h("span", { class: "muted" }, " …");
  return h("code", { class: "bytes", dir: "ltr" }, shown, more);
}

/** As `bytes`, for a key, which is shown by its name if it has one. */
export function namedKey(hex: string, max = SHOWN_BYTES): Child {
  const name = keyName(hex);
  return bytes(name === undefined ? hex : textToHex(name), max);
}

/** Returns lines of a user's text, with hidden characters marked as in `bytes`. */
export function textLines(lines: readonly string[]): Child {
  const shown = lines.map((line, at) => [at > 0 && "\n", marked(textToHex(line))]);
  return h("code", { class: "bytes", dir: "ltr" }, shown);
}

/** host:port, with its scheme if it has one. */
const ADDRESS = /((?:https?:\/\/)?(?:\[[\da-f:.]+\]|[\w.-]+):\d+)/i;

/** What a store inside a program has in place of an address (src/rpc/tls/portless.ts). */
export const PORTLESS = /(?:https?:\/\/)?[\w-]+\.in-process\.invalid(?::\d+)?/;

export function withoutScheme(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

/** Returns a text whose commands stand between backticks. */
export function withCommands(text: string): Child {
  return text.split("`").map((part, at) => (at % 2 === 0 ? part : h("code", { class: "command" }, runnable(part))));
}

/** Returns what stands in place of a view that has no answer yet. */
export function asking(whom: string): Child {
  return h("p", { class: "empty asking" }, `Asking ${whom} …`);
}

/** Returns text in which no line ends in the middle of an address. */
export function withAddresses(text: string): Child {
  return text
    .split(PORTLESS)
    .join("(no port)")
    .split(ADDRESS)
    .map((part, at) => (at % 2 === 0 ? part : h("span", { class: "address", title: part }, part)));
}

/** Returns a boundary of a range: an empty one is the end of the key space. */
export function boundary(hex: string, ifEmpty: string): Child {
  return hex === "" ? h("span", { class: "muted" }, ifEmpty) : namedKey(hex, 40);
}

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => Child;
  readonly isNumber?: boolean;
}

/** A panel between the rows of a table: next to the link that opens it, for the eye and for the Tab key. */
export interface Inset {
  readonly afterRows: number;
  readonly panel: Child;
}

/** Returns the details of one row. `close`: the address without them, and the id of the link that opens them. */
export function panel(title: Child, close: { readonly href: string; readonly opener: string }, body: Child): Child {
  const link = h("a", { href: close.href, "data-heirs": close.opener }, "Close");
  return h("section", { class: "panel" }, h("div", { class: "title" }, h("h2", {}, title), link), body);
}

/**
 * Returns a table with a caption, which screen readers announce. On a narrow screen each row becomes a
 * card; the roles stay, although the cells are no longer laid out as a table.
 */
export function table<T>(
  caption: string,
  columns: readonly Column<T>[],
  rows: readonly T[],
  keyOf: (row: T) => string | number,
  ifEmpty = "Nothing.",
  inset?: Inset,
): Child {
  if (rows.length === 0) return [inset?.panel, h("p", { class: "empty" }, ifEmpty)];
  const of = (isNumber: boolean | undefined) => (isNumber ? "number" : undefined);
  const head = columns.map(({ isNumber, title }) =>
    h("th", { role: "columnheader", scope: "col", class: of(isNumber) }, title),
  );
  const lines = rows.map((row) =>
    h(
      "tr",
      { role: "row", "data-key": keyOf(row) },
      columns.map(({ cell, isNumber, title }) =>
        h("td", { role: "cell", class: of(isNumber), "data-label": title }, h("div", {}, cell(row))),
      ),
    ),
  );
  if (inset !== undefined) {
    const cell = h("td", { role: "cell", colspan: columns.length }, inset.panel);
    lines.splice(inset.afterRows, 0, h("tr", { role: "row", class: "inset", "data-key": "inset" }, cell));
  }
  return h(
    "div",
    { class: "scroll", tabindex: 0, role: "region", "aria-label": caption },
    h(
      "table",
      { role: "table" },
      h("caption", { class: "unseen" }, caption),
      h("thead", { role: "rowgroup" }, h("tr", { role: "row" }, head)),
      h("tbody", { role: "rowgroup" }, lines),
    ),
  );
}

/** Returns one figure with its name. */
export function tile(name: string, value: Child, note?: Child, tone: Tone = "plain"): Child {
  return h(
    "div",
    { class: `tile ${tone}` },
    h("dt", {}, name),
    h("dd", {}, h("strong", {}, value), note !== undefined && h("small", {}, note)),
  );
}

/** Returns a bar of how much of `total` is used, with the figures as text. */
export function usage(used: number, total: number): Child {
  if (total <= 0) return h("span", { class: "muted" }, "unknown");
  const share = Math.min(1, used / total);
  const full = share > 0.9 ? "bad" : share > 0.8 ? "warn" : "good";
  return h(
    "span",
    { class: "usage" },
    s(
      "svg",
      { class: `bar ${full}`, "aria-hidden": "true" },
      s("rect", { class: "rest", width: "100%", height: "100%", rx: 3 }),
      s("rect", { width: `${Math.max(1, share * 100).toFixed(1)}%`, height: "100%", rx: 3 }),
    ),
    h("span", {}, `${size(used)} of ${size(total)}`),
  );
}

/** Returns links of which one is chosen. */
export function choice(
  name: string,
  options: readonly { readonly text: string; readonly href: string; readonly isChosen: boolean }[],
): Child {
  return h(
    "nav",
    { class: "choice", "aria-label": name },
    options.map(({ href, isChosen, text }) => h("a", { href, "aria-current": isChosen ? "true" : undefined }, text)),
  );
}

/** Returns the links to other pages, of those that have an address. The focus stays among them. */
export function pager(summary: Child, hrefs: Partial<Record<"First" | "Previous" | "Next", string | false>>): Child {
  const links = Object.entries(hrefs).map(
    ([id, href]) => href !== false && h("a", { id, href, "data-heirs": `${id} Previous Next First` }, id),
  );
  return h("nav", { class: "pager", "aria-label": "Pages" }, summary !== false && h("span", {}, summary), links);
}

/** Returns what stores could not say, one line each, unless they are known to be lost. */
export function storeProblems(stores: readonly { readonly id: number; readonly problem?: string }[]): Child {
  return stores
    .filter(({ id, problem }) => problem !== undefined && !isMissed(id))
    .map(({ id, problem }) => h("p", { class: "notice warn" }, withAddresses(`${storeName(id)}: ${problem}`)));
}
