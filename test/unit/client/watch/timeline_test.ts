/** The order, the expiries and the bound of a watch's timeline. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { Timeline } from "../../../../src/client/watch/timeline.js";
import type { FeedChange, WireChange } from "../../../../src/client/watch/types.js";
import { TS_MAX } from "../../../../src/format/codec/index.js";

function put(name: string, commitTs: bigint, more: Partial<FeedChange> = {}): FeedChange {
  const rest = { startTs: commitTs - 1n, expiresTs: 0n, previous: undefined, isStanding: false };
  return { key: utf8(name), name, commitTs, value: utf8(`v${commitTs}`), ...rest, ...more };
}

function lineOf({ key, previous, timestamp, value }: WireChange): string {
  const was = previous ? ` ${utf8Decode(previous)}` : "";
  return `${timestamp} ${value ? "+" : "-"}${utf8Decode(key)}${was}`;
}

function released(changes: readonly FeedChange[], upTo: bigint, position = 0n): string[] {
  const timeline = new Timeline(position, 1e6);
  for (const change of changes) timeline.add(change);
  return timeline.release(upTo).map(lineOf);
}

test("two transactions with one commit_ts stay apart, behind what expires then", () => {
  const [first, second] = [{ startTs: 3n }, { startTs: 4n }];
  const changes = [put("b", 9n, second), put("c", 9n, first), put("a", 9n, first), put("d", 11n)];
  assert.equal(released([...changes, put("b", 2n, { expiresTs: 9n })], 10n), [
    ...["2 +b", "9 -b v2"],
    ...["9 +a", "9 +c", "9 +b"],
  ]);
});

test("a later write takes the expiry away or keeps it; a value that is born expired is a deletion", () => {
  const at = { expiresTs: 8n };
  const changes = [put("a", 5n), put("a", 2n, at), put("b", 2n, at), put("b", 3n, at)];
  assert.equal(released([...changes, put("c", 9n, at)], 20n), [
    ...["2 +a", "2 +b", "3 +b", "5 +a"],
    ...["8 -b v3", "9 -c"],
  ]);
});

test("a commit from before the watch corrects the standing value, whichever arrives first", () => {
  const standing = (name: string) => put(name, 2n, { expiresTs: 20n, isStanding: true });
  const changes = [put("a", 5n), standing("a"), standing("b"), put("b", 6n, { expiresTs: 30n })];
  assert.equal(released([...changes, standing("c")], 40n, 10n), ["20 -c v2", "30 -b v6"]);
});

test("what does not fit is asked for again, and nothing is lost or repeated", () => {
  const STEP = 1n << 18n;
  const log = Array.from({ length: 3000 }, (_, i) => {
    const commitTs = BigInt(((i * 7919) % 3000) + 1) * STEP;
    return put(`k${i}`, commitTs, { expiresTs: i % 2 ? commitTs + 500n * STEP + 1n : 0n });
  });
  const [bytesMax, endTs] = [40_000, 4000n * STEP];
  const timeline = new Timeline(0n, bytesMax);
  const got: string[] = [];
  let sent = 0;
  while (timeline.position < endTs) {
    const { horizon, position } = timeline;
    for (const change of log) {
      const isStanding = change.commitTs <= position;
      const ts = isStanding ? change.expiresTs : change.commitTs;
      if (ts <= position || ts > horizon) continue;
      timeline.add({ ...change, isStanding });
      sent++;
      assert.ok(timeline.bytes <= bytesMax);
    }
    got.push(...timeline.release(endTs).map(lineOf));
    timeline.restart();
  }
  const whole = new Timeline(0n, Infinity);
  for (const change of log) whole.add(change);
  assert.equal(got, whole.release(endTs).map(lineOf));
  assert.is(got.length, 4500);
  assert.ok(sent < 5 * got.length, `${sent} changes were sent`);
});

test("a transaction that is larger than the bound is kept whole", () => {
  const timeline = new Timeline(0n, 1000);
  for (let i = 0; i < 100; i++) timeline.add(put(`k${i}`, 5n));
  assert.is(timeline.horizon, TS_MAX);
  assert.is(timeline.release(5n).length, 100);
  assert.is(timeline.bytes, 0);
});

test("expiries that are replaced again and again do not fill the memory", () => {
  const timeline = new Timeline(0n, 10_000);
  for (let ts = 1n; ts < 1000n; ts++) {
    timeline.add(put("session", ts, { expiresTs: ts + 5000n }));
    timeline.release(ts);
    assert.ok(timeline.bytes <= 10_000);
  }
  assert.equal(timeline.release(9000n).map(lineOf), ["5999 -session v999"]);
});

test.run();
