/** The newest commands that took longer than `slow-log-threshold`, of all stores. */

import { type Child, h } from "../dom.js";
import { storeName } from "../names.js";
import type { View } from "../page.js";
import { asking, type Column, namedKey, storeProblems, table } from "../parts.js";
import { clock, duration, whole } from "../text.js";
import type { FromStores, SlowJson } from "../types.js";

type Row = SlowJson["commands"][number] & { readonly store: number };

let answers: FromStores<SlowJson> | undefined;

/** Where the time went, in the order in which it passes. */
const STAGES = [
  ["latch_wait_ms", "for latches"],
  ["lock_wait_ms", "for locks"],
  ["snapshot_wait_ms", "for a snapshot"],
  ["process_ms", "reading"],
  ["write_ms", "writing"],
] as const;

function stages(row: Row): Child {
  const parts = STAGES.flatMap(([name, text]) => {
    const ms = Number(row[name] ?? 0);
    return ms > 0 ? [`${duration(ms)} ${text}`] : [];
  });
  return parts.join(", ");
}

const COLUMNS: readonly Column<Row>[] = [
  { title: "Ended", cell: ({ ended_ms }) => clock(ended_ms, true) },
  { title: "Store", cell: ({ store }) => storeName(store) },
  { title: "Command", cell: ({ command }) => command },
  { title: "Time", isNumber: true, cell: ({ total_ms }) => h("strong", {}, duration(total_ms)) },
  { title: "Of it", cell: stages },
  {
    title: "Keys",
    isNumber: true,
    cell: ({ keys }) => (keys === undefined ? "–" : whole(Number(keys))),
  },
  {
    title: "First key",
    cell: ({ first_key }) => (first_key === undefined ? "–" : namedKey(String(first_key))),
  },
  {
    title: "Versions read",
    isNumber: true,
    cell: ({ total_versions }) => (total_versions === undefined ? "–" : whole(Number(total_versions))),
  },
];

export const SLOW: View = {
  title: "Slow commands",
  everyMs: 3000,
  async load(page) {
    answers = await page.get<FromStores<SlowJson>>("slow");
  },
  draw() {
    if (answers === undefined) return asking("the stores");
    const rows = answers.stores.flatMap(({ id, value }) =>
      (value?.commands ?? []).map((command): Row => ({ ...command, store: id })),
    );
    rows.sort((a, b) => b.ended_ms - a.ended_ms);
    const threshold = answers.stores.find(({ value }) => value !== undefined)?.value?.threshold_ms;
    return [
      storeProblems(answers.stores),
      threshold !== undefined &&
        h(
          "p",
          { class: "muted" },
          `Commands that took ${duration(threshold)} or longer (slow-log-threshold). `,
          "Each store keeps the newest 256.",
        ),
      table(
        "Slow commands",
        COLUMNS,
        rows,
        ({ command, ended_ms, store, total_ms }) => `${store} ${command} ${ended_ms} ${total_ms}`,
        "No command has been slow since the stores started.",
      ),
    ];
  },
};
