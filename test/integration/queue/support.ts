/** What the tests of queues share. */
import { isDeepStrictEqual } from "node:util";
import * as assert from "uvu/assert";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { type Client, type ClientError, connect, open, type Queue, type QueueCounts } from "../../../src/open/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { usePlace } from "../../support/open/places.js";

export const NONE: QueueCounts = { waiting: 0, delayed: 0, active: 0, failed: 0 };
export const HOUR_MS = 3_600_000;

export async function onStore(
  config: Record<string, boolean | number | string>,
  body: (db: Awaited<ReturnType<typeof connect>>, cluster: Cluster) => Promise<void>,
) {
  const cluster = new Cluster({ stores: 1, memory: true, mode: "inProcess", config });
  await cluster.start();
  await cluster.ready();
  const db = await connect(cluster.pdEndpoints, { ...PATIENT, ...NO_DEADLINES, internalKeys: true });
  await body(db, cluster).finally(() => db.close().then(() => cluster.stop()));
}

/** As usePlace(), for tests that each get a client of their own, which sees the keys of queues. */
export function inEachPlace() {
  const used = usePlace();
  const place = {
    ...used,
    open: (options = {}) => open(used.target(), { ...used.options(), internalKeys: true, ...options }),
  };
  const each = (title: string, body: (db: Client) => Promise<void>, options = {}): void =>
    used.each(title, async () => {
      const db = await place.open(options);
      await body(db).finally(() => db.close());
    });
  /** Returns a second client of the same store. One in memory has only one. */
  const reopen = async (db: Client): Promise<Pick<Client, "json" | typeof Symbol.asyncDispose>> =>
    used.name === "memory" ? { json: db.json, [Symbol.asyncDispose]: async () => {} } : place.open();
  return { each, place, reopen };
}

export async function nowMsOf(db: Pick<Client, "timestamp">): Promise<number> {
  return Number(tsPhysical(await db.timestamp()));
}

export function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let release = (): void => {};
  const opened = new Promise<void>((resolve) => (release = resolve));
  return { opened, open: release };
}

/** Waits until the queue has these jobs and no others. */
export async function reaches(queue: Pick<Queue, "counts">, some: Partial<QueueCounts> = {}): Promise<void> {
  const wanted = { ...NONE, ...some };
  await eventually(JSON.stringify(wanted), async () => isDeepStrictEqual(await queue.counts(), wanted));
}

/** Fails the first attempt of each job, and expects a second attempt of `values`. */
export async function areRetried(queue: Queue<string>, values: readonly string[]): Promise<void> {
  const retried: string[] = [];
  queue.work(({ attempt, value }) => (attempt > 1 ? retried.push(value) : Promise.reject(new Error("once"))), {
    backoffMs: 1,
  });
  await eventually("all jobs are retried", () => retried.length === values.length);
  assert.equal(retried.sort(), values);
}

/** Returns the code and message of what `call` throws. */
export async function refusalOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return "no error";
  } catch (error) {
    return `${(error as ClientError).code} ${(error as ClientError).message}`;
  }
}

export function upTo(length: number): number[] {
  return Array.from({ length }, (_, i) => i);
}
