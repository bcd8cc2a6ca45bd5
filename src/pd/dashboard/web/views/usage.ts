/** Keys and bytes by prefix. */
import { keyspaceIn, keyspaceView } from "../answers.js";
import { h } from "../dom.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { type Column, table, textLines } from "../parts.js";
import { size, whole } from "../text.js";
import type { UsageJson } from "../types.js";

type Group = UsageJson["groups"][number];

const queryOf = (page: Page): Query => ({
  ...keyspaceIn(page),
  prefix: page.query.get("prefix") ?? undefined,
});
const mark = ({ isEstimate }: Group): string => (isEstimate ? "~" : "");

function columnsOf(page: Page): Column<Group>[] {
  const cell = ({ hex, kind, name }: Group) => {
    const text = textLines([kind === "rest" ? `(all from ${name} on)` : name]);
    return kind === "prefix" ? h("a", { href: hrefOf("usage", { ...keyspaceIn(page), prefix: hex }) }, text) : text;
  };
  return [
    { title: "Prefix", cell },
    { title: "Keys", isNumber: true, cell: (group) => mark(group) + whole(group.keys) },
    { title: "Size", isNumber: true, cell: (group) => mark(group) + size(group.bytes) },
  ];
}

export const USAGE: View = {
  title: "Usage",
  everyMs: 60_000,
  ...keyspaceView<UsageJson>("usage", "Prefixes", queryOf, (usage, page) => {
    const note = "Transactional keys and their values, without compression and old versions. ~ marks an estimate.";
    return [
      table("Usage by prefix", columnsOf(page), usage.groups, ({ hex, kind }) => kind + hex, "No transactional keys."),
      h("p", { class: "muted small" }, note),
    ];
  }),
};
