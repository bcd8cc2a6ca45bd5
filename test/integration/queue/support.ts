/** What the tests of queues share. */
import { isDeepStrictEqual } from "node:util";
import {
  type ClientError,
  connect,
  type Queue,
  type QueueCounts,
} from "../../../src/open/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";

export const NONE: QueueCounts = { waiting: 0, delayed: 0, active: 0, failed: 0 };
export const HOUR_MS = 3_600_000;

export async function onStore(
  config: Record<string, boolean | number | string>,
  body: (db: Awaited<ReturnType<typeof connect>>, cluster: Cluster) => Promise<void>,
) {
  const cluster = new Cluster({ stores: 1, memory: true, mode: "inProcess", config });
  await cluster.start();
  await cluster.ready();
  const db = await connect(cluster.pdEndpoints, { ...PATIENT, ...NO_DEADLINES });
  await body(db, cluster).finally(() => db.close().then(() => cluster.stop()));
}

/** Waits until the queue has these jobs and no others. */
export async function reaches(
  queue: Pick<Queue, "counts">,
  some: Partial<QueueCounts> = {},
): Promise<void> {
  const wanted = { ...NONE, ...some };
  await eventually(JSON.stringify(wanted), async () =>
    isDeepStrictEqual(await queue.counts(), wanted),
  );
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
