/** The cluster at a glance: what is wrong, the main figures, and each store. */
import type { Child } from "../dom.js";
import { h } from "../dom.js";
import { runnable, storeName } from "../names.js";
import { hrefOf, type Page, type View } from "../page.js";
import { asking, tile, withAddresses, withoutScheme } from "../parts.js";
import { ratesOf } from "../rates.js";
import { age, count, dateTime, duration, short, size, timeOfTs, whole } from "../text.js";
import type { KeysJson, OverviewJson } from "../types.js";
import { welcome } from "../welcome.js";
import { storeTable } from "./stores.js";

const YEAR_MS = 365 * 86_400_000;
const FIRST_KEY_POLL_MS = 5000;

/** The first key of the cluster, or none; undefined where that is not known. */
let first: KeysJson | undefined;

/** Words for the names of problems. */
export const PROBLEMS: Readonly<Record<string, string>> = {
  "no-majority": "no majority",
  "no-leader": "no leader",
  "miss-peer": "too few replicas",
  "extra-peer": "too many replicas",
  "down-peer": "a replica that is down",
  "pending-peer": "a replica that lags behind",
  "offline-peer": "a replica on a store that leaves",
};

/** A notice above the view names the stores that are lost, so neither they nor their replicas get another one. */
function problemsOf({ regions, stores }: OverviewJson): Child {
  const silent = stores
    .filter(({ health, isLost }) => health === "silent" && !isLost)
    .map(({ id, statusAddress }) =>
      h("p", { class: "notice bad" }, withAddresses(`${storeName(id)} does not answer at ${statusAddress}.`)),
    );
  const wrong = Object.entries(regions.problems).map(([name, number]) =>
    h(
      "p",
      { class: "notice warn" },
      h("a", { href: hrefOf("regions", { problem: name }) }, count(number, "Region")),
      ` with ${PROBLEMS[name] ?? name}`,
    ),
  );
  return [silent, wrong];
}

/** Returns how long something lasts. BR's pauses last for thousands of years if it fails. */
function lasting(leftMs: number): string {
  return leftMs > YEAR_MS ? "for more than a year" : `for another ${duration(leftMs)}`;
}

/** Returns what holds scheduling back, each with the command that ends it. */
function holdsOf({ pauses, temporary }: OverviewJson): Child {
  const notice = (text: string, command: string): Child =>
    h("p", { class: "notice warn" }, `${text}. To end that now: `, h("code", {}, runnable(command)));
  const values = temporary.map(({ key, value }) => `${key} = ${value}`).join(", ");
  const longest = Math.max(...temporary.map(({ leftMs }) => leftMs));
  return [
    pauses.map(({ leftMs, scheduler }) =>
      notice(`${scheduler} is paused ${lasting(leftMs)}`, `rutile ctl scheduler resume ${scheduler}`),
    ),
    temporary.length > 0 &&
      notice(`PD has temporary settings ${lasting(longest)}: ${values}`, "rutile ctl config end-temporary"),
  ];
}

function leadership({ count: all, leaderless, unavailable }: OverviewJson["regions"]): string {
  if (all === 0) return "none yet";
  if (unavailable === undefined) return "all have a leader";
  const { withoutMajority } = unavailable;
  return withoutMajority > 0 ? `${whole(withoutMajority)} without a majority` : `${whole(leaderless)} without a leader`;
}

function figures(page: Page, overview: OverviewJson): Child {
  const { pd, regions, stores } = overview;
  const present = stores.filter(({ state }) => state !== "Tombstone");
  const answering = present.filter(({ health, isLost }) => health !== "silent" && !isLost).length;
  const [before, now] = page.loads.slice(-2);
  const rates = before !== undefined && now !== undefined ? ratesOf(before, now) : undefined;
  const commands = [...(rates?.commands.values() ?? [])].reduce((sum, each) => sum + each, 0);
  // Commands that wait for a Region are in no figure, and those that are refused look quick.
  const isOut = regions.unavailable !== undefined;
  const latency = isOut || rates === undefined || Number.isNaN(rates.p99) ? undefined : rates.p99;
  const noLatency = isOut ? "keys cannot be read" : rates === undefined ? "not measured" : "no commands now";
  const used = present.reduce((sum, store) => sum + store.used, 0);
  return h(
    "dl",
    { class: "tiles" },
    tile("Stores", `${answering} of ${present.length}`, "answer", answering < present.length ? "bad" : "good"),
    tile("Regions", whole(regions.count), leadership(regions), isOut ? "bad" : "plain"),
    tile("Data", size(used), "with replicas and logs"),
    tile("Commands", rates === undefined ? "–" : short(commands), "a second"),
    tile(
      "Latency",
      latency === undefined ? "–" : duration(latency * 1000),
      latency === undefined ? noLatency : "p99 of all commands",
    ),
    tile("PD", `up ${age(overview.atMs - pd.startedMs)}`, withAddresses(pd.urls.map(withoutScheme).join(", "))),
  );
}

/** Returns what is of interest once. */
function notes({ clusterId, gcSafePoint, pd, version }: OverviewJson): string {
  const keptFrom = timeOfTs(gcSafePoint);
  const versions =
    keptFrom === undefined
      ? "GC has not deleted old versions yet"
      : `old versions are kept since ${dateTime(keptFrom)}`;
  return `Rutile ${version}, cluster ${clusterId}, PD ${pd.name}; ${versions}.`;
}

export const OVERVIEW: View = {
  title: "Overview",
  everyMs: 60_000,
  async load(page) {
    if (page.overview?.keyBrowser === false || first?.pairs.length === 1) return;
    const { count: regions = 0, unavailable } = page.overview?.regions ?? {};
    const isReadable = regions > 0 && unavailable === undefined;
    // The figures do not depend on this answer, and the notices say why keys cannot be read.
    first = isReadable ? await page.get<KeysJson>("keys", { count: 1 }).catch(() => undefined) : undefined;
    page.reloadIn(FIRST_KEY_POLL_MS);
  },
  draw(page) {
    const { overview } = page;
    if (overview === undefined) return asking("PD");
    return [
      problemsOf(overview),
      holdsOf(overview),
      first?.pairs.length === 0 && welcome(overview, first),
      figures(page, overview),
      h("h2", {}, "Stores"),
      storeTable(overview),
      h("p", { class: "muted small" }, notes(overview)),
    ];
  },
};
