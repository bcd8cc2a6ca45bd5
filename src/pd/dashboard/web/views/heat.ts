/** Which parts of the key space are read and written, over time. */
import { type Answered, answered, ask } from "../answers.js";
import { type Child, h, pointing } from "../dom.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { asking, boundary, type Column, choice, table, textLines } from "../parts.js";
import { clock, short, size, whole } from "../text.js";
import type { HeatJson } from "../types.js";

const KINDS = [
  { of: "writtenBytes", text: "Bytes written" },
  { of: "readBytes", text: "Bytes read" },
  { of: "writtenKeys", text: "Keys written" },
  { of: "readKeys", text: "Keys read" },
] as const;

const HOUR_MS = 3_600_000;
const SPANS = [
  { last: "hour", text: "Last hour", ms: HOUR_MS },
  { last: "day", text: "Last day", ms: 24 * HOUR_MS },
] as const;

/** From nothing to the most: on a light page towards dark, on a dark one towards light. */
const LIGHT = ["#fffaf5", "#fde4c3", "#fdb66f", "#ee6c1f", "#b4330a", "#5e1403"];
const DARK = ["#1d1a19", "#4a1d0c", "#9a3412", "#ea6a1a", "#fdb45c", "#fff4cf"];
/** Flows this many times smaller than the greatest have no color. */
const CONTRAST = 1000;
/** Ranges whose first key is written beside the map. */
const LABELS_MAX = 12;
/** So many rows are high enough for a label each. */
const LABELED_ROWS_MAX = 34;

interface Cell {
  readonly column: number;
  readonly row: number;
}

let found: Answered<HeatJson> | undefined;
let cursor: Cell | undefined;

function kindOf(query: URLSearchParams): (typeof KINDS)[number] {
  return KINDS.find(({ of }) => of === query.get("of")) ?? KINDS[0];
}

function spanOf(query: URLSearchParams): (typeof SPANS)[number] {
  return SPANS.find(({ last }) => last === query.get("last")) ?? SPANS[0];
}

function heatQuery({ query }: Page): Query {
  return { of: kindOf(query).of, last: spanOf(query).last };
}

/** Returns the columns that are shown, the present one last. */
function columnsOf({ columns }: HeatJson, query: URLSearchParams): HeatJson["columns"] {
  const endMs = columns.at(-1)?.endMs ?? 0;
  return columns.filter((column) => column.endMs > endMs - spanOf(query).ms);
}

function mix(ramp: readonly string[], share: number): string {
  const at = Math.min(ramp.length - 1.000_1, Math.max(0, share) * (ramp.length - 1));
  const [from, to] = [ramp[Math.floor(at)], ramp[Math.floor(at) + 1]].map((color) =>
    [1, 3, 5].map((i) => Number.parseInt((color ?? "").slice(i, i + 2), 16)),
  ) as [number[], number[]];
  const rest = at % 1;
  return `rgb(${from.map((part, i) => Math.round(part + ((to[i] ?? 0) - part) * rest)).join(" ")})`;
}

function ramp(): readonly string[] {
  return matchMedia("(prefers-color-scheme: dark)").matches ? DARK : LIGHT;
}

/** Returns the share of the ramp that a flow has: by its order of magnitude. */
function strength(value: number, most: number): number {
  if (!(value > 0) || !(most > 0)) return 0;
  return Math.max(0.04, 1 + Math.log(value / most) / Math.log(CONTRAST));
}

