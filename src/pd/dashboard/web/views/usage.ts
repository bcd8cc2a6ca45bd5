/** Keys and bytes by prefix. */
import { keyspaceIn, keyspaceView } from "../answers.js";
import { type Child, h } from "../dom.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { type Column, table, textLines } from "../parts.js";
import { size, whole } from "../text.js";
import type { UsageJson } from "../types.js";

type Group = UsageJson["groups"][number];

const NOTE =
  "Transactional keys and their values, without compression and old versions. ~ marks an estimate from the files " +
  "on disk, which lack the newest writes and still hold deleted keys.";

function queryOf(page: Page): Query {
  const { end, prefix, start } = Object.fromEntries(page.query);
  return { ...keyspaceIn(page), prefix, start, end };
}

const hrefTo = (page: Page, query: Query): string => hrefOf("usage", { ...keyspaceIn(page), ...query });
const mark = ({ isEstimate }: Group): string => (isEstimate ? "~" : "");

/** A prefix leads to its next level, a range to its parts, and a key to its value. */
function groupLink(page: Page, { hex, kind, last, name }: Group): Child {
  const text = textLines([name]);
  if (last !== undefined) {
    const href = hrefTo(page, { ...queryOf(page), start: hex, end: last.end });
    return h("a", { href }, "from ", text, " to ", textLines([last.name]));
  }
  if (kind === "prefix") return h("a", { href: hrefTo(page, { prefix: hex }) }, text, " …");
  return h("a", { href: hrefOf("keys", { ...keyspaceIn(page), kind: "txn", prefix: name, key: hex }) }, text);
}

/** Returns the way up. */
function levels(page: Page, { path }: UsageJson): Child {
  const all = [{ hex: "", text: "All keys" }, ...path.map(({ hex, name }) => ({ hex, text: textLines([name]) }))];
  const steps = [
    ...all.map(({ hex, text }) => ({ text, href: hrefTo(page, { prefix: hex }) })),
    ...(page.query.has("start") ? [{ text: "a range", href: "" }] : []),
  ];
  const items = steps.map(({ href, text }, at) =>
    at < steps.length - 1 ? [h("a", { href }, text), " › "] : h("strong", { "aria-current": "location" }, text),
  );
  return steps.length > 1 && h("nav", { class: "levels", "aria-label": "Levels" }, items);
}

export const USAGE: View = {
  title: "Usage",
  everyMs: 60_000,
  ...keyspaceView<UsageJson>("usage", "Prefixes", queryOf, (usage, page) => {
    const columns: Column<Group>[] = [
      { title: "Prefix", cell: (group) => groupLink(page, group) },
      { title: "Keys", isNumber: true, cell: (group) => mark(group) + whole(group.keys) },
      { title: "Size", isNumber: true, cell: (group) => mark(group) + size(group.bytes) },
    ];
    return [
      levels(page, usage),
      table("Usage by prefix", columns, usage.groups, ({ hex, kind }) => kind + hex, "No transactional keys."),
      h("p", { class: "muted small" }, NOTE),
    ];
  }),
};
