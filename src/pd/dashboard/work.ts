/** Reads queues, named locks and the usage by prefix for the dashboard, as any client does. */
import { type KeyRange, toHex } from "../../base/index.js";
import {
  type Client,
  ClientError,
  type JobState,
  type KeyPart,
  type ListedJob,
  type Transaction,
} from "../../client/index.js";
import {
  countJobKeys,
  findQueues,
  type LockUser,
  lockUsers,
  msOf,
  QueueLayout,
  type TxnAdmin,
} from "../../client/internal.js";
import { encodeArrayKey, parseArrayKey, printKey, tsPhysical } from "../../format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../format/pb/index.js";
import { usageRows } from "./usage.js";
import { ValueTexts } from "./values.js";
import type { JobJson, JobsJson, LockJson, LocksJson, QueueCountsJson, QueuesJson, UsageJson } from "./web/types.js";

/** PD's event loop does this work, so each answer has these bounds. */
export const QUEUES_MAX = 50;
const SEARCH = { prefix: [], queuesMax: QUEUES_MAX, keysEach: 1000, keysMax: 20_000 };
const COUNTED_IN_LIST = 1000;
const COUNTED_ALONE = 10_000;
const JOBS_MAX = 20;
const LOCK_USERS_MAX = 200;

export interface JobsQuery {
  readonly name: KeyPart[];
  readonly state: JobState;
  readonly after: string | undefined;
}

/** Returns undefined for a cluster that holds only raw keys: it has neither queues nor locks. */
async function inTransaction<T>(client: Client, read: (txn: Transaction) => Promise<T>): Promise<T | undefined> {
  if (client.apiVersion === "V1TTL") return undefined;
  try {
    return await client.transaction(read);
  } catch (error) {
    // A Region is split at a raw key that transactions cannot use.
    if (error instanceof ClientError && error.code === "RUTILE:Client:Protocol") return undefined;
    throw error;
  }
}

/** Without `from`, the search skips the rest of large prefixes, and so finds most queues at once. */
export async function queuesOf(client: Client, from: Uint8Array): Promise<QueuesJson> {
  const search = from.length === 0 ? SEARCH : { ...SEARCH, keysEach: Infinity, from };
  const { names = [], next } = (await inTransaction(client, (txn) => findQueues(txn, search))) ?? {};
  return {
    queues: names.map((name) => encodeArrayKey(name)).map((key) => ({ key: toHex(key), name: printKey(key) })),
    next: next && toHex(next),
    hasKeyspaces: client.apiVersion === "V2",
  };
}

export async function queueCountsOf(client: Client, names: readonly KeyPart[][]): Promise<QueueCountsJson> {
  const counts = [];
  for (const name of names) counts.push(await client.queue(name).counts({ limit: COUNTED_IN_LIST }));
  return { counts, countedMax: COUNTED_IN_LIST };
}

/** Returns the name of a queue as commands and queries take it. */
function nameText(name: readonly KeyPart[]): string {
  const [first] = name;
  const isPlain = name.length === 1 && typeof first === "string" && first !== "" && parseArrayKey(first) === undefined;
  return isPlain ? first : printKey(encodeArrayKey(name));
}

const labelText = (text: string): string => `"${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;

const gaugeHead = (name: string, help: string): string => `# HELP ${name} ${help}\n# TYPE ${name} gauge\n`;

/** Returns Prometheus's text for the `named` queues, or else for those that the search finds. */
export async function queueMetricsOf(client: Client, named: KeyPart[][], keyspace?: string): Promise<string> {
  const none = { names: [], isComplete: true };
  const found =
    named.length > 0 ? undefined : ((await inTransaction(client, (txn) => findQueues(txn, SEARCH))) ?? none);
  const common = keyspace === undefined ? [] : [`keyspace=${labelText(keyspace)}`];
  const sample = (metric: string, value: number, ...own: string[]): string =>
    `${metric}${common.length + own.length > 0 ? `{${[...common, ...own]}}` : ""} ${value}\n`;
  let text = gaugeHead("rutile_queue_jobs", "Jobs of a queue, by state.");
  for (const [label, name] of new Map((found?.names ?? named).map((each) => [nameText(each), each]))) {
    const counts = await client.queue(name).counts({ limit: COUNTED_ALONE });
    for (const [state, counted] of Object.entries(counts) as [JobState, number][]) {
      const isCut = counted === COUNTED_ALONE && state !== "active";
      const count = isCut ? await client.transaction((txn) => countJobKeys(txn, name, state)) : counted;
      text += sample("rutile_queue_jobs", count, `queue=${labelText(label)}`, `state="${state}"`);
    }
  }
  if (found === undefined) return text;
  text += gaugeHead("rutile_queue_search_complete", "0 if the search for queues has skipped keys, else 1.");
  return text + sample("rutile_queue_search_complete", Number(found.isComplete));
}

