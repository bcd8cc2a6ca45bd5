/** The queues of programs, and the jobs and schedules of one. It only reads. */
import { type Answered, answered, ask, keyspaceChoice, keyspaceIn, keyspaceNames, withheld } from "../answers.js";
import { type Child, h } from "../dom.js";
import { filterForm } from "../form.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { asking, bytes, type Column, choice, pager, table, textLines, withCommands } from "../parts.js";
import { dateTime, whole } from "../text.js";
import type { JobJson, JobStateJson, JobsJson, QueuesJson, ScheduleJson, ShownValue } from "../types.js";

type QueueJson = QueuesJson["queues"][number];

const STATES: Readonly<Record<JobStateJson, string>> = {
  waiting: "Waiting",
  delayed: "Delayed",
  active: "Active",
  failed: "Failed",
};
const STATE_NAMES = Object.keys(STATES) as JobStateJson[];
const VALUE_BYTES = 2000;
const FIELDS = [{ name: "queue", label: "Queue", placeholder: 'mails or ["mails","eu"]' }];

let found: Answered<QueuesJson> | undefined;
let chosen: Answered<JobsJson> | undefined;
let keyspaces: readonly string[] = [];

function jobsQuery(page: Page): Query {
  const { after, queue, state = "waiting" } = Object.fromEntries(page.query);
  return { ...keyspaceIn(page), queue, state, after };
}

function hrefTo(page: Page, query: Query): string {
  return hrefOf("queues", { ...keyspaceIn(page), ...query });
}

const counted = (count: number, most: number): string => `${whole(count)}${count >= most ? "+" : ""}`;
const text = (given: string | undefined): Child => (given === undefined ? "–" : textLines(given.split("\n")));
const time = (ms: number | undefined): Child =>
  ms === undefined ? "–" : h("span", { class: "unbroken" }, dateTime(ms));

function valueCell({ decoded, value, valueBytes }: ShownValue): Child {
  return h(
    "div",
    { class: "value narrow" },
    decoded === undefined ? bytes(value, VALUE_BYTES, valueBytes) : text(decoded),
  );
}

function errorCell({ error, stack }: JobJson): Child {
  return [
    h("div", { class: "narrow" }, text(error)),
    stack !== undefined &&
      h("details", {}, h("summary", {}, "Stack"), h("div", { class: "value narrow" }, text(stack))),
  ];
}

const JOB_COLUMNS: readonly Column<JobJson>[] = [
  {
    title: "Job",
    cell: ({ id, key, priority, schedule }) => [
      h("code", { class: "unbroken" }, id),
      key !== undefined && h("small", { class: "label" }, "key ", text(key)),
      priority !== undefined && h("small", { class: "label" }, `priority ${priority}`),
      schedule !== undefined && h("small", { class: "label" }, "schedule ", text(schedule)),
    ],
  },
  { title: "Value", cell: valueCell },
  { title: "Due", cell: ({ dueMs }) => time(dueMs) },
  { title: "Attempts", isNumber: true, cell: ({ attempts }) => whole(attempts) },
  { title: "Last error", cell: errorCell },
];

const SCHEDULE_COLUMNS: readonly Column<ScheduleJson>[] = [
  { title: "Schedule", cell: ({ name }) => text(name) },
  { title: "Times", cell: ({ cron, timeZone }) => text(`${cron} in ${timeZone}`) },
  { title: "Next", cell: ({ nextMs }) => time(nextMs) },
  { title: "Value", cell: valueCell },
];

function drawQueues(page: Page, { countedMax, isComplete, queues }: QueuesJson): Child {
  const columns: Column<QueueJson>[] = [
    {
      title: "Queue",
      cell: ({ name }) => h("a", { class: "key", href: hrefTo(page, { queue: name }) }, text(name)),
    },
    ...STATE_NAMES.map((state) => ({
      title: STATES[state],
      isNumber: true,
      cell: ({ counts, name }: QueueJson) =>
        h("a", { href: hrefTo(page, { queue: name, state }) }, counted(counts[state], countedMax)),
    })),
  ];
  const none = isComplete ? "No queue has jobs or schedules." : "No queue was found.";
  return [
    keyspaceChoice(page, "queues", keyspaces),
    table("Queues", columns, queues, ({ name }) => name, none),
    !isComplete &&
      h(
        "p",
        { class: "muted small" },
        "The search has skipped some keys. Name a queue that is missing, or run ",
        h("code", {}, "rutile ctl queue"),
        ".",
      ),
    filterForm(page, FIELDS, "Show", (filters) => hrefTo(page, filters)),
  ];
}

function drawJobs(page: Page, { countedMax, counts, jobs, next, schedules }: JobsJson): Child {
  const { after, queue, state } = jobsQuery(page);
  const states = STATE_NAMES.map((each) => ({
    text: `${STATES[each]} ${counted(counts[each], countedMax)}`,
    href: hrefTo(page, { queue, state: each }),
    isChosen: each === state,
  }));
  return [
    h("h2", {}, text(`${queue}`), " ", h("small", {}, h("a", { href: hrefTo(page, {}) }, "All queues"))),
    h("div", { class: "controls" }, choice("State", states)),
    table("Jobs", JOB_COLUMNS, jobs, ({ id }) => id, "No job is in this state."),
    pager(false, {
      First: after !== undefined && hrefTo(page, { queue, state }),
      Next: next !== undefined && hrefTo(page, { queue, state, after: next }),
    }),
    h("p", { class: "muted small" }, withCommands("`rutile ctl queue` retries and discards jobs.")),
    schedules.length > 0 && [
      h("h2", {}, "Schedules"),
      table("Schedules", SCHEDULE_COLUMNS, schedules, ({ name }) => name),
    ],
  ];
}

export const QUEUES: View = {
  title: "Queues",
  everyMs: 3000,
  async load(page) {
    if (page.overview?.keyBrowser === false) return;
    if (page.query.get("queue")) {
      chosen = await ask<JobsJson>(page, "jobs", jobsQuery(page));
      return;
    }
    found = await ask<QueuesJson>(page, "queues", keyspaceIn(page));
    keyspaces = await keyspaceNames(page, found.answer);
  },
  draw(page) {
    const isOne = Boolean(page.query.get("queue"));
    const [jobs, queues] = [answered(jobsQuery(page), chosen), answered(keyspaceIn(page), found)];
    const shown = isOne ? jobs && drawJobs(page, jobs.answer) : queues && drawQueues(page, queues.answer);
    return withheld(page, "Queues") ?? shown ?? asking("the stores");
  },
};
