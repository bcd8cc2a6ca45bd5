/** The table of stores on the overview. The stores of one `rutile start` fail together, so they share a row. */
import { type Child, h } from "../dom.js";
import { storeName } from "../names.js";
import { hrefOf } from "../page.js";
import { badge, type Column, type Tone, table, usage, withAddresses } from "../parts.js";
import { age, size, whole } from "../text.js";
import type { OverviewJson, StoreJson } from "../types.js";

/** Not empty. */
type Host = readonly StoreJson[];

/** PD hears from a store every 10 s. */
const LATE_HEARTBEAT_MS = 25_000;

/** Returns how a store is, as it says itself and as PD sees it. */
function storeState({ disk, health, isBusy, state }: StoreJson): [tone: Tone, text: string] {
  if (health === "silent") return ["bad", "Does not answer"];
  if (disk === "stalled" || disk === "full") return ["bad", `Disk ${disk}`];
  if (state !== "Up") return [state === "Down" ? "bad" : "warn", state];
  if (disk === "nearly full") return ["warn", "Disk nearly full"];
  if (disk === "slow") return ["warn", "Slow disk"];
  return isBusy ? ["warn", "Busy"] : ["good", "Up"];
}

/** Returns one state if the stores agree, and otherwise the state of each. */
function hostState(host: Host): Child {
  const states = host.map((store) => [...storeState(store), store.id] as const);
  if (new Set(states.map(([, text]) => text)).size === 1) return badge(...storeState(host[0] as StoreJson));
  return states.map(([tone, text, id]) => h("div", {}, badge(tone, `${storeName(id)}: ${text}`)));
}

function sumOf(stores: Host, field: "regions" | "leaders" | "used"): number {
  return stores.reduce((sum, store) => sum + store[field], 0);
}

function mostOf(stores: Host, field: "startedMs" | "silenceMs"): number {
  return Math.max(...stores.map((store) => store[field]));
}

const running = (host: Host): Host => host.filter(({ isLost }) => !isLost);

/** The stores may share a disk, so their figures must not be added. This shows the one with the least room. */
function diskCell(host: Host): Child {
  const [fullest] = host.filter(({ capacity }) => capacity > 0).sort((a, b) => a.available - b.available);
  const { available = 0, capacity = 0 } = fullest ?? {};
  return usage(capacity - available, capacity);
}

function heartbeatCell(host: Host): Child {
  const silenceMs = mostOf(host, "silenceMs");
  const text = silenceMs < 1000 ? "just now" : `${age(silenceMs)} ago`;
  return h("span", { class: silenceMs > LATE_HEARTBEAT_MS ? "late" : undefined }, text);
}

function addressCell(host: Host): Child {
  const labels = new Set(host.flatMap((store) => Object.entries(store.labels).map((label) => label.join("="))));
  return [
    host.map(({ address }) => h("div", {}, withAddresses(address))),
    [...labels].map((label) => h("small", { class: "label" }, label)),
  ];
}

const columns = (atMs: number): readonly Column<Host>[] => [
  {
    title: "Store",
    cell: (host) => [
      host.map(({ id }) =>
        h("div", {}, h("a", { class: "whole", href: hrefOf("regions", { store: id }) }, storeName(id))),
      ),
      host.length > 1 && h("small", { class: "label" }, "one host"),
    ],
  },
  {
    title: "State",
    cell: (host) => [
      hostState(host),
      running(host).length > 0 &&
        h("small", { class: "label" }, `began ${age(atMs - mostOf(running(host), "startedMs"))} ago`),
    ],
  },
  { title: "Address", cell: addressCell },
  { title: "Regions", isNumber: true, cell: (host) => whole(sumOf(host, "regions")) },
  {
    title: "Leaders",
    isNumber: true,
    cell: (host) => (running(host).length === 0 ? "–" : whole(sumOf(running(host), "leaders"))),
  },
  { title: "Disk", cell: diskCell },
  { title: "Data", isNumber: true, cell: (host) => size(sumOf(host, "used")) },
  { title: "Heartbeat", isNumber: true, cell: heartbeatCell },
];

export function storeTable({ atMs, stores }: OverviewJson): Child {
  // A store that has left the cluster is no part of a host.
  const rowOf = ({ group, id, state }: StoreJson): string => (state === "Tombstone" ? `left ${id}` : `${group}`);
  const hosts = [...new Set(stores.map(rowOf))].map((row) => stores.filter((store) => rowOf(store) === row));
  return table("Stores", columns(atMs), hosts, ([first]) => rowOf(first as StoreJson), "No store has joined yet.");
}
