/**
 * `rutile/keyv` passes the test suite of Keyv. The suite is written for vitest, but takes the runner as an
 * argument: this file gives it the few functions that it calls, and package.json keeps vitest and sqlite3,
 * which it does not import, from being installed with it.
 *
 * @seconds 5
 * @full
 */
import { AssertionError, deepEqual, equal, notEqual, ok } from "node:assert/strict";
import { createRequire } from "node:module";
import { Keyv } from "keyv";
import { test } from "uvu";
import { type Client, open } from "../../../src/open/index.js";
import { KeyvRutile } from "../../../src/open/keyv.js";
import { tmpDir } from "../../support/tmp.js";

type Hook = () => Promise<void>;
type Suite = (runner: object, keyv: typeof Keyv, store: () => KeyvRutile) => void;

const suites: Record<"default" | "keyvIteratorTests", Suite> = createRequire(import.meta.url)(
  "@keyv/test-suite",
);

/** Returns vitest's `expect` for one test, and the check that it was called as often as announced. */
function expectation() {
  let [count, announced] = [0, 0];
  const expect = (actual: unknown) => {
    count++;
    return {
      toBe: (expected: unknown) => equal(actual, expected),
      toEqual: (expected: unknown) => deepEqual(actual, expected),
      toBeDefined: () => notEqual(actual, undefined),
      toBeUndefined: () => equal(actual, undefined),
      toBeNull: () => equal(actual, null),
      toBeTruthy: () => ok(actual),
      toBeFalsy: () => ok(!actual),
      not: { toBe: (expected: unknown) => notEqual(actual, expected) },
    };
  };
  const assertions = (expected: number): void => {
    announced = expected;
  };
  const check = (): void => {
    if (announced > 0 && count !== announced)
      throw new AssertionError({ message: `${count} calls` });
  };
  return { expect: Object.assign(expect, { assertions }), check };
}

let client: Client;
test.before(async () => {
  client = await open(":memory:");
});
test.after(() => client.close());

const hooks: { before: Hook[]; after: Hook[] } = { before: [], after: [] };
const runner = {
  beforeEach: (hook: Hook) => hooks.before.push(hook),
  afterEach: (hook: Hook) => hooks.after.push(hook),
  it: (title: string, body: (context: object) => unknown) =>
    test(`Keyv's suite: ${title}`, async () => {
      const { check, expect } = expectation();
      for (const hook of hooks.before) await hook();
      await body({ expect });
      check();
      for (const hook of hooks.after) await hook();
    }),
};
for (const suite of [suites.default, suites.keyvIteratorTests]) {
  suite(runner, Keyv, () => new KeyvRutile(client));
}

test("a directory keeps the pairs, and the store knows their expiry", async () => {
  const dir = tmpDir("keyv");
  const keyv = new Keyv({ store: new KeyvRutile(dir), namespace: "cache", throwOnErrors: true });
  await keyv.set("day", { n: 1 }, 86_400_000);
  await keyv.set("ever", 2);
  await keyv.disconnect();
  const db = await open(dir);
  ok(((await db.ttl(["keyv", "cache", "cache:day"])) ?? 0) > 80_000);
  equal(await db.ttl(["keyv", "cache", "cache:ever"]), 0);
  deepEqual(await keyv.get("day"), { n: 1 });
  deepEqual((await Promise.all([keyv.delete("ever"), keyv.delete("ever")])).sort(), [false, true]);
  await Promise.all([keyv.disconnect(), db.close()]);
});

test.run();
