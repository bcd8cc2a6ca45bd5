/** The jobs and schedules of one queue. */
import { keyspaceIn } from "../answers.js";
import { type Child, h } from "../dom.js";
import { hrefOf, type Page, type Query } from "../page.js";
import { bytes, type Column, choice, pager, table, textLines, withCommands } from "../parts.js";
import { dateTime, whole } from "../text.js";
import type { JobJson, JobStateJson, JobsJson, ScheduleJson, ShownValue } from "../types.js";

export const STATES: Readonly<Record<JobStateJson, string>> = {
  waiting: "Waiting",
  delayed: "Delayed",
  active: "Active",
  failed: "Failed",
};
export const STATE_NAMES = Object.keys(STATES) as JobStateJson[];
const VALUE_BYTES = 2000;
/** Previous leads back through so many pages. */
const TRAIL_MAX = 100;
/** Stands for the first page in the trail. */
const FIRST_PAGE = "first";
const NO_QUEUE =
  "No queue with this name has jobs or schedules. Either the name is mistyped, or the queue is empty: " +
  "an empty queue leaves nothing in the store.";

export function jobsQuery(page: Page): Query {
  const { after, queue, state = "waiting" } = Object.fromEntries(page.query);
  return { ...keyspaceIn(page), queue, state, after };
}

export function hrefTo(page: Page, query: Query): string {
  return hrefOf("queues", { ...keyspaceIn(page), ...query });
}

export const counted = (count: number, most: number): string => `${whole(count)}${count >= most ? "+" : ""}`;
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

const jobColumns = (hasFailed: boolean): readonly Column<JobJson>[] => [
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
  hasFailed
    ? { title: "Failed", cell: ({ failedMs }) => time(failedMs) }
    : { title: "Due", cell: ({ dueMs }) => time(dueMs) },
  { title: "Attempts", isNumber: true, cell: ({ attempts }) => whole(attempts) },
  { title: "Last error", cell: errorCell },
];

const SCHEDULE_COLUMNS: readonly Column<ScheduleJson>[] = [
  { title: "Schedule", cell: ({ name }) => text(name) },
  { title: "Times", cell: ({ cron, timeZone }) => text(`${cron} in ${timeZone}`) },
  { title: "Next", cell: ({ nextMs }) => time(nextMs) },
  { title: "Value", cell: valueCell },
];

/** Jobs can only be listed forwards, so the address keeps a trail: the `after` of each earlier page. */
function jobPager(page: Page, next: string | undefined): Child {
  const { after, queue, state } = jobsQuery(page);
  const trail = page.query.getAll("trail");
  const previous = trail.at(-1);
  const href = (position: Query): string => hrefTo(page, { queue, state, ...position });
  return pager(false, {
    First: after !== undefined && href({}),
    Previous:
      previous !== undefined && href(previous === FIRST_PAGE ? {} : { after: previous, trail: trail.slice(0, -1) }),
    Next: next !== undefined && href({ after: next, trail: [...trail, `${after ?? FIRST_PAGE}`].slice(-TRAIL_MAX) }),
  });
}

export function drawJobs(page: Page, { countedMax, counts, jobs, next, schedules }: JobsJson): Child {
  const { queue, state } = jobsQuery(page);
  const title = h("h2", {}, text(`${queue}`), " ", h("small", {}, h("a", { href: hrefTo(page, {}) }, "All queues")));
  if (schedules.length === 0 && STATE_NAMES.every((each) => counts[each] === 0))
    return [title, h("p", { class: "empty" }, NO_QUEUE)];
  const states = STATE_NAMES.map((each) => ({
    text: `${STATES[each]} ${counted(counts[each], countedMax)}`,
    href: hrefTo(page, { queue, state: each }),
    isChosen: each === state,
  }));
  const hasFailed = state === "failed";
  return [
    title,
    h("div", { class: "controls" }, choice("State", states)),
    table("Jobs", jobColumns(hasFailed), jobs, ({ id }) => id, "No job is in this state."),
    jobPager(page, next),
    h(
      "p",
      { class: "muted small" },
      hasFailed && "A job that an import, a restore or an undo has written shows the time of that write. ",
      withCommands("`rutile ctl queue` retries and discards jobs."),
    ),
    schedules.length > 0 && [
      h("h2", {}, "Schedules"),
      table("Schedules", SCHEDULE_COLUMNS, schedules, ({ name }) => name),
    ],
  ];
}
