/** What PD changes in the cluster: plans under way, those that ended, and Regions that wait for one. */
import { h } from "../dom.js";
import { withStoreNames } from "../names.js";
import { hrefOf, type View } from "../page.js";
import { asking, badge, type Column, type Tone, table } from "../parts.js";
import { duration, whole } from "../text.js";
import type { OperatorJson, OperatorsJson } from "../types.js";

let all: OperatorsJson | undefined;

const regionLink = (id: number) => h("a", { href: hrefOf("regions", { region: id, find: id }) }, String(id));

const TONES: Readonly<Record<string, Tone>> = { success: "good", timeout: "bad", canceled: "warn" };

const COLUMNS: readonly Column<OperatorJson>[] = [
  { title: "Region", cell: ({ region_id }) => regionLink(region_id) },
  { title: "Plan", cell: ({ brief, desc }) => [h("strong", {}, desc), " ", withStoreNames(brief)] },
  { title: "State", cell: ({ status }) => badge(TONES[status.toLowerCase()] ?? "plain", status) },
  {
    title: "Steps",
    cell: ({ current_step, steps }) =>
      h(
        "ol",
        { class: "steps" },
        steps.map((step, at) => h("li", { class: at < current_step ? "done" : undefined }, withStoreNames(step))),
      ),
  },
  { title: "Reason", cell: ({ reason }) => withStoreNames(reason) },
  { title: "Time", isNumber: true, cell: ({ seconds }) => duration(seconds * 1000) },
];

const WAITING: readonly Column<OperatorsJson["waiting"][number]>[] = [
  { title: "Region", cell: ({ region_id }) => regionLink(region_id) },
  { title: "Why it has no plan", cell: ({ reason }) => withStoreNames(reason) },
];

export const OPERATORS: View = {
  title: "Operators",
  everyMs: 2000,
  async load(page) {
    all = await page.get<OperatorsJson>("operators");
  },
  draw() {
    if (all === undefined) return asking("PD");
    const { finished, running, running_total, waiting, waiting_total } = all;
    const keyOf = ({ desc, region_id }: OperatorJson): string => `${region_id} ${desc}`;
    return [
      h("p", { class: "muted" }, "An operator is PD's plan for one Region: move a replica, a leader …"),
      h("h2", {}, `In progress (${whole(running_total)})`),
      table("Operators in progress", COLUMNS, running, keyOf, "PD changes nothing now."),
      waiting_total > 0 && [
        h("h2", {}, `Regions that need one and have none (${whole(waiting_total)})`),
        table("Regions without an operator", WAITING, waiting, ({ region_id }) => region_id),
      ],
      h("h2", {}, "Ended in the last minutes"),
      table("Ended operators", COLUMNS, finished, keyOf, "None."),
    ];
  },
};
