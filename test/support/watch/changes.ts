/** Reads a watch for tests, as short lines. */
import * as assert from "uvu/assert";
import type { Change, Watch } from "../../../src/client/index.js";

export async function take<K, V>(watch: Watch<K, V>, count: number): Promise<Change<K, V>[]> {
  const changes: Change<K, V>[] = [];
  while (changes.length < count) {
    const { done, value } = await watch.next();
    assert.not(done, `the watch has ended after ${changes.length} of ${count} changes`);
    changes.push(value as Change<K, V>);
  }
  return changes;
}

/** Returns "key=value", or "-key" for a deletion, followed by " was previous" if there was one. */
export function lineOf({ key, previous, type, value }: Change<unknown, unknown>): string {
  const was = previous === undefined ? "" : ` was ${previous}`;
  return type === "put" ? `${key}=${value}${was}` : `-${key}${was}`;
}

export async function lines(watch: Watch<string, string>, count: number): Promise<string[]> {
  return (await take(watch, count)).map(lineOf);
}