function paintMap(canvas: HTMLCanvasElement, columns: HeatJson["columns"], rows: number): void {
  const scale = devicePixelRatio;
  const [width, height] = [canvas.clientWidth * scale, canvas.clientHeight * scale];
  [canvas.width, canvas.height] = [width, height];
  const context = canvas.getContext("2d");
  const [first, last] = [columns[0], columns.at(-1)];
  if (context === null || first === undefined || last === undefined) return;
  const colors = ramp();
  const most = Math.max(...columns.map(({ values }) => Math.max(...values)));
  const span = Math.max(1, last.endMs - first.startMs);
  const x = (ms: number): number => Math.round(((ms - first.startMs) / span) * width);
  const y = (row: number): number => Math.round((row / rows) * height);
  for (const { endMs, startMs, values } of columns)
    values.forEach((value, row) => {
      context.fillStyle = mix(colors, strength(value, most));
      context.fillRect(x(startMs), y(row), x(endMs) - x(startMs), y(row + 1) - y(row));
    });
  const chosen = cursor === undefined ? undefined : columns[cursor.column];
  if (cursor === undefined || chosen === undefined) return;
  const { row } = cursor;
  context.strokeStyle = colors.at(-1) ?? "";
  context.lineWidth = 2 * scale;
  const w = Math.max(6 * scale, x(chosen.endMs) - x(chosen.startMs));
  context.strokeRect(x(chosen.startMs), y(row), w, Math.max(4 * scale, y(row + 1) - y(row)));
}

function paintLegend(canvas: HTMLCanvasElement): void {
  const context = canvas.getContext("2d");
  if (context === null) return;
  [canvas.width, canvas.height] = [100, 1];
  const colors = ramp();
  for (let i = 0; i < 100; i++) {
    context.fillStyle = mix(colors, i / 99);
    context.fillRect(i, 0, 1, 1);
  }
}

/** Returns the cell under a point of the map, given as shares of its width and height. */
function cellAt(columns: HeatJson["columns"], rows: number, x: number, y: number): Cell {
  const [first, last] = [columns[0], columns.at(-1)];
  const ms = (first?.startMs ?? 0) + x * ((last?.endMs ?? 0) - (first?.startMs ?? 0));
  const column = columns.findIndex(({ endMs }) => ms <= endMs);
  return {
    column: column < 0 ? columns.length - 1 : column,
    row: Math.min(rows - 1, Math.max(0, Math.floor(y * rows))),
  };
}

const MOVES: Readonly<Record<string, readonly [number, number]>> = {
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
  PageUp: [0, -16],
  PageDown: [0, 16],
};

function moved({ key }: KeyboardEvent, columns: number, rows: number): Cell | undefined {
  const [dx, dy] = MOVES[key] ?? [];
  if (dx === undefined || dy === undefined) return undefined;
  const from = cursor ?? { column: columns - 1, row: 0 };
  return {
    column: Math.min(columns - 1, Math.max(0, from.column + dx)),
    row: Math.min(rows - 1, Math.max(0, from.row + dy)),
  };
}

function flowText(of: string, value: number): string {
  return of.endsWith("Bytes") ? `${size(value)}/s` : `${short(value)} keys/s`;
}

function detail({ keys }: HeatJson, columns: HeatJson["columns"], of: string): Child {
  const column = cursor === undefined ? undefined : columns[cursor.column];
  if (cursor === undefined || column === undefined) {
    return "Point at the map, touch it, or move through it with the arrow keys.";
  }
  const { row } = cursor;
  return [
    h("strong", {}, flowText(of, column.values[row] ?? 0)),
    ` ${clock(column.startMs)}–${clock(column.endMs)}, from `,
    boundary(keys[row] ?? "", "the first key"),
    " to ",
    boundary(keys[row + 1] ?? "", "the last key"),
  ];
}

function map(page: Page, all: HeatJson): Child {
  const { of, text } = kindOf(page.query);
  const columns = columnsOf(all, page.query);
  const rows = all.keys.length;
  const choose = (cell: Cell | undefined): void => {
    cursor = cell;
    page.draw();
  };
  const onkeydown = (event: KeyboardEvent): void => {
    const cell = moved(event, columns.length, rows);
    if (cell === undefined) return;
    event.preventDefault();
    choose(cell);
  };
  const shown = rows <= LABELED_ROWS_MAX ? rows : LABELS_MAX;
  const labels = Array.from({ length: shown }, (_, i) => Math.floor((i * rows) / shown));
  const most = Math.max(0, ...columns.flatMap(({ values }) => values));
  return [
    h(
      "div",
      { class: "heat" },
      h(
        "div",
        { class: "keys", "aria-hidden": "true" },
        labels.map((row) => h("span", {}, boundary(all.keys[row] ?? "", "first key"))),
      ),
      h("canvas", {
        id: "heat",
        tabindex: 0,
        role: "img",
        "aria-label": `${text} over time, by key; the arrow keys move through the map`,
        "aria-describedby": "cell",
        onkeydown,
        ...pointing(
          (x, y) => choose(cellAt(columns, rows, x, y)),
          () => choose(undefined),
        ),
      }),
      h(
        "div",
        { class: "times" },
        h("span", {}, clock(columns[0]?.startMs ?? 0)),
        h("span", {}, clock(columns.at(-1)?.endMs ?? 0)),
      ),
    ),
    h("p", { id: "cell", class: "cell", "aria-live": "polite" }, detail(all, columns, of)),
    h(
      "p",
      { class: "ramp small muted" },
      "none",
      h("canvas", { id: "ramp", "aria-hidden": "true" }),
      flowText(of, most),
    ),
  ];
}

