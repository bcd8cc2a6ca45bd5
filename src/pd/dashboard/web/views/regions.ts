/** Regions with their replicas: found, filtered and paged by the server. One shows its Raft state. */

import { type Answered, answered, ask } from "../answers.js";
import { type Child, h } from "../dom.js";
import { type Field, filterForm } from "../form.js";
import { storeName } from "../names.js";
import { hrefOf, type Page, type Query, queryWith, type View } from "../page.js";
import {
  asking,
  badge,
  boundary,
  type Column,
  choice,
  type Inset,
  pager,
  panel,
  table,
  withAddresses,
} from "../parts.js";
import { count, size, whole } from "../text.js";
import type { FromStores, PeerJson, RaftJson, RegionJson, RegionsJson } from "../types.js";
import { PROBLEMS } from "./overview.js";

const PAGE_SIZE = 50;
const MIB = 1024 * 1024;
const ORDERS = [
  { order: "key", text: "By key" },
  { order: "size", text: "Largest" },
  { order: "written", text: "Most written" },
  { order: "read", text: "Most read" },
] as const;

const NOTE =
  "Regions report once a minute: their size, and what was written and read since the last report. Versions is an " +
  "estimate that counts every write of a key until old versions are removed; Usage counts keys.";

let found: Answered<RegionsJson> | undefined;
/** The Region that was last asked for; without `region` if there is none with that id. */
let chosen:
  | { readonly id: string; readonly region: RegionJson | undefined; readonly raft: FromStores<RaftJson> }
  | undefined;

function listQuery(page: Page): Query {
  const { region: _, ...filters } = Object.fromEntries(page.query);
  return { ...filters, count: PAGE_SIZE };
}

const hrefWith = (page: Page, changes: Query): string => hrefOf("regions", queryWith(page, changes));

function peerText(peer: PeerJson): Child {
  const tone = peer.isDown ? "bad" : peer.isPending ? "warn" : peer.isLeader ? "good" : "plain";
  const notes = [
    peer.isLeader && "leads",
    peer.isDown && "down",
    peer.isPending && "lags",
    peer.role !== "Voter" && peer.role,
  ].filter((note) => note !== false);
  return [badge(tone, [storeName(peer.store), ...notes].join(", ")), " "];
}

function columns(page: Page): readonly Column<RegionJson>[] {
  return [
    {
      title: "Region",
      cell: ({ id }) => h("a", { id: `region-${id}`, href: hrefWith(page, { region: id }) }, String(id)),
    },
    { title: "From", cell: ({ start }) => boundary(start, "first key") },
    { title: "To", cell: ({ end }) => boundary(end, "last key") },
    { title: "Replicas", cell: ({ peers }) => peers.map(peerText) },
    { title: "Size", isNumber: true, cell: ({ sizeMiB }) => size(sizeMiB * MIB) },
    { title: "Versions", isNumber: true, cell: ({ keys }) => `~${whole(keys)}` },
    { title: "Written", isNumber: true, cell: ({ writtenBytes }) => size(writtenBytes) },
    { title: "Read", isNumber: true, cell: ({ readBytes }) => size(readBytes) },
  ];
}

type PeerRow = PeerJson & {
  readonly state: RaftJson | undefined;
  readonly problem: string | undefined;
};

const PEER_COLUMNS: readonly Column<PeerRow>[] = [
  { title: "Replica", cell: ({ id }) => String(id) },
  { title: "On", cell: peerText },
  { title: "Raft", cell: ({ state }) => state?.raft_status.soft_state.raft_state ?? "–" },
  {
    title: "Term",
    isNumber: true,
    cell: ({ state }) => state?.raft_status.hard_state.term ?? "–",
  },
  {
    title: "Committed",
    isNumber: true,
    cell: ({ state }) => state?.raft_status.hard_state.commit ?? "–",
  },
  {
    title: "Applied",
    isNumber: true,
    cell: ({ state }) => state?.raft_apply.applied_index ?? "–",
  },
  {
    title: "Log begins after",
    isNumber: true,
    cell: ({ state }) => state?.raft_apply.truncated_state.index ?? "–",
  },
  { title: "Problem", cell: ({ problem }) => withAddresses(problem ?? "") },
];

