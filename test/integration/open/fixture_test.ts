/**
 * Directories of 0.7.0 and 0.8.0 open whole, and the small files beside the data keep their meaning. For those, the
 * fixture is one that open() of 0.3.0 has closed, with the OWNER that it had while it was open, Windows' RUTILE_LOCK,
 * and the GROWN_BY_UP of `rutile up`.
 */
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { lockOnWindows } from "../../../src/engine/directory/windows.js";
import { isNotedUnlocked } from "../../../src/engine/locks/unlocked_note.js";
import { type Client, open } from "../../../src/open/index.js";
import { directoryIdentity, readOwnerFile, socketPath } from "../../../src/rpc/ipc/owner_file.js";
import { rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { copyFixture } from "../../support/engine/fixture.js";

const copy = (): string => copyFixture("open_0_3");

test("a directory of 0.7.0 has its pairs, expiries, jobs and schedules", async () => {
  const db = await open(copyFixture("open_0_7"));
  try {
    const keys = (await db.text.scan({ keyOnly: true }).toArray()).map(({ key }) => key);
    assert.equal(keys, [["user", 7], ["when"], "apple", "long", "visits"]);
    assert.equal(await db.text.batchGet(["apple", "long"]), ["red", "x".repeat(300)]);
    assert.equal([await db.json.get(["user", 7]), await db.values.get(["when"])], [{ name: "Ada" }, new Date(0)]);
    assert.equal([await db.ttl("apple"), Number.isFinite(await db.ttl("long"))], [Infinity, true]);
    assert.is(await db.increment("visits"), 6);
    const queue = db.json.queue(["mail"]);
    const schedules = (await queue.schedules()).map(({ cron, name }) => `${name} ${cron}`);
    assert.equal(schedules, ["yearly 0 0 1 1 *"]);
    const job = await new Promise((resolve) => queue.work(({ key, value }) => resolve({ key, value })));
    assert.equal(job, { key: "welcome", value: { to: "ada" } });
  } finally {
    await db.close();
  }
});

test("the settings of 0.7.0 are read from both of its records, and a later change wins", async () => {
  const dir = copyFixture("open_0_7");
  const shown = async (): Promise<string[]> => {
    const { out } = await runCtl("--data-dir", dir, "config", "show");
    return [...out.matchAll(/(?:gc\.life-time|avoid-two-voters|\.leader-schedule-limit) +(\S+)/g)].map(
      ([, it]) => `${it}`,
    );
  };
  assert.equal(await shown(), ["2h", "true", "9"]);
  assert.is((await runCtl("--data-dir", dir, "config", "set", "replication.avoid-two-voters=false")).code, 0);
  assert.equal(await shown(), ["2h", "false", "9"]);
});

/** Its program was killed while it held a lock, so all data is in the logs. */
const openOf08 = (): Promise<Client> => open(copyFixture("open_0_8"));

test("a directory of 0.8.0 has its pairs, counters, lock and kept settings", async () => {
  const dir = copyFixture("open_0_8");
  assert.match((await runCtl("--data-dir", dir, "config", "show")).out, /gc\.life-time +3h/);
  await using db = await open(dir);
  const texts = await db.text.batchGet(["apple", "long", "guarded", "last"]);
  assert.equal(texts, ["red", "x".repeat(300), "yes", "unflushed"]);
  assert.equal([await db.ttl("apple"), Number.isFinite(await db.ttl("long"))], [Infinity, true]);
  assert.equal(await db.values.batchGet([["when"], ["revenue"]]), [new Date(0), 2n ** 70n]);
  assert.is(await db.increment("visits"), 6);
  const tokens = await db.json.scan({ prefix: ["rutile", "lock"] }).toArray();
  assert.is(tokens.find(({ key }) => key.at(-1) === "token")?.value, "471722056863449089");
  await using lock = await db.lock(["report"]);
  assert.ok(lock.token > 471722056863449089n);
});

test("a directory of 0.8.0 has its records and their indexes", async () => {
  await using db = await openOf08();
  const customers = await db.json.collection<{ id: number; email: string; status?: string; since?: number }>(
    "customer",
    {
      key: "id",
      indexes: { email: { on: "email", unique: true }, status: { on: ["status", "since"] } },
    },
  );
  const active = await customers
    .index("status")
    .scan({ equal: ["active"] })
    .toArray();
  assert.equal(active, [
    { id: 9, email: "grace@example.com", status: "active", since: 1 },
    { id: 7, email: "ada@example.com", status: "active", since: 2 },
  ]);
  assert.match(await rejection(customers.put({ id: 1, email: "ada@example.com" })), "Unique");
  // The record that had this address was deleted.
  await customers.put({ id: 1, email: "gone@example.com" });
  const events = await db.values.collection("event", { key: ["room", "n"], indexes: { at: { on: "at" } } });
  assert.equal(await events.index("at").scan().toArray(), [{ room: "a", n: 1n, at: new Date(1000) }]);
});

test("a directory of 0.8.0 has its jobs with their keys and priorities, and its schedule", async () => {
  await using db = await openOf08();
  const queue = db.json.queue<string>(["mail"]);
  assert.equal(await queue.counts(), { waiting: 3, delayed: 1, active: 0, failed: 1 });
  const [failed] = await queue.list({ state: "failed" });
  assert.equal([failed?.value, failed?.error], ["broken", "no address"]);
  await queue.add("again", { key: "low" });
  const seen: string[] = [];
  await new Promise<void>((resolve) => queue.work(({ value }) => seen.push(value) === 3 && resolve()));
  assert.equal(seen, ["high", "low", "plain"]);
  const [schedule] = await db.json.queue(["reports"]).schedules();
  assert.equal([schedule?.name, schedule?.cron, schedule?.timeZone], ["yearly", "0 0 1 1 *", "Europe/Berlin"]);
});

test("OWNER names the same socket, but only in its own directory, and a dead owner stops nobody", async () => {
  const dir = copy();
  assert.is(readOwnerFile(dir), undefined);
  const stored = JSON.parse(readFileSync(join(dir, "OWNER"), "utf8"));
  const ownerFile = { ...stored, directory: directoryIdentity(dir) };
  writeFileSync(join(dir, "OWNER"), JSON.stringify(ownerFile));
  assert.equal(readOwnerFile(dir), ownerFile);
  assert.is(socketPath(ownerFile.key, ownerFile.scope), "\0rutile-fdb3a74f2c30ecc9d20a62248165b18a".padEnd(108, "-"));
  const db = await open(dir, { shared: true });
  assert.is(await db.text.get("apple").finally(() => db.close()), "red");
});

test("RUTILE_UNLOCKED holds until something is written", () => {
  const engine = join(copy(), "store/db");
  assert.ok(isNotedUnlocked(engine));
  appendFileSync(join(engine, "999999.log"), "x");
  assert.not(isNotedUnlocked(engine));
});

test("RUTILE_UNLOCKED lets a copy without its logs open", async () => {
  const dir = copy();
  for (const name of readdirSync(dir, { recursive: true, encoding: "utf8" }))
    if (name.endsWith(".log")) rmSync(join(dir, name));
  const db = await open(dir);
  assert.is(await db.text.get("apple").finally(() => db.close()), "red");
});

test("RUTILE_LOCK is the file that Windows locks", () => {
  const engine = join(copy(), "store/db");
  const before = readdirSync(engine);
  const lock = lockOnWindows(engine);
  assert.ok(lock);
  lock.release();
  assert.equal(readdirSync(engine), before);
});

test("GROWN_BY_UP leaves a directory with further stores to rutile up", async () => {
  const dir = copy();
  mkdirSync(join(dir, "store-2"));
  assert.match(await rejection(open(dir)), "rutile up");
});

test.run();
