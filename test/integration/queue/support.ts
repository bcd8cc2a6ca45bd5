/** What the tests of queues share. */
import { isDeepStrictEqual } from "node:util";
import type { ClientError, Queue, QueueCounts } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";

export const NONE: QueueCounts = { waiting: 0, delayed: 0, active: 0, failed: 0 };
export const HOUR_MS = 3_600_000;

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
