/** When `poll` and `retry` stop. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { poll, retry } from "../../../../src/base/timers/index.js";

test("poll ends with a final result, or with that of the last try", async () => {
  const count = (pace: Parameters<typeof poll>[0], wanted: number, tries = 0) =>
    poll(
      pace,
      async () => ++tries,
      (result) => result === wanted,
    );
  assert.is(await count({ pauseMs: 0 }, 3), 3);
  assert.is(await count({ pauseMs: 0, triesMax: 2 }, 3), 2);
  assert.ok((await count({ pauseMs: 5, limitMs: 1 }, 9)) <= 2);
});

test("retry throws what does not pass at once, and the last error at its limit", async () => {
  for (const [passing, last] of [
    [0, 1],
    [9, 4],
  ] as const) {
    let tries = 0;
    const fail = () => Promise.reject(++tries);
    const thrown = retry({ pauseMs: 0, triesMax: 4 }, fail, (it) => (it as number) <= passing);
    assert.is(await thrown.then(String, Number), last);
  }
});

test.run();
