/** Regions with their replicas: found, filtered and paged by the server. One shows its Raft state. */

import { type Child, h } from "../dom.js";
import { storeName } from "../names.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { badge, boundary, type Column, choice, table, withAddresses } from "../parts.js";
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

let found: RegionsJson | undefined;
let chosen: RegionJson | undefined;
let raft: FromStores<RaftJson> | undefined;

/** Returns the filters in the address, with changes. */
function filters({ query }: Page, changes: Query = {}): Query {
  return { ...Object.fromEntries(query), ...changes };
}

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
      cell: ({ id }) => h("a", { href: hrefOf("regions", filters(page, { region: id })) }, String(id)),
    },
    { title: "From", cell: ({ start }) => boundary(start, "first key") },
    { title: "To", cell: ({ end }) => boundary(end, "last key") },
    { title: "Replicas", cell: ({ peers }) => peers.map(peerText) },
    { title: "Size", isNumber: true, cell: ({ sizeMiB }) => size(sizeMiB * MIB) },
    { title: "Keys", isNumber: true, cell: ({ keys }) => whole(keys) },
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

function details(page: Page): Child {
  if (!page.query.has("region")) return undefined;
  const id = page.query.get("region");
  const close = h("a", { href: hrefOf("regions", filters(page, { region: undefined })) }, "Close");
  const head = h("h2", {}, `Region ${id} `, h("small", {}, close));
  if (chosen === undefined || String(chosen.id) !== id) {
    return h("section", { class: "panel" }, head, h("p", {}, "There is no such Region, or not yet."));
  }
  const rows = chosen.peers.map((peer): PeerRow => {
    const answer = raft?.stores.find((store) => store.id === peer.store);
    return { ...peer, state: answer?.value, problem: answer?.problem };
  });
  return h(
    "section",
    { class: "panel" },
    head,
    h("p", {}, boundary(chosen.start, "first key"), " to ", boundary(chosen.end, "last key")),
    h("p", { class: "muted" }, `Epoch: version ${chosen.version}, conf_ver ${chosen.confVer}`),
    chosen.problems.map((name) => h("p", { class: "notice warn" }, `It has ${PROBLEMS[name] ?? name}.`)),
    table(`Replicas of Region ${id}`, PEER_COLUMNS, rows, (peer) => peer.id),
  );
}

function form(page: Page): Child {
  const onsubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    const given = { find: String(data.get("find")), problem: String(data.get("problem")) };
    const store = String(data.get("store"));
    location.hash = hrefOf("regions", filters(page, { ...given, store, from: undefined }));
  };
  const select = (name: string, label: string, options: readonly (readonly [string, string])[]) =>
    h(
      "label",
      {},
      label,
      h(
        "select",
        { name },
        options.map(([value, text]) => h("option", { value, selected: (page.query.get(name) ?? "") === value }, text)),
      ),
    );
  const stores = page.overview?.stores.map(({ id }) => [String(id), storeName(id)] as const) ?? [];
  const problems = Object.entries(PROBLEMS).map(([name, text]) => [name, text] as const);
  return h(
    "form",
    { class: "controls", onsubmit, role: "search" },
    h(
      "label",
      {},
      "Id or key",
      h("input", {
        name: "find",
        value: page.query.get("find") ?? "",
        placeholder: "12, user/7 or 0x…",
        autocomplete: "off",
        spellcheck: "false",
      }),
    ),
    select("store", "On", [["", "any store"], ...stores]),
    select("problem", "With", [["", "or without problems"], ["any", "any problem"], ...problems]),
    h("button", {}, "Find"),
  );
}

function pager(page: Page, { regions, total }: RegionsJson): Child {
  const from = Number(page.query.get("from") ?? 0);
  const link = (text: string, to: number, isPossible: boolean): Child =>
    isPossible && h("a", { href: hrefOf("regions", filters(page, { from: to || undefined })) }, text);
  const range = regions.length === 0 ? "" : `, ${whole(from + 1)} to ${whole(from + regions.length)} shown`;
  return h(
    "nav",
    { class: "pager", "aria-label": "Pages" },
    h("span", {}, `${count(total, "Region")}${range}`),
    link("Previous", Math.max(0, from - PAGE_SIZE), from > 0),
    link("Next", from + PAGE_SIZE, from + regions.length < total),
  );
}

export const REGIONS: View = {
  title: "Regions",
  everyMs: 5000,
  async load(page) {
    const { region, ...query } = Object.fromEntries(page.query);
    found = await page.get<RegionsJson>("regions", { ...query, count: PAGE_SIZE });
    if (region === undefined) return;
    const [one, states] = await Promise.all([
      page.get<RegionsJson>("regions", { find: region }),
      page.get<FromStores<RaftJson>>("raft", { region }),
    ]);
    [chosen, raft] = [one.regions.find(({ id }) => String(id) === region), states];
  },
  draw(page) {
    const order = page.query.get("order") ?? "key";
    const orders = ORDERS.map((each) => ({
      text: each.text,
      href: hrefOf("regions", filters(page, { order: each.order, from: undefined })),
      isChosen: each.order === order,
    }));
    const controls = [form(page), h("div", { class: "controls" }, choice("Order", orders))];
    if (found === undefined) return [controls, h("p", { class: "empty" }, "Asking PD …")];
    return [
      controls,
      details(page),
      pager(page, found),
      table("Regions", columns(page), found.regions, ({ id }) => id, "No Region fits."),
      h(
        "p",
        { class: "muted small" },
        "Regions report once a minute: their size, and what was written and read since the last report.",
      ),
    ];
  },
};
