/** Counts what the snapshots of any binding fetch from the disk (src/engine/cold). */
import { mock } from "node:test";
import { Fetched } from "../../../src/engine/cold/fetched.js";
import { Fetcher } from "../../../src/engine/cold/fetcher.js";
import { sizeOf } from "../../../src/engine/cold/need.js";

interface Fetches {
  /** How often snapshots have waited for the disk. */
  readonly trips: number;
  /** The gets and ranges of those trips, and the bytes that they brought. */
  readonly needs: number;
  readonly bytes: number;
}

export async function fetchesOf<T>(work: () => Promise<T>): Promise<Fetches & { readonly result: T }> {
  const [fetches, answers] = [mock.method(Fetcher.prototype, "fetch").mock, mock.method(Fetched.prototype, "add").mock];
  try {
    const result = await work();
    const sizes = answers.calls.map(({ arguments: [, , found] }) => (found instanceof Error ? 0 : sizeOf(found)));
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    return { result, trips: fetches.callCount(), needs: sizes.length, bytes };
  } finally {
    fetches.restore();
    answers.restore();
  }
}