function hottestKeys({ hottest, lacksStores }: HeatJson, { of, text }: (typeof KINDS)[number]): Child {
  if (hottest === undefined) return undefined;
  const columns: Column<(typeof hottest)[number]>[] = [
    { title: "Key", cell: ({ name }) => textLines([name]) },
    { title: "Share", isNumber: true, cell: ({ share }) => `~${whole(share * 100)}%` },
    { title: text, isNumber: true, cell: ({ amount }) => `~${of.endsWith("Bytes") ? size(amount) : short(amount)}` },
  ];
  return [
    h("h2", {}, "The hottest keys of the last five minutes"),
    table("The hottest keys", columns, hottest, ({ name }) => name, "No key stands out."),
    h(
      "p",
      { class: "muted small" },
      lacksStores && "This list lacks the load of stores that do not answer. ",
      of.startsWith("read")
        ? "Scans and the dashboard's own reads do not count in this list. " +
            "The bytes of a batch are divided equally among its keys."
        : "Deletions of ranges do not count in this list. A write may count more than once, " +
            "because its lock, its version and a long value are separate records.",
    ),
  ];
}

function explanation({ isSampled, keys }: HeatJson): string {
  return isSampled
    ? "The rows divide the Regions where their keys branch. Each is labelled with its first key, and the hottest " +
        "keys begin rows of their own. The load is estimated from keys that the stores have sampled in the last " +
        "hour; a scan counts where it begins."
    : `Each of the ${whole(keys.length)} rows is a Region, or neighbours that are quiet together. ` +
        "Regions report once a minute; PD keeps a day, in memory.";
}

function drawHeat(page: Page, heat: HeatJson): Child {
  if (heat.keys.length === 0) return h("p", { class: "empty" }, "No Region has reported yet.");
  return [map(page, heat), h("p", { class: "muted small" }, explanation(heat)), hottestKeys(heat, kindOf(page.query))];
}

export const HEAT: View = {
  title: "Heat map",
  everyMs: 10_000,
  async load(page) {
    found = await ask<HeatJson>(page, "heat", heatQuery(page));
  },
  draw(page) {
    const [kind, span] = [kindOf(page.query), spanOf(page.query)];
    const href = (of: string, last: string): string => hrefOf("heat", { of, last });
    const heat = answered(heatQuery(page), found)?.answer;
    return [
      h(
        "div",
        { class: "controls" },
        choice(
          "What",
          KINDS.map(({ of, text }) => ({
            text,
            href: href(of, span.last),
            isChosen: of === kind.of,
          })),
        ),
        choice(
          "Since when",
          SPANS.map(({ last, text }) => ({
            text,
            href: href(kind.of, last),
            isChosen: last === span.last,
          })),
        ),
      ),
      heat === undefined ? asking("PD") : drawHeat(page, heat),
    ];
  },
  paint(content, { query }) {
    const canvas = content.querySelector<HTMLCanvasElement>("#heat");
    const legend = content.querySelector<HTMLCanvasElement>("#ramp");
    if (canvas === null || legend === null || found === undefined) return;
    paintMap(canvas, columnsOf(found.answer, query), found.answer.keys.length);
    paintLegend(legend);
  },
};
