/** `rutile ctl queue`: the queues of `db.queue()`, and their jobs. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { latin1, ToolError } from "../../base/index.js";
import type { Client, JobState, KeyPart, ListedJob, Queue } from "../../client/index.js";
import { encodeArrayKey, parseArrayKey } from "../../format/codec/index.js";
import { countFrom } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { decodedText, linesText, type Row, shownKey, wholeText } from "../ctl/output.js";
import { listOption } from "../repeats.js";

const HELP = `
A queue's name is a string, or an array such as '["mails","eu"]'. A queue without jobs and schedules has no
keys, and is not listed. To find the queues, list reads all array keys; --prefix narrows the search.

Examples:
  rutile ctl queue                                   list all queues, with their counts
  rutile ctl queue jobs mails --state failed         list the jobs in one state
  rutile ctl queue show mails 0680c3f0a4c0000100000000
  rutile ctl queue retry mails --all                 run all failed jobs again
  rutile ctl queue discard mails --all --state waiting`;

const STATES: readonly JobState[] = ["failed", "active", "waiting", "delayed"];
const NAME_HELP = `the queue's name: a string, or an array such as '["mails"]'`;
/** A job can have 1 MiB. */
const PAGE_JOBS = 32;

interface JobsFlags {
  readonly state?: JobState;
  readonly limit: number;
}

function nameOf(text: string): KeyPart[] {
  if (text === "") throw new InvalidArgumentError("A name must have at least one character.");
  return parseArrayKey(text) ?? [text];
}

const shownName = (name: readonly KeyPart[]): string => shownKey(encodeArrayKey(name));

/** Adds the commands to `ctl`. */
export function addQueueCommands(ctl: Command, context: CtlContext): void {
  const group = ctl
    .command("queue")
    .description("counts, shows, retries and discards the jobs of db.queue()")
    .addHelpText("after", HELP);
  const named = (name: string, description: string): Command =>
    group.command(name).description(description).argument("<queue>", NAME_HELP, nameOf);
  const on = (name: KeyPart[], work: (queue: Queue) => Promise<void>): Promise<void> =>
    context.withClient((client) => work(client.queue(name)));
  group
    .command("list", { isDefault: true })
    .description("lists all queues, with their job counts")
    .addOption(listOption("--prefix <name>", "only queues whose names begin with these parts", nameOf))
    .option("--limit <count>", "most queues", countFrom(1), 100)
    .action((flags: { prefix?: KeyPart[][]; limit: number }) =>
      context.withClient((client) => listQueues(context, client, flags.prefix ?? [[]], flags.limit)),
    );
  named("counts", "counts the jobs of a queue by state").action((name: KeyPart[]) =>
    on(name, async (queue) => context.print([await countsRow(name, queue)])),
  );
  named("jobs", "lists the jobs of a queue, failed jobs first")
    .addOption(new Option("--state <state>", "only jobs in this state").choices(STATES))
    .option("--limit <count>", "most jobs", countFrom(1), 100)
    .action((name: KeyPart[], flags: JobsFlags) => on(name, (queue) => listJobs(context, queue, flags)));
  named("show", "shows one job, with its full value and the stack trace of its error")
    .argument("<job>", "the job's id, or the key that it was added with")
    .action((name: KeyPart[], job: string) => on(name, (queue) => showJob(context, queue, job)));
  named("schedules", "its schedules").action((name: KeyPart[]) => on(name, (queue) => listSchedules(context, queue)));
  for (const [verb, change] of Object.entries(CHANGES)) {
    const command = named(verb, change.description)
      .argument("[ids...]", "the jobs")
      .option("--all", "all failed jobs")
      .action((name: KeyPart[], ids: string[], { all = false, state }: { all?: boolean; state?: JobState }) => {
        if (all === ids.length > 0) return context.fail(new InvalidArgumentError("specify job ids, or --all"));
        if (state !== undefined && !all) return context.fail(new InvalidArgumentError("--state needs --all, not ids"));
        return on(name, async (queue) =>
          all
            ? context.print([{ [change.done]: await change.applyToAll(queue, state ?? "failed") }])
            : changeJobs(context, queue, change, ids),
        );
      });
    if (change.takesState)
      command.addOption(new Option("--state <state>", "with --all: the jobs in this state instead").choices(STATES));
  }
}

async function countsRow(name: readonly KeyPart[], queue: Queue): Promise<Row> {
  const [counts, schedules] = await Promise.all([queue.counts(), queue.schedules()]);
  return { queue: shownName(name), ...counts, schedules: schedules.length };
}

