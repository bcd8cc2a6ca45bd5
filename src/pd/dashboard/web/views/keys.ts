/** A browser of keys and values: raw ones, and transactional ones with their versions. It only reads. */
import { type Answered, answered, ask, DEFAULT_KEYSPACE, withheld } from "../answers.js";
import { type Child, h } from "../dom.js";
import { type Field, filterForm } from "../form.js";
import { hrefOf, type Page, type Query, queryWith, type View } from "../page.js";
import { asking, type Column, choice, pager, table } from "../parts.js";
import { count, size, textToHex } from "../text.js";
import type { ChangedJson, KeysJson, KeyspacesJson, PairJson, ValueJson } from "../types.js";
import { welcome } from "../welcome.js";
import { expiry, keyPanel, keyText } from "./key_panel.js";
import { valueColumns } from "./records.js";

const KINDS = [
  { kind: "raw", text: "Raw" },
  { kind: "txn", text: "Transactional" },
] as const;
const FIELDS: readonly Field[] = [
  { name: "prefix", label: "Key begins with", placeholder: 'user/, ["user"] or 0x…' },
  { name: "contains", label: "Key or value contains", placeholder: "text or 0x…" },
  { name: "start", label: "From key", placeholder: 'user/7, ["user",7] or 0x…' },
];
const SYNTAX = ' Write a text as user/7, an array as ["user",7], and bytes as 0x75ff.';
const CASE = " The beginning of a key must match in upper and lower case.";
/** Changes of the address that lead to the first page, with no key open. */
const FIRST_PAGE = { at: undefined, before: undefined, key: undefined };
const EVERY_MS = 10_000;
/** Raw keys are polled: most modes have no feed of them, and in V2 it makes stores keep their history. */
const POLL_MS = 2000;
/** Keys that change all the time are listed no more often than this allows. */
const PAUSE_MS = 250;

let found: Answered<KeysJson> | undefined;
let chosen: Answered<ValueJson> | undefined;
/** Empty unless the cluster uses API V2. */
let keyspaces: readonly string[] = [];

/** The address holds the filters as they were typed; the server takes hex. */
function listQuery({ query }: Page): Query {
  const { at, before, keyspace, kind } = Object.fromEntries(query);
  const filters = FIELDS.map(({ name }) => [name, textToHex(query.get(name) ?? "")]);
  return { kind, keyspace, at, before, ...Object.fromEntries(filters) };
}

function valueQuery({ query }: Page): Query {
  const { key, keyspace, kind } = Object.fromEntries(query);
  return { kind, keyspace, key };
}

/** Returns the kind of keys that is shown: without a choice of the reader, that of the server. */
function kindOf(page: Page): string {
  return page.query.get("kind") ?? found?.answer.kind ?? "txn";
}

function columns(page: Page, { answer, atMs }: Answered<KeysJson>): readonly Column<PairJson>[] {
  const expires: Column<PairJson> = {
    title: "Expires",
    isNumber: true,
    cell: ({ ttlSeconds }) => expiry(ttlSeconds, atMs),
  };
  return [
    {
      title: "Key",
      cell: ({ array, key }) =>
        h("a", { id: `key-${key}`, class: "key", href: hrefOf("keys", queryWith(page, { key })) }, keyText(key, array)),
    },
    ...valueColumns(page, answer.pairs),
    ...(answer.pairs.some(({ ttlSeconds }) => ttlSeconds !== undefined) ? [expires] : []),
    { title: "Size", isNumber: true, cell: ({ valueBytes }) => size(valueBytes) },
  ];
}

function form(page: Page): Child {
  const names = new Set([DEFAULT_KEYSPACE, ...keyspaces, page.query.get("keyspace") ?? DEFAULT_KEYSPACE]);
  const keyspace: Field = { name: "keyspace", label: "Keyspace", options: [...names].map((name) => [name, name]) };
  const hasKeyspaces = keyspaces.length > 0 || page.query.has("keyspace");
  return filterForm(page, hasKeyspaces ? [...FIELDS, keyspace] : FIELDS, "Show", (filters) =>
    hrefOf("keys", queryWith(page, { ...filters, ...FIRST_PAGE })),
  );
}

function whyEmpty(page: Page, { next }: KeysJson): string {
  if (next !== undefined) return "No key fits so far; Next searches further.";
  const searched = ` Only ${kindOf(page) === "txn" ? "transactional" : "raw"} keys were read.`;
  const isFiltered = FIELDS.some(({ name }) => page.query.get(name));
  const hints = SYNTAX + (page.query.get("prefix") ? CASE : "");
  return (isFiltered ? `No key fits.${hints}` : "No key from here on.") + searched;
}

function list(page: Page, shown: Answered<KeysJson>): Child {
  const { examined = 0, next, pairs, previous } = shown.answer;
  if (pairs.length === 0 && page.query.size === 0 && page.overview) return welcome(page.overview, shown.answer);
  const key = page.query.get("key");
  // By the order of keys, so the panel keeps its place when its key leaves the list.
  const inset =
    key === null
      ? undefined
      : {
          afterRows: pairs.filter((pair) => pair.key <= key).length,
          panel: keyPanel(page, key, answered(valueQuery(page), chosen)),
        };
  const href = (position: Query): string => hrefOf("keys", queryWith(page, { ...FIRST_PAGE, ...position }));
  return [
    table("Keys", columns(page, shown), pairs, (pair) => pair.key, whyEmpty(page, shown.answer), inset),
    pager(Boolean(page.query.get("contains")) && `${count(examined, "key")} searched`, {
      First: previous !== undefined && href({}),
      Previous: previous !== undefined && href({ before: previous }),
      Next: next !== undefined && href({ at: next }),
    }),
  ];
}

function expiresSoon({ ttlSeconds = 0 }: Pick<PairJson, "ttlSeconds">): boolean {
  return ttlSeconds > 0 && ttlSeconds * 1000 <= EVERY_MS;
}

/** Has the list loaded again when one of its keys changes or expires. Only a signal travels, and no key. */
function follow(page: Page, list: KeysJson, open: ValueJson | undefined): void {
  const isExpiring = open !== undefined && expiresSoon(open);
  // A search may read many keys, so it is repeated only at the interval of the view.
  if (page.query.get("contains") && !isExpiring) return;
  // An expiry is no write, so no feed tells of it.
  if (list.follow === undefined || isExpiring || list.pairs.some(expiresSoon)) {
    page.reloadIn(POLL_MS);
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
  everyMs: EVERY_MS,
  async load(page) {
    if (page.overview?.keyBrowser === false) return;
    const [pairs, one, spaces] = await Promise.all([
      ask<KeysJson>(page, "keys", listQuery(page)),
      page.query.has("key") ? ask<ValueJson>(page, "value", valueQuery(page)) : undefined,
      page.get<KeyspacesJson>("keyspaces"),
    ]);
    [found, chosen] = [pairs, one];
    keyspaces = pairs.answer.hasKeyspaces ? spaces.names : [];
    follow(page, pairs.answer, one?.answer);
  },
  draw(page) {
    if (page.overview?.keyBrowser === false) return withheld(page, "Keys");
    const kinds = KINDS.map(({ kind, text }) => ({
      text,
      href: hrefOf("keys", queryWith(page, { kind, ...FIRST_PAGE })),
      isChosen: kind === kindOf(page),
    }));
    const shown = answered(listQuery(page), found);
    return [
      h("div", { class: "controls" }, choice("Kind", kinds)),
      form(page),
      shown === undefined ? asking("the stores") : list(page, shown),
    ];
  },
};
