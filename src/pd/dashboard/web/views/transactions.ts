/** Transactions on each store, and which of them waits for which. */

import { type Child, h } from "../dom.js";
import { storeName } from "../names.js";
import type { View } from "../page.js";
import { asking, badge, type Column, namedKey, storeProblems, table } from "../parts.js";
import { clock, duration, timeOfTs, whole } from "../text.js";
import type { ContendedJson, FromStores, TxnJson } from "../types.js";
import { type Wait, type WaitTree, waitTrees } from "../waits.js";

type Command = TxnJson["commands"]["oldest"][number] & { readonly store: number };
type Known = { readonly id: number; readonly value: TxnJson };

type Answers = FromStores<TxnJson> & { readonly atMs: number };

let answers: Answers | undefined;

function since(ts: string | null, atMs: number): string {
  const ms = timeOfTs(ts);
  return ms === undefined ? "–" : `${duration(Math.max(0, atMs - ms))} ago`;
}

const COMMANDS: readonly Column<Command>[] = [
  { title: "Store", cell: ({ store }) => storeName(store) },
  { title: "Command", cell: ({ command }) => command },
  { title: "Region", isNumber: true, cell: ({ region_id }) => String(region_id) },
  { title: "Keys", isNumber: true, cell: ({ keys }) => whole(keys) },
  { title: "First key", cell: ({ first_key }) => namedKey(first_key ?? "") },
  { title: "Running for", isNumber: true, cell: ({ age_ms }) => duration(age_ms) },
];

const CONTENDED: readonly Column<ContendedJson>[] = [
  { title: "Key", cell: ({ key }) => namedKey(key) },
  { title: "Conflicts", isNumber: true, cell: ({ conflicts }) => whole(conflicts) },
  { title: "Waits", isNumber: true, cell: ({ waits }) => whole(waits) },
  { title: "Last", isNumber: true, cell: ({ quiet_ms }) => `${duration(quiet_ms)} ago` },
];

const storeColumns = (atMs: number): readonly Column<Known>[] => [
  { title: "Store", cell: ({ id }) => storeName(id) },
  { title: "Commands running", isNumber: true, cell: ({ value }) => whole(value.commands.running) },
  { title: "Waits for latches", isNumber: true, cell: ({ value }) => whole(value.latches.waiting) },
  { title: "Waits for locks", isNumber: true, cell: ({ value }) => whole(value.lock_waits_total) },
  { title: "Deadlocks found", isNumber: true, cell: ({ value }) => whole(value.deadlocks.found) },
  { title: "Resolved until", isNumber: true, cell: ({ value }) => since(value.resolved_ts.min, atMs) },
];

function tree({ txn, wait, waiting }: WaitTree): Child {
  const ms = timeOfTs(txn);
  const name = ms === undefined ? txn : `Transaction of ${clock(ms, true)}`;
  const state =
    wait === undefined
      ? badge("warn", "has the lock")
      : ["waits for ", namedKey(wait.key), h("small", {}, ` since ${duration(wait.waitMs)}`)];
  return h(
    "li",
    { "data-key": txn },
    h("strong", {}, name),
    " ",
    state,
    h("small", { class: "label" }, txn),
    waiting.length > 0 && h("ul", {}, waiting.map(tree)),
  );
}

export const TRANSACTIONS: View = {
  title: "Transactions",
  everyMs: 2000,
  async load(page) {
    answers = await page.get<Answers>("txn");
  },
  draw() {
    if (answers === undefined) return asking("the stores");
    const known = answers.stores.flatMap(({ id, value }) => (value === undefined ? [] : [{ id, value }]));
    const waits = known.flatMap(({ value }) =>
      value.lock_waits.map(
        ({ key, txn, wait_for_txn, wait_ms }): Wait => ({
          key,
          txn,
          holder: wait_for_txn,
          waitMs: wait_ms,
        }),
      ),
    );
    const commands = known.flatMap(({ id, value }) =>
      value.commands.oldest.map((command) => ({ ...command, store: id })),
    );
    const contended = known.flatMap(({ value }) => value.contended_keys);
    contended.sort((a, b) => b.conflicts + b.waits - a.conflicts - a.waits);
    return [
      storeProblems(answers.stores),
      h("h2", {}, "Who waits for whom"),
      waits.length === 0
        ? h("p", { class: "empty" }, "No transaction waits for another.")
        : h("ul", { class: "tree" }, waitTrees(waits).map(tree)),
      h("h2", {}, "The most contended keys"),
      table("Contended keys", CONTENDED, contended, (row) => contended.indexOf(row), "No recent conflict."),
      h("h2", {}, "Commands in progress, oldest first"),
      table(
        "Commands in progress",
        COMMANDS,
        commands.sort((a, b) => b.age_ms - a.age_ms),
        ({ age_ms, command, store }) => `${store} ${command} ${age_ms}`,
        "None at this moment.",
      ),
      h("h2", {}, "Stores"),
      table("Transactions by store", storeColumns(answers.atMs), known, ({ id }) => id),
    ];
  },
};
