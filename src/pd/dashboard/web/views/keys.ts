/** A browser of keys and values: raw ones, and transactional ones with their versions. It only reads. */
import { type Answered, answerTo, ask, DEFAULT_KEYSPACE, withheld } from "../answers.js";
import { type Child, h } from "../dom.js";
import { jsonLines } from "../json.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { badge, bytes, type Column, choice, table, textLines } from "../parts.js";
import { count, dateTime, duration, size, timeOfTs, typedToHex } from "../text.js";
import type { ChangedJson, KeysJson, KeyspacesJson, PairJson, ValueJson, VersionJson } from "../types.js";
import { valueColumns } from "./records.js";

const KINDS = [
  { kind: "raw", text: "Raw" },
  { kind: "txn", text: "Transactional" },
] as const;
/** Bytes of a value that is shown alone. */
const VALUE_BYTES = 65_536;
/** Raw keys are polled: most modes have no feed of them, and in V2 it makes stores keep their history. */
const RAW_EVERY_MS = 2000;
/** Keys that change all the time are listed no more often than this allows. */
const PAUSE_MS = 250;

let found: Answered<KeysJson> | undefined;
let chosen: Answered<ValueJson> | undefined;
/** Empty unless the cluster uses API V2. */
let keyspaces: readonly string[] = [];

function given({ query }: Page, changes: Query = {}): Query {
  return { ...Object.fromEntries(query), ...changes };
}

/** The address holds the filters as they were typed; the server takes hex. */
function listQuery({ query }: Page): Query {
  const { contains = "", keyspace, kind, prefix = "", start } = Object.fromEntries(query);
  return { kind, keyspace, start, prefix: typedToHex(prefix), contains: typedToHex(contains) };
}

function valueQuery({ query }: Page): Query {
  const { key, keyspace, kind } = Object.fromEntries(query);
  return { kind, keyspace, key };
}

/** Returns the kind of keys that is shown: without a choice of the reader, that of the server. */
function kindOf(page: Page): string {
  return page.query.get("kind") ?? found?.answer.kind ?? "txn";
}

function keyText(hex: string, array: string | undefined, max?: number): Child {
  return bytes(array === undefined ? hex : typedToHex(array), max);
}

function expiry(ttlSeconds: number | undefined): Child {
  if (ttlSeconds === undefined) return "–";
  if (ttlSeconds === 0) return h("span", { class: "muted" }, "never");
  const end = new Date(Date.now() + ttlSeconds * 1000).getTime();
  return [
    `in ${duration(ttlSeconds * 1000)}`,
    // A TTL may reach beyond the dates that there are.
    !Number.isNaN(end) && h("small", { class: "label" }, dateTime(end)),
  ];
}

function columns(page: Page, pairs: readonly PairJson[]): readonly Column<PairJson>[] {
  const expires: Column<PairJson> = {
    title: "Expires",
    isNumber: true,
    cell: ({ ttlSeconds }) => expiry(ttlSeconds),
  };
  return [
    {
      title: "Key",
      cell: ({ array, key }) =>
        h("a", { class: "key", href: hrefOf("keys", given(page, { key })) }, keyText(key, array)),
    },
    ...valueColumns(page, pairs),
    ...(pairs.some(({ ttlSeconds }) => ttlSeconds !== undefined) ? [expires] : []),
    { title: "Size", isNumber: true, cell: ({ valueBytes }) => size(valueBytes) },
  ];
}

function timeCell(ts: string | undefined): Child {
  const ms = timeOfTs(ts);
  return ms === undefined ? "–" : [dateTime(ms), h("small", { class: "label" }, ts)];
}

/** Returns a value that is shown alone: JSON and CBOR indented, unless the reader wants it as it is stored. */
function wholeValue(page: Page, hex: string, length: number, decoded?: string): Child {
  const lines = page.query.has("stored") ? undefined : (decoded?.split("\n") ?? jsonLines(hex));
  const shown = lines === undefined ? bytes(hex, VALUE_BYTES, length) : textLines(lines);
  return h("div", { class: "value" }, shown);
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
    {
      title: "Value",
      cell: ({ decoded, value, valueBytes }) =>
        value === undefined ? "–" : wholeValue(page, value, valueBytes, decoded),
    },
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
  const href = (stored: number | undefined): string => hrefOf("keys", given(page, { stored }));
  return h(
    "div",
    { class: "controls" },
    choice("Layout", [
      { text: "Indented", href: href(undefined), isChosen: !isStored },
      { text: "As stored", href: href(1), isChosen: isStored },
    ]),
  );
}

function content(page: Page, shown: ValueJson): Child {
  const { decoded, ttlSeconds, value, valueBytes, versions } = shown;
  if (kindOf(page) === "txn") {
    const keyOf = ({ kind, startTs }: VersionJson): string => kind + startTs;
    return table("Versions", versionColumns(page, versions), versions, keyOf, "No version.");
  }
  if (value === undefined) return h("p", {}, "This key is gone.");
  return [
    wholeValue(page, value, valueBytes, decoded),
    h("p", { class: "muted small" }, size(valueBytes), ttlSeconds !== undefined && [", expires ", expiry(ttlSeconds)]),
  ];
}