function details(id: string): Child {
  if (chosen?.id !== id) return h("p", {}, "Asking the stores …");
  const { raft, region } = chosen;
  if (region === undefined) return h("p", {}, "There is no such Region.");
  const rows = region.peers.map((peer): PeerRow => {
    const answer = raft.stores.find((store) => store.id === peer.store);
    return { ...peer, state: answer?.value, problem: answer?.problem };
  });
  return [
    h("p", {}, boundary(region.start, "first key"), " to ", boundary(region.end, "last key")),
    h("p", { class: "muted" }, `Epoch: version ${region.version}, conf_ver ${region.confVer}`),
    region.problems.map((name) => h("p", { class: "notice warn" }, `It has ${PROBLEMS[name] ?? name}.`)),
    table(`Replicas of Region ${id}`, PEER_COLUMNS, rows, (peer) => peer.id),
  ];
}

function inset(page: Page, { regions }: RegionsJson): Inset | undefined {
  const id = page.query.get("region");
  if (id === null) return undefined;
  const close = { href: hrefWith(page, { region: undefined }), opener: `region-${id}` };
  const afterRows = regions.findIndex((region) => String(region.id) === id) + 1;
  return { afterRows, panel: panel(`Region ${id}`, close, details(id)) };
}

function form(page: Page): Child {
  const stores = page.overview?.stores.map(({ id }) => [String(id), storeName(id)] as const) ?? [];
  const problems = [["", "or without problems"], ["any", "any problem"], ...Object.entries(PROBLEMS)] as const;
  const fields: Field[] = [
    { name: "find", label: "Id or key", placeholder: "12, user/7 or 0x…" },
    { name: "store", label: "On", options: [["", "any store"], ...stores] },
    { name: "problem", label: "With", options: problems },
  ];
  return filterForm(page, fields, "Find", (filters) => hrefWith(page, { ...filters, from: undefined }));
}

function pages(page: Page, { regions, total }: RegionsJson): Child {
  const from = Number(page.query.get("from") ?? 0);
  const href = (to: number): string => hrefWith(page, { from: to > 0 ? to : undefined, region: undefined });
  const range = regions.length === 0 ? "" : `, ${whole(from + 1)} to ${whole(from + regions.length)} shown`;
  return pager(`${count(total, "Region")}${range}`, {
    Previous: from > 0 && href(from - PAGE_SIZE),
    Next: from + regions.length < total && href(from + PAGE_SIZE),
  });
}

export const REGIONS: View = {
  title: "Regions",
  everyMs: 5000,
  async load(page) {
    found = await ask<RegionsJson>(page, "regions", listQuery(page));
    const id = page.query.get("region");
    if (id === null) return;
    const [{ regions }, raft] = await Promise.all([
      page.get<RegionsJson>("regions", { find: id }),
      page.get<FromStores<RaftJson>>("raft", { region: id }),
    ]);
    chosen = { id, region: regions.find((region) => String(region.id) === id), raft };
  },
  draw(page) {
    const order = page.query.get("order") ?? "key";
    const orders = ORDERS.map((each) => ({
      text: each.text,
      href: hrefWith(page, { order: each.order, from: undefined }),
      isChosen: each.order === order,
    }));
    const controls = [form(page), h("div", { class: "controls" }, choice("Order", orders))];
    const shown = answered(listQuery(page), found)?.answer;
    if (shown === undefined) return [controls, asking("PD")];
    return [
      controls,
      pages(page, shown),
      table("Regions", columns(page), shown.regions, ({ id }) => id, "No Region fits.", inset(page, shown)),
      h("p", { class: "muted small" }, NOTE),
    ];
  },
};