async function listQueues(context: CtlContext, client: Client, prefixes: KeyPart[][], limit: number): Promise<void> {
  const { findQueues } = await import("../../client/internal.js");
  const search = { queuesMax: limit, keysEach: Infinity, keysMax: Infinity };
  const found = await client.transaction((txn) =>
    Promise.all(prefixes.map((prefix) => findQueues(txn, { prefix, ...search }))),
  );
  const byKey = new Map(found.flatMap(({ names }) => names).map((name) => [latin1(encodeArrayKey(name)), name]));
  const first = [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, limit);
  const rows: Row[] = [];
  for (const [, name] of first) rows.push(await countsRow(name, client.queue(name)));
  context.print(rows);
  if (byKey.size > limit || found.some(({ isComplete }) => !isComplete)) context.stoppedAt(limit);
}

async function* jobsIn(queue: Queue, state: JobState): AsyncGenerator<ListedJob> {
  for (let after: string | undefined; ;) {
    const page = await queue.list({ state, after, limit: PAGE_JOBS });
    yield* page;
    if (page.length < PAGE_JOBS) return;
    after = page.at(-1)?.id;
  }
}

/** JSON carries a value whole, and as `ctl get` does. */
function valueCells({ options, showCell }: CtlContext, bytes: Uint8Array): Row {
  if (options.json !== true) return { value: showCell(bytes) };
  return { value: wholeText(bytes, options.hex), decoded: decodedText(bytes, options.hex) };
}

function factsOf({ attempts, dueAt, id, key, schedule, state }: ListedJob): Row {
  return { id, state, attempts, due: dueAt?.toJSON(), key, schedule: schedule?.name };
}

async function listJobs(context: CtlContext, queue: Queue, { limit, state }: JobsFlags): Promise<void> {
  const rows = async function* (): AsyncGenerator<Row> {
    for (const each of state === undefined ? STATES : [state]) {
      for await (const job of jobsIn(queue, each)) {
        const error = job.error && context.shorten(job.error);
        yield { ...factsOf(job), ...valueCells(context, job.bytes), error, priority: job.priority };
      }
    }
  };
  await context.printUpTo(limit, rows());
}

async function showJob(context: CtlContext, queue: Queue, given: string): Promise<void> {
  const job = (await queue.get(given)) ?? (await queue.get({ key: given }));
  if (job === undefined)
    return context.missing("no job has this id or key; finished jobs are deleted", {
      found: false,
    });
  const { bytes, error, errorName, priority, stack } = job;
  const { hex } = context.options;
  const facts = { ...factsOf(job), priority, error, error_name: errorName, stack };
  const lines = Object.entries({
    ...facts,
    value: decodedText(bytes, hex) ?? linesText(bytes, hex),
  })
    .filter(([, value]) => value !== undefined)
    // Further lines are indented, so that a job's text cannot pass for a field.
    .map(([name, value]) => `${name}: ${`${value}`.replace(/\r?\n/g, "\n  ")}`);
  context.printOne(lines.join("\n"), { found: true, ...facts, ...valueCells(context, bytes) });
}

async function listSchedules(context: CtlContext, queue: Queue): Promise<void> {
  const rows = (await queue.schedules()).map(({ bytes, cron, name, nextAt, priority, timeZone }) => ({
    name,
    cron,
    time_zone: timeZone,
    next: nextAt?.toJSON(),
    ...valueCells(context, bytes),
    priority,
  }));
  context.print(rows);
}

interface Change {
  readonly description: string;
  readonly done: string;
  /** Is followed by "the id …" for a job to which it does not apply. */
  readonly needs: string;
  apply(queue: Queue, id: string): Promise<boolean>;
  /** Returns the number of changed jobs. */
  applyToAll(queue: Queue, state: JobState): Promise<number>;
  /** Whether --all may be given another state than "failed". */
  readonly takesState: boolean;
}

const CHANGES: Readonly<Record<string, Change>> = {
  retry: {
    description: "retries failed jobs, and resets their attempts",
    done: "retried",
    needs: "no failed job has",
    apply: (queue, id) => queue.retry(id),
    // Each job is retried once, because one that fails again keeps its id.
    async applyToAll(queue) {
      let count = 0;
      for await (const { id } of jobsIn(queue, "failed")) count += Number(await queue.retry(id));
      return count;
    },
    takesState: false,
  },
  discard: {
    description: "deletes failed, waiting or delayed jobs by id, or all jobs in one state",
    done: "discarded",
    needs: "no failed, waiting or delayed job has",
    apply: async (queue, id) => (await queue.discard(id)) || queue.cancel(id),
    applyToAll: (queue, state) => queue.discardAll(state),
    takesState: true,
  },
};

async function changeJobs(context: CtlContext, queue: Queue, change: Change, ids: readonly string[]): Promise<void> {
  let count = 0;
  const missed: string[] = [];
  for (const id of new Set(ids)) {
    if (await change.apply(queue, id)) count++;
    else missed.push(id);
  }
  context.print([{ [change.done]: count }]);
  if (missed.length > 0)
    throw new ToolError(`${change.needs} the id ${missed.join(" or ")}; see rutile ctl queue jobs`);
}
