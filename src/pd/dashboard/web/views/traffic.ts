/** How many commands the stores run, how long these take, and what the stores need for it. */

import { lineChart, type Series } from "../chart.js";
import { h } from "../dom.js";
import { storeName } from "../names.js";
import { hrefOf, type Page, type View } from "../page.js";
import { choice, storeProblems } from "../parts.js";
import { type Rates, ratesOf } from "../rates.js";
import { duration, short, size } from "../text.js";

/** Kinds of commands with a line of their own. */
const KINDS_MAX = 6;

let pointed: number | undefined;

/** Returns the rates between consecutive samples, and their times. */
function history(page: Page): { times: number[]; rates: (Rates | undefined)[] } {
  const only = Number(page.query.get("store") || Number.NaN);
  const rates = page.loads.slice(1).map((now, i) => {
    const before = page.loads[i];
    return before && ratesOf(before, now, Number.isNaN(only) ? undefined : only);
  });
  return { times: page.loads.slice(1).map(({ atMs }) => atMs), rates };
}

/** Returns a line for each of the commonest kinds of commands, and one for all others. */
function commandSeries(rates: readonly (Rates | undefined)[]): Series[] {
  const totals = new Map<string, number>();
  for (const each of rates)
    for (const [kind, rate] of each?.commands ?? []) totals.set(kind, (totals.get(kind) ?? 0) + rate);
  const kinds = [...totals].sort(([, a], [, b]) => b - a).map(([kind]) => kind);
  const busy = kinds.filter((kind) => (totals.get(kind) ?? 0) > 0);
  const own = busy.slice(0, KINDS_MAX);
  const lines = own.map((kind) => ({
    name: kind,
    values: rates.map((each) => (each === undefined ? Number.NaN : (each.commands.get(kind) ?? 0))),
  }));
  if (busy.length <= KINDS_MAX) return lines;
  const others = rates.map((each) => {
    const rest = [...(each?.commands ?? [])].filter(([kind]) => !own.includes(kind));
    return each === undefined ? Number.NaN : rest.reduce((sum, [, rate]) => sum + rate, 0);
  });
  return [...lines, { name: "others", values: others }];
}

function perStore(rates: readonly (Rates | undefined)[], of: (rates: Rates) => ReadonlyMap<number, number>): Series[] {
  const ids = new Set(rates.flatMap((each) => (each === undefined ? [] : [...of(each).keys()])));
  return [...ids]
    .sort((a, b) => a - b)
    .map((id) => ({
      name: storeName(id),
      values: rates.map((each) => (each && of(each).get(id)) ?? Number.NaN),
    }));
}

export const TRAFFIC: View = {
  title: "Traffic",
  everyMs: 60_000,
  draw(page) {
    const { rates, times } = history(page);
    const chosen = page.query.get("store") ?? "";
    const stores = page.overview?.stores.filter(({ state }) => state !== "Tombstone") ?? [];
    const links = ["", ...stores.map(({ id }) => String(id))].map((id) => ({
      text: id === "" ? "All stores" : storeName(Number(id)),
      href: hrefOf("traffic", { store: id }),
      isChosen: id === chosen,
    }));
    const problems = storeProblems(page.loads.at(-1)?.stores ?? []);
    const controls = h("div", { class: "controls" }, choice("Stores", links));
    if (times.length === 0) return [controls, h("p", { class: "empty asking" }, "Looking for a few seconds …")];
    const at = pointed === undefined ? undefined : Math.min(pointed, times.length - 1);
    const onPoint = (index: number | undefined): void => {
      pointed = index;
      page.draw();
    };
    const shared = { times, at, onPoint };
    const quantiles = (["p50", "p99"] as const).map((name) => ({
      name,
      values: rates.map((each) => (each?.[name] ?? Number.NaN) * 1000),
    }));
    const cores = (value: number): string => `${short(value * 100)}%`;
    return [
      controls,
      problems,
      h(
        "div",
        { class: "charts" },
        lineChart({
          ...shared,
          title: "Commands a second",
          format: short,
          series: commandSeries(rates),
        }),
        lineChart({ ...shared, title: "Latency", format: duration, series: quantiles }),
        lineChart({
          ...shared,
          title: "Processor, share of a core",
          format: cores,
          series: perStore(rates, ({ cpu }) => cpu),
        }),
        lineChart({
          ...shared,
          title: "Memory",
          format: size,
          isBytes: true,
          series: perStore(rates, ({ memory }) => memory),
        }),
      ),
      h("p", { class: "muted small" }, "The last five minutes, since this page was opened."),
    ];
  },
};
