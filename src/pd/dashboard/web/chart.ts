/**
 * Lines over time. The plot stretches with the page; its labels are HTML beside it, so they do not. All
 * charts of a view share the moment that the user points at, and say its values.
 */
import { type Child, h, pointing, s } from "./dom.js";
import { clock, roundUp } from "./text.js";

export interface Series {
  readonly name: string;
  /** One for each time; NaN where nothing is known. */
  readonly values: readonly number[];
}

export interface ChartOptions {
  readonly title: string;
  readonly times: readonly number[];
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  readonly isBytes?: boolean;
  /** The index of the moment that is pointed at; undefined: the newest. */
  readonly at: number | undefined;
  readonly onPoint: (at: number | undefined) => void;
}

const [WIDTH, HEIGHT] = [1000, 100];

/** Returns the path of a line; it is broken where values are missing. */
function pathOf(values: readonly number[], top: number): string {
  let isOpen = false;
  const parts = values.map((value, at) => {
    if (Number.isNaN(value)) {
      isOpen = false;
      return "";
    }
    const x = (at / Math.max(1, values.length - 1)) * WIDTH;
    const y = HEIGHT - (value / top) * HEIGHT;
    const part = `${isOpen ? "L" : "M"}${x.toFixed(1)} ${y.toFixed(1)}`;
    isOpen = true;
    return part;
  });
  return parts.join("");
}

function legend({ format, series }: ChartOptions, shown: number): Child {
  const items = series.map(({ name, values }, at) => {
    const value = values[shown] ?? Number.NaN;
    return h(
      "li",
      { "data-key": name },
      s("svg", { class: `dot c${at}`, viewBox: "0 0 8 8", "aria-hidden": "true" }, s("circle", { cx: 4, cy: 4, r: 4 })),
      h("span", {}, name),
      h("strong", {}, Number.isNaN(value) ? "–" : format(value)),
    );
  });
  return h("ul", { class: "legend" }, items);
}

export function lineChart(options: ChartOptions): Child {
  const { at, format, isBytes, onPoint, series, times, title } = options;
  const last = times.length - 1;
  const shown = at ?? last;
  const known = series.flatMap(({ values }) => values.filter((value) => !Number.isNaN(value)));
  const top = roundUp(Math.max(0, ...known), isBytes);
  const cursorX = (shown / Math.max(1, last)) * WIDTH;
  const onkeydown = (event: KeyboardEvent): void => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (event.key === "Escape") onPoint(undefined);
    if (step === undefined) return;
    event.preventDefault();
    onPoint(Math.min(last, Math.max(0, shown + step)));
  };
  const leave = (): void => onPoint(undefined);
  const plot = s(
    "svg",
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
    [0, 0.5, 1].map((share) => s("line", { class: "grid", x1: 0, x2: WIDTH, y1: share * HEIGHT, y2: share * HEIGHT })),
    series.map(({ values }, index) => s("path", { class: `c${index}`, d: pathOf(values, top) })),
    at !== undefined && s("line", { class: "cursor", x1: cursorX, x2: cursorX, y1: 0, y2: HEIGHT }),
  );
  const handlers = { ...pointing((x) => onPoint(Math.round(x * last)), leave), onkeydown, onblur: leave };
  const label = `${title}; the arrow keys choose a point in time`;
  return h(
    "section",
    { class: "chart", "data-key": title },
    h("h2", {}, title, at !== undefined && h("small", {}, clock(times[at] ?? 0, true))),
    h(
      "div",
      { class: "plot" },
      h(
        "div",
        { class: "scale" },
        [1, 0.5, 0].map((share) => h("span", {}, format(top * share))),
      ),
      h("div", { class: "lines", tabindex: 0, role: "group", "aria-label": label, ...handlers }, plot),
      h(
        "div",
        { class: "times" },
        [0, last].map((i) => h("span", {}, clock(times[i] ?? 0, true))),
      ),
    ),
    legend(options, shown),
  );
}
