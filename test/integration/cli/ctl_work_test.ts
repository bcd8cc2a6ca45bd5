/**
 * `rutile ctl queue` and `lock` beside a program that runs, and what other commands make of its records.
 *
 * @variants PLACE=directory,librocksdb,server
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { HOUR_MS, inEachPlace, NONE, reaches, upTo } from "../queue/support.js";

const { each, place } = inEachPlace();

function ctl(...args: string[]) {
  return runCtl(place.name === "server" ? "--pd" : "--data-dir", place.target(), "--timeout", "60", ...args);
}

async function rows(...args: string[]): Promise<Record<string, unknown>[]> {
  const { code, error, out } = await ctl("--json", ...args);
  assert.is(code, 0, error);
  return JSON.parse(out);
}

each("queue lists, counts, shows, retries and discards", async (db) => {
  const mails = db.values.queue("mails");
  const ids = await Promise.all(upTo(40).map((i) => mails.add({ to: `user ${i}`, cents: 1n })));
  const worker = mails.work(() => Promise.reject(new TypeError("no\nstate: \u001b[31mroute")), {
    attempts: 1,
    concurrency: 40,
  });
  await reaches(mails, { failed: 40 });
  await worker.close();
  const later = await mails.add("later", { key: "digest/7", delayMs: HOUR_MS });
  await db.json.queue(["tenant", 7, "reports"]).schedule("nightly", { cron: "0 3 * * *" }, { all: true });
  await db.json.put(["tenant", 6, "waiting", 1, "like a job"], { id: 1 });
  assert.equal(await rows("queue"), [
    { queue: '["mails"]', ...NONE, delayed: 1, failed: 40, schedules: 0 },
    { queue: '["tenant",7,"reports"]', ...NONE, schedules: 1 },
  ]);
  assert.is((await rows("queue", "list", "--prefix", "tenant")).length, 1);
  assert.match((await ctl("queue", "--limit", "1")).error, "there is more");
  assert.match(
    (await ctl("queue", "schedules", '["tenant",7,"reports"]')).out,
    /nightly +0 3 \* \* \* +UTC +\S+T03:00:00.000Z +{"all":true}/,
  );

  assert.equal(
    (await rows("queue", "jobs", "mails")).map(({ id }) => id),
    [...ids, later],
  );
  const { out } = await ctl("queue", "jobs", "mails", "--state", "failed", "--limit", "1");
  assert.equal([out.split("\n").length, out.includes("\u001b")], [2, false]);
  assert.match(out, "{ to: 'user 0', cents: 1n }");
  const shown = (await ctl("queue", "show", "mails", `${ids[1]}`)).out;
  assert.match(shown, /^stack: TypeError: no\n.*ctl_work_test.*^value: { to: 'user 1'/ms);
  assert.equal(shown.match(/^state: .*/gm), ["state: failed"]);
  assert.match((await ctl("queue", "show", "mails", "digest/7")).out, `id: ${later}\nstate: delayed`);
  assert.is((await ctl("queue", "show", "mails", "none")).code, 1);

  const partly = await ctl("queue", "retry", "mails", `${ids[0]}`, later);
  assert.equal([partly.code, partly.out], [1, "retried\n1"]);
  assert.match(partly.error, `no failed job has the id ${later}`);
  assert.equal(await rows("queue", "discard", "mails", `${ids[1]}`, later), [{ discarded: 2 }]);
  for (const rest of [[], ["--all", later]]) assert.is((await ctl("queue", "discard", "mails", ...rest)).code, 2);
  assert.equal(await rows("queue", "retry", "mails", "--all"), [{ retried: 38 }]);
  assert.equal(await rows("queue", "counts", '["mails"]'), [
    { queue: '["mails"]', ...NONE, waiting: 39, schedules: 0 },
  ]);
  const urgent = await mails.add("urgent", { priority: 7 });
  assert.match((await ctl("queue", "show", "mails", urgent)).out, "priority: 7");
  assert.is((await ctl("queue", "discard", "mails", urgent, "--state", "waiting")).code, 2);
  assert.equal(await rows("queue", "discard", "mails", "--all"), [{ discarded: 0 }]);
  assert.equal(await rows("queue", "discard", "mails", "--all", "--state", "waiting"), [{ discarded: 40 }]);
});

each("lock shows holders and waiters, and frees a lock", async (db) => {
  assert.equal(await ctl("locks"), { out: "(none)", error: "", code: 0 });
  const held = await db.lock(["leader"]);
  const waiting = db.lock(["leader"]);
  await db.lock("migrate");
  const users = await eventually("the waiter", async () => {
    const all = await rows("lock");
    return all.length === 3 && all;
  });
  assert.equal(
    users.map(({ lock, role }) => `${lock} ${role}`),
    ['["leader"] holder', '["leader"] waiter', "migrate holder"],
  );
  assert.equal([users[0]?.token, users[0]?.ttl_s], [`${held.token}`, 90]);
  for (const user of users) assert.match(`${user.process}`, new RegExp(`^${process.pid}@\\S*$`));
  assert.is((await rows("lock", "list", "migrate")).length, 1);
  assert.match((await ctl("locks")).error, "rutile ctl lock shows");
  assert.match((await ctl("scan", "--txn", "--prefix", '["rutile"]')).out, 'lock ["leader"]: {"ticket"');

  assert.match((await ctl("lock", "free", "leader")).error, 'nobody holds the lock "leader"');
  assert.match((await ctl("lock", "free", '["leader"]', "--token", "1")).error, "keeps the lock");
  await db.transaction((txn) => txn.put("guarded", ""), { lock: held });
  assert.is((await ctl("lock", "free", '["leader"]', "--token", `${held.token}`)).code, 0);
  assert.ok((await waiting).token > held.token);
  assert.match(await rejection(db.transaction((txn) => txn.put("guarded", ""), { lock: held })), "LockLost");
});

each("scan and get print a job as text, and JSON keeps its bytes", async (db) => {
  const id = await db.values.queue("readable").add({ to: "ada" });
  const scan = ["scan", "--txn", "--prefix", '["readable"]'];
  const text = `{"id":"${id}","attempts":0} { to: 'ada' }`;
  assert.match((await ctl(...scan)).out, text);
  const [{ decoded, key, value } = {}] = await rows(...scan);
  assert.equal([decoded, /^0x7b22/.test(`${value}`), (await ctl("get", "--txn", `${key}`)).out], [text, true, text]);
});

each("put leaves no value among the records of the view values unsaid that fails their scans", async (db) => {
  await db.values.put(["record", 1], { joined: new Date(0) });
  const put = (id: number, ...rest: string[]) => ctl("put", "--txn", "--array", `["record",${id}]`, ...rest);
  const refused = await put(1, '{"name":"Ada"}');
  assert.equal([refused.code, /holds a record.*--view values/.test(refused.error)], [1, true]);
  assert.is((await put(1, "Ada", "--view", "values")).code, 2);
  for (const given of [
    [1, '{"name":"Ada"}', "--view", "values"],
    [2, "7"],
  ] as const)
    assert.equal(await put(given[0], ...given.slice(1).map(String)), {
      out: "ok",
      error: "",
      code: 0,
    });
  const all = await db.values.scan({ prefix: ["record"] }).toArray();
  assert.equal(
    all.map(({ value }) => value),
    [{ name: "Ada" }, 7],
  );
  assert.match((await put(3, "text")).error, "the adjacent keys hold records");
  assert.is((await put(1, "text", "--view", "bytes")).code, 0);
});

test.run();
