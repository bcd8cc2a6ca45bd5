/** The queues of programs, and the jobs and schedules of one. It only reads. */
import { type Answered, answered, answerTo, ask, keyspaceChoice, keyspaceIn, keyspaceNames, withheld } from "../answers.js";
import { type Child, h } from "../dom.js";
import { filterForm } from "../form.js";
import { hrefOf, type Page, type Query, type View } from "../page.js";
import { asking, bytes, type Column, choice, pager, table, textLines, withCommands } from "../parts.js";
import { QueueSearch } from "../queue_search.js";
import { dateTime, whole } from "../text.js";
import type { JobJson, JobStateJson, JobsJson, QueueCountsJson, ScheduleJson, ShownValue } from "../types.js";

/** One page of the list of queues. */
interface Listed extends QueueCountsJson {
  readonly names: readonly string[];
  readonly total: number;
  readonly state: QueueSearch["state"];
}

const STATES: Readonly<Record<JobStateJson, string>> = {
  waiting: "Waiting",
  delayed: "Delayed",
  active: "Active",
  failed: "Failed",
};
const STATE_NAMES = Object.keys(STATES) as JobStateJson[];
const VALUE_BYTES = 2000;
const FIELDS = [{ name: "queue", label: "Queue", placeholder: 'mails or ["mails","eu"]' }];
/** As many as the server counts for one answer. */
const PAGE_QUEUES = 50;
const SEARCH_NOTES = {
  searching: "The search has not read all keys yet, so queues may be missing. It continues while this page is open.",
  cut: "The search has stopped at its limit of queues. Name a queue that is missing, or use `rutile ctl queue`.",
} as const;

let search = new QueueSearch(undefined);
let found: Answered<Listed> | undefined;
let chosen: Answered<JobsJson> | undefined;
let keyspaces: readonly string[] = [];

function jobsQuery(page: Page): Query {
  const { after, queue, state = "waiting" } = Object.fromEntries(page.query);
  return { ...keyspaceIn(page), queue, state, after };
}

/** `from` is the position of the first queue of the page. */
function listQuery(page: Page): Query & { readonly from: number } {
  return { ...keyspaceIn(page), from: Math.max(0, Math.trunc(Number(page.query.get("from"))) || 0) };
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

async function listQueues(page: Page): Promise<Listed> {
  const { from, keyspace } = listQuery(page);
  if (search.keyspace !== keyspace) search = new QueueSearch(keyspace);
  await search.advance(page);
  const { queues, state } = search;
  const names = queues.slice(from, from + PAGE_QUEUES).map(({ name }) => name);
  const counts = await page.get<QueueCountsJson>("queue-counts", { keyspace, queue: names });
  return { ...counts, names, total: queues.length, state };
}

function drawQueues(page: Page, { countedMax, counts, names, state: searchState, total }: Listed): Child {
  const rows = names.map((name, at) => ({ name, jobs: counts[at] }));
  const columns: Column<(typeof rows)[number]>[] = [
    {
      title: "Queue",
      cell: ({ name }) => h("a", { class: "key", href: hrefTo(page, { queue: name }) }, text(name)),
    },
    ...STATE_NAMES.map((state) => ({
      title: STATES[state],
      isNumber: true,
      cell: ({ jobs, name }: (typeof rows)[number]) =>
        h("a", { href: hrefTo(page, { queue: name, state }) }, counted(jobs?.[state] ?? 0, countedMax)),
    })),
  ];
  const { from } = listQuery(page);
  const none = searchState === "complete" && total === 0 ? "No queue has jobs or schedules." : "No queue to show.";
  return [
    keyspaceChoice(page, "queues", keyspaces),
    table("Queues", columns, rows, ({ name }) => name, none),
    pager(false, {
      Previous: from > 0 && hrefTo(page, { from: Math.max(0, from - PAGE_QUEUES) }),
      Next: from + PAGE_QUEUES < total && hrefTo(page, { from: from + PAGE_QUEUES }),
    }),
    searchState !== "complete" && h("p", { class: "muted small" }, withCommands(SEARCH_NOTES[searchState])),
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
    found = await answerTo(listQuery(page), listQueues(page));
    keyspaces = await keyspaceNames(page, search);
  },
  draw(page) {
    const isOne = Boolean(page.query.get("queue"));
    const [jobs, queues] = [answered(jobsQuery(page), chosen), answered(listQuery(page), found)];
    const shown = isOne ? jobs && drawJobs(page, jobs.answer) : queues && drawQueues(page, queues.answer);
    return withheld(page, "Queues") ?? shown ?? asking("the stores");
  },
};
