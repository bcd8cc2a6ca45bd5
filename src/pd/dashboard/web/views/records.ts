/** The columns of the key browser that show values. The records of a collection get one column for each field. */
import { type Child, h } from "../dom.js";
import { hrefOf, type Page } from "../page.js";
import { badge, bytes, type Column, textLines } from "../parts.js";
import type { IndexJson, PairJson } from "../types.js";

/** With more fields than this, the records are shown as any other values. */
const FIELDS_MAX = 24;

function indexItem({ covering, fields, name, state, unique }: IndexJson): Child {
  const marks = [unique && ", unique", covering && ", covering"];
  const tone = state === "ready" ? "good" : "warn";
  return h("li", {}, badge(tone, state), " ", textLines([name]), " on ", textLines([fields.join(", ")]), marks);
}

function valueCell({ query }: Page, { collection, decoded, value }: PairJson): Child {
  if (collection === undefined) return decoded === undefined ? bytes(value) : textLines([decoded]);
  const { indexes, key, recordsPrefix: prefix } = collection;
  const href = hrefOf("keys", { kind: "txn", keyspace: query.get("keyspace") ?? undefined, prefix });
  return [
    h("a", { href }, "Records of this collection"),
    [", by ", textLines([key.join(", ")]), indexes.length === 0 ? ". It has no index." : ". Its indexes:"],
    indexes.length > 0 && h("ul", { class: "indexes" }, indexes.map(indexItem)),
  ];
}

export function valueColumns(page: Page, pairs: readonly PairJson[]): Column<PairJson>[] {
  const names = [...new Set(pairs.flatMap(({ fields = [] }) => fields.map(([name]) => name)))];
  const columns = names.length > FIELDS_MAX ? [] : names;
  const ofFields = columns.map(
    (title, at): Column<PairJson> => ({
      title,
      cell: ({ fields }) => {
        if (fields?.length === 0 && at === 0) return h("span", { class: "muted" }, "too large for the table");
        const text = fields?.find(([name]) => name === title)?.[1];
        return text !== undefined && h("span", { class: "field" }, textLines([text]));
      },
    }),
  );
  const isPlain = ({ fields }: PairJson): boolean => fields === undefined || columns.length === 0;
  if (columns.length > 0 && !pairs.some(isPlain)) return ofFields;
  return [{ title: "Value", cell: (pair) => isPlain(pair) && valueCell(page, pair) }, ...ofFields];
}