function jobJson(
  { attempts, bytes, dueAt, error, id, key, priority, schedule, stack }: ListedJob,
  texts: ValueTexts,
): JobJson {
  const facts = {
    id,
    attempts,
    dueMs: dueAt?.getTime(),
    key,
    priority,
    schedule: schedule?.name,
    error,
    stack,
  };
  return { ...facts, ...texts.whole(bytes) };
}

/** A job does not store when it has failed, but its key among the failed jobs is written at that time. */
async function failedMsOf(admin: TxnAdmin, name: readonly KeyPart[], id: string): Promise<number | undefined> {
  const { writes } = kvrpcpb.MvccInfo.create(await admin.mvcc(new QueueLayout(name).key("failed", id)));
  const put = writes.map((write) => kvrpcpb.MvccWrite.create(write)).find(({ type }) => type === kvrpcpb.Op.Put);
  return put && msOf(toBigInt(put.commitTs));
}

export async function jobsOf(client: Client, admin: TxnAdmin, { after, name, state }: JobsQuery): Promise<JobsJson> {
  const queue = client.queue(name);
  const [counts, jobs, all] = await Promise.all([
    queue.counts({ limit: COUNTED_ALONE }),
    queue.list({ state, after, limit: JOBS_MAX + 1 }),
    queue.schedules(),
  ]);
  const [ofJobs, ofSchedules] = [new ValueTexts(JOBS_MAX), new ValueTexts(all.length)];
  const schedules = all.map(({ bytes, cron, name: own, nextAt, timeZone }) => ({
    ...{ name: own, cron, timeZone, nextMs: nextAt?.getTime() },
    ...ofSchedules.preview(bytes),
  }));
  const next = jobs.length > JOBS_MAX ? jobs[JOBS_MAX - 1]?.id : undefined;
  const shown = jobs.slice(0, JOBS_MAX).map(async (job) => ({
    ...jobJson(job, ofJobs),
    failedMs: state === "failed" ? await failedMsOf(admin, name, job.id) : undefined,
  }));
  return { counts, countedMax: COUNTED_ALONE, jobs: await Promise.all(shown), next, schedules };
}

/** A stored lease outlasts its TTL by minutes, unless another caller takes the lock. */
function overdueOf({ renewedMs, ttlSeconds }: LockUser, nowMs: number): Pick<LockJson, "overdueMs"> {
  const overdueMs = renewedMs === undefined || ttlSeconds === undefined ? 0 : nowMs - renewedMs - ttlSeconds * 1000;
  return overdueMs > 0 ? { overdueMs } : {};
}

export async function locksOf(client: Client): Promise<LocksJson> {
  const nowMs = Number(tsPhysical(await client.timestamp()));
  const users: LockJson[] = [];
  const isCut = await inTransaction(client, async (txn) => {
    for await (const user of lockUsers(txn)) {
      if (users.length === LOCK_USERS_MAX) return true;
      users.push({ ...user, name: printKey(user.name), ...overdueOf(user, nowMs) });
    }
    return false;
  });
  return { users, isComplete: isCut !== true, hasKeyspaces: client.apiVersion === "V2" };
}

export async function usageOf(
  client: Client,
  admin: TxnAdmin,
  prefix: Uint8Array,
  within: KeyRange,
): Promise<UsageJson> {
  const rows = await inTransaction(client, async () => usageRows(await admin.usageSource(), prefix, within));
  return { groups: [], path: [], ...rows, hasKeyspaces: client.apiVersion === "V2" };
}