function details(page: Page): Child {
  const key = page.query.get("key");
  if (key === null) return undefined;
  const close = h("a", { href: hrefOf("keys", given(page, { key: undefined })) }, "Close");
  const shown = answerTo(valueQuery(page), chosen);
  return h(
    "section",
    { class: "panel" },
    h("h2", {}, keyText(key, shown?.array, 200), " ", h("small", {}, close)),
    shown === undefined ? h("p", {}, "Asking the store …") : [layouts(page, shown), content(page, shown)],
  );
}

function form(page: Page): Child {
  const onsubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    const typed = (name: string): string => String(data.get(name) ?? "");
    const filters = { prefix: typed("prefix"), contains: typed("contains") };
    const place = { keyspace: typed("keyspace"), start: typedToHex(typed("start")) };
    location.hash = hrefOf("keys", given(page, { ...filters, ...place, key: undefined }));
  };
  const input = (name: string, label: string, placeholder: string, value?: string | null): Child =>
    h(
      "label",
      { "data-key": name },
      label,
      h("input", {
        name,
        placeholder,
        value: value ?? "",
        autocomplete: "off",
        spellcheck: "false",
      }),
    );
  const keyspace = page.query.get("keyspace") ?? DEFAULT_KEYSPACE;
  const onchange = ({ currentTarget }: Event): void => (currentTarget as HTMLSelectElement).form?.requestSubmit();
  const options = [...new Set([...keyspaces, keyspace])].map((name) =>
    h("option", { value: name, selected: name === keyspace }, name),
  );
  const hasKeyspaces = keyspaces.length > 0 || page.query.has("keyspace");
  return h(
    "form",
    { class: "controls", onsubmit, role: "search" },
    input("prefix", "Key begins with", 'user/, ["user"] or 0x…', page.query.get("prefix")),
    input("contains", "Key or value contains", "text or 0x…", page.query.get("contains")),
    input("start", "From key", 'user/7, ["user",7] or 0x…'),
    hasKeyspaces && h("label", {}, "Keyspace", h("select", { name: "keyspace", onchange }, options)),
    h("button", {}, "Show"),
  );
}

function list(page: Page, { examined, next, pairs }: KeysJson): Child {
  const from = (start: string | undefined): string => hrefOf("keys", given(page, { start, key: undefined }));
  const isSearch = Boolean(page.query.get("contains"));
  const none = isSearch || page.query.get("prefix") ? "No key fits." : "No key from here on.";
  const hint =
    kindOf(page) === "txn" ? " Raw keys are under Raw." : " Keys that transactions wrote are under Transactional.";
  const empty = next === undefined ? none + hint : "No key fits so far; Next searches further.";
  return [
    table("Keys", columns(page, pairs), pairs, ({ key }) => key, empty),
    h(
      "nav",
      { class: "pager", "aria-label": "Pages" },
      isSearch && h("span", {}, `${count(examined ?? 0, "key")} searched`),
      Boolean(page.query.get("start")) && h("a", { href: from(undefined) }, "First keys"),
      next !== undefined && h("a", { href: from(next) }, "Next"),
    ),
  ];
}

/** Has the list loaded again when one of its keys changes. Only a signal travels, and no key. */
function follow(page: Page, list: KeysJson): void {
  // A search may read many keys, so it is repeated only at the interval of the view.
  if (page.query.get("contains")) return;
  if (list.follow === undefined) {
    page.reloadIn(RAW_EVERY_MS);
    return;
  }
  const query = { ...list.follow, keyspace: page.query.get("keyspace") ?? undefined };
  page.get<ChangedJson>("changed", query).then(
    ({ hasChanged }) => hasChanged && page.reloadIn(PAUSE_MS),
    // The reader has gone on, or the next list will report the same failure.
    () => {},
  );
}

export const KEYS: View = {
  title: "Keys",
  everyMs: 10_000,
  async load(page) {
    if (page.overview?.keyBrowser === false) return;
    const [pairs, one, spaces] = await Promise.all([
      ask<KeysJson>(page, "keys", listQuery(page)),
      page.query.has("key") ? ask<ValueJson>(page, "value", valueQuery(page)) : undefined,
      page.get<KeyspacesJson>("keyspaces"),
    ]);
    [found, chosen] = [pairs, one];
    keyspaces = pairs.answer.hasKeyspaces ? spaces.names : [];
    follow(page, pairs.answer);
  },
  draw(page) {
    if (page.overview?.keyBrowser === false) return withheld(page, "Keys");
    const kinds = KINDS.map(({ kind, text }) => ({
      text,
      href: hrefOf("keys", given(page, { kind, start: undefined, key: undefined })),
      isChosen: kind === kindOf(page),
    }));
    const pairs = answerTo(listQuery(page), found);
    return [
      h("div", { class: "controls" }, choice("Kind", kinds)),
      form(page),
      details(page),
      pairs === undefined ? h("p", { class: "empty" }, "Asking the stores …") : list(page, pairs),
    ];
  },
};
