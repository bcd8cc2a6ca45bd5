/** The queues of programs. It only reads. */
import {
  type Answered,
  answered,
  answerTo,
  ask,
  keyspaceChoice,
  keyspaceIn,
  keyspaceNames,
  withheld,
} from "../answers.js";
import { type Child, h } from "../dom.js";
import { filterForm } from "../form.js";
import { type Page, type Query, queryText, type View } from "../page.js";
import { asking, type Column, pager, table, textLines, withCommands } from "../parts.js";
import { QueueFinder } from "../queue_search.js";
import { dateTime } from "../text.js";
import type { JobsJson, QueueCountsJson } from "../types.js";
import { counted, drawJobs, hrefTo, jobsQuery, STATE_NAMES, STATES } from "./jobs.js";

/** One page of the list of queues. */
interface Listed extends QueueCountsJson {
  readonly names: readonly string[];
  readonly total: number;
  /** Why queues may be missing. */
  readonly note: string | undefined;
}

const FIELDS = [{ name: "queue", label: "Queue", placeholder: 'mails or ["mails","eu"]' }];
/** As many as the server counts for one answer. */
const PAGE_QUEUES = 50;
/** Of the names in the URL of one request. PD takes 64 KiB, but proxies often only 8 KiB. */
const NAMES_LENGTH_MAX = 7000;
const SEARCH_NOTES = {
  searching: "The search has not read all keys yet, so queues may be missing. It continues while this page is open.",
  cut: "The search has stopped at its limit of queues. Name a queue that is missing, or use `rutile ctl queue`.",
} as const;

let search = new QueueFinder(undefined);
let found: Answered<Listed> | undefined;
let chosen: Answered<JobsJson> | undefined;
let keyspaces: readonly string[] = [];

/** `from` is the position of the first queue of the page. */
function listQuery(page: Page): Query & { readonly from: number } {
  return { ...keyspaceIn(page), from: Math.max(0, Math.trunc(Number(page.query.get("from"))) || 0) };
}

function noteOf({ missingSinceMs, state }: QueueFinder): string | undefined {
  if (state !== "complete") return SEARCH_NOTES[state];
  if (missingSinceMs === undefined) return undefined;
  return `Queues created since ${dateTime(missingSinceMs)} may be missing, because the search reads many keys.`;
}

/** Asks for as many names as fit into a URL, but at least one, and then for the rest. */
async function countsOf(page: Page, names: readonly string[]): Promise<QueueCountsJson> {
  let count = Math.min(1, names.length);
  while (count < names.length && queryText({ queue: names.slice(0, count + 1) }).length <= NAMES_LENGTH_MAX) count++;
  const first = await page.get<QueueCountsJson>("queue-counts", { ...keyspaceIn(page), queue: names.slice(0, count) });
  if (count === names.length) return first;
  return { ...first, counts: [...first.counts, ...(await countsOf(page, names.slice(count))).counts] };
}

async function listQueues(page: Page): Promise<Listed> {
  const { from, keyspace } = listQuery(page);
  if (search.keyspace !== keyspace) search = new QueueFinder(keyspace);
  await search.advance(page);
  const [queues, note] = [search.queues, noteOf(search)];
  const names = queues.slice(from, from + PAGE_QUEUES).map(({ name }) => name);
  return { ...(await countsOf(page, names)), names, total: queues.length, note };
}

function drawQueues(page: Page, { countedMax, counts, names, note, total }: Listed): Child {
  const rows = names.map((name, at) => ({ name, jobs: counts[at] }));
  const columns: Column<(typeof rows)[number]>[] = [
    {
      title: "Queue",
      cell: ({ name }) => h("a", { class: "key", href: hrefTo(page, { queue: name }) }, textLines([name])),
    },
    ...STATE_NAMES.map((state) => ({
      title: STATES[state],
      isNumber: true,
      cell: ({ jobs, name }: (typeof rows)[number]) =>
        h("a", { href: hrefTo(page, { queue: name, state }) }, counted(jobs?.[state] ?? 0, countedMax)),
    })),
  ];
  const { from } = listQuery(page);
  const none = note === undefined && total === 0 ? "No queue has jobs or schedules." : "No queue to show.";
  return [
    keyspaceChoice(page, "queues", keyspaces),
    table("Queues", columns, rows, ({ name }) => name, none),
    pager(false, {
      Previous: from > 0 && hrefTo(page, { from: Math.max(0, from - PAGE_QUEUES) }),
      Next: from + PAGE_QUEUES < total && hrefTo(page, { from: from + PAGE_QUEUES }),
    }),
    note !== undefined && h("p", { class: "muted small" }, withCommands(note)),
    filterForm(page, FIELDS, "Show", (filters) => hrefTo(page, filters)),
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
