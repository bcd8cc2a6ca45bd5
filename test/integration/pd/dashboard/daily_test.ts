/**
 * What the dashboard of one server shows of a program's data, and what it does when that server freezes.
 * @full
 * @timeout 600
 */
import { randomUUID } from "node:crypto";
import type { Browser, Page } from "playwright-core";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open as openDatabase } from "../../../../src/open/index.js";
import { dateTime } from "../../../../src/pd/dashboard/web/text.js";
import type { QueuesJson } from "../../../../src/pd/dashboard/web/types.js";
import { NO_DEADLINES, PATIENT } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import {
  browserPresent,
  cellsOf,
  DESKTOP,
  follow,
  launchBrowser,
  listsFirst,
  newPage,
  search,
  shows,
  stopClock,
} from "../../../support/page/browser.js";
import { ANY_PORTS, Rutile } from "../../../support/process/rutile.js";
import { setUp } from "../../../support/set_up.js";
import { reaches, upTo } from "../../queue/support.js";

const inBrowser = suite("daily");
const test = browserPresent() ? inBrowser : inBrowser.skip;
const problems: string[] = [];

let server: Rutile;
let pd: string;
let db: Client;
let browser: Browser;
/** Its clock stands still. */
let page: Page;

async function open(view: string, query: Record<string, string> = {}): Promise<void> {
  await page.goto(`http://${pd}/dashboard/#/${view}?${new URLSearchParams(query)}`);
}

/** Waits until a column has these texts. */
async function lists(title: string, ...texts: string[]): Promise<void> {
  await page
    .locator(`td[data-label="${title}"]`)
    .getByText(`${texts.at(-1)}`, { exact: true })
    .waitFor();
  assert.equal(await cellsOf(page, title), texts);
}

test("commands are written as the terminal writes them", async () => {
  await open("overview");
  await shows(page, `npm run rutile -- ctl --pd ${pd} put hello world`);
  await shows(page, "npm run rutile -- start --host");
});

test("long keys that begin alike are not one hot key, and a long counter is named", async () => {
  const tenant = ["tenant", randomUUID(), "invoices", "2027-01-09"];
  const long = ["long", "x".repeat(300)];
  for (const prefix of [tenant, long]) await db.batchPut(upTo(900).map((i) => ({ key: [...prefix, i], value: "" })));
  for (const _ of upTo(300)) await db.increment(["hits"]);
  await open("heat", { of: "writtenKeys" });
  await lists("Key", '["hits"]');
  for (const _ of upTo(150)) for (const prefix of [tenant, long]) await db.increment([...prefix, "total"]);
  await page.reload();
  await shows(page, JSON.stringify([...tenant, "total"]));
  const names = await cellsOf(page, "Key");
  assert.is(names.length, 3, names.join(" "));
  assert.match(names.sort()[1] ?? "", /^\["long","x+…$/);
});

test("a key as long as the cut samples of 0.8.0 is named", async () => {
  const key = "k".repeat(64);
  await Promise.all(upTo(1000).map(() => db.get(key)));
  await open("heat", { of: "readKeys" });
  await listsFirst(page, key);
});

test("a search finds what the page shows, in any case and with any quotes", async () => {
  await db.put(["find", "address"], "at 0xdeadbeef");
  await db.put(["find", "bytes"], Uint8Array.of(0xca, 0xfe));
  await db.values.put(["find", "cents"], { cents: 25000n });
  await db.json.put(["find", "json"], { id: 1, name: "Ada" });
  await db.put(["find", "name"], "Zoë");
  await db.put(["find", "it’s"], "");
  await db.put("0xabcd/text", "");
  await open("keys", { prefix: '["find"]' });
  for (const [typed, found] of [
    ["0xdeadbeef", "address"],
    ["0xCAFE", "bytes"],
    ["25000n", "cents"],
    ['  "name": "Ada"', "json"],
    ["zoë", "name"],
    ["“name”: “Ada”", "json"],
    ["it's", "it’s"],
  ] as const) {
    await search(page, "Key or value contains", typed);
    await lists("Key", `["find","${found}"]`);
  }
  await open("keys");
  for (const [typed, first] of [
    ["[“find”,“it’s”]", '["find","it’s"]'],
    ["[‘find’, ‘name’]", '["find","name"]'],
    ["0xabcd", "0xabcd/text"],
  ] as const) {
    await search(page, "Key begins with", typed);
    await listsFirst(page, first);
  }
  await search(page, "Key begins with", "FIND");
  await shows(page, "must match in upper and lower case");
});

test("a record is found by its collection and its key", async () => {
  const customers = await db.json.collection("customer", { key: "id" });
  await customers.batchPut([6, 7].map((id) => ({ id })));
  for (const field of ["prefix", "contains", "start"]) {
    await page.goto("about:blank");
    await open("keys", { [field]: '["customer",7]' });
    await listsFirst(page, '["customer","#record",7]');
  }
});

test("a list from a missing record begins at the next one", async () => {
  await (await db.json.collection("client", { key: "id" })).batchPut([7, 9].map((id) => ({ id })));
  await db.batchPut([7, 9].map((id) => ({ key: ["clown", id], value: "" })));
  for (const [start, first] of [
    ['["client",8]', '["client","#record",9]'],
    ['["clown",8]', '["clown",9]'],
    ['["client","#record",8]', '["client","#record",9]'],
  ] as const) {
    await open("keys", { start });
    await listsFirst(page, first);
  }
});

test("a long array is shown to its end, and a value that is shortened or not decoded says so", async () => {
  await db.values.put("array/long", upTo(300));
  await db.values.put("array/vast", new Uint8Array(200_000));
  await db.values.put("array/many", upTo(25_000));
  await open("keys", { prefix: "array/" });
  await follow(page, "array/long");
  assert.equal((await page.locator(".panel .value").innerText()).match(/\d+/g)?.map(Number), upTo(300));
  assert.not.match(await page.locator(".panel").innerText(), "shortened");
  await follow(page, "array/vast");
  await shows(page, "The value is shortened");
  await follow(page, "array/many");
  await shows(page, "cannot decode this value. npm run rutile -- ctl get KEY");
});

test("large records add no column, and emoji are shown as they are", async () => {
  const notes = await db.json.collection("note", { key: "id" });
  const texts = ["❤️ 👩‍👧", "a".repeat(5000), "b".repeat(300_000)];
  await notes.batchPut(texts.map((text, id) => ({ id, text })));
  await open("keys", { prefix: '["note","#record"]' });
  await listsFirst(page, '["note","#record",0]');
  assert.equal(await page.locator("th").allInnerTexts(), ["Key", "id", "text", "Size"]);
  assert.equal(await cellsOf(page, "text"), [texts[0], `${"a".repeat(100)} …`, ""]);
  assert.match((await cellsOf(page, "id"))[2] ?? "", "too large");
});

test("a collection shows its indexes with their state", async () => {
  await db.json.collection("staff", { key: "id", indexes: { mail: { on: "mail", unique: true } } });
  const stored = (await db.json.get(["staff"])) as { indexes: object[] };
  const building = { name: "<b>age</b>", on: ["team", { field: "age", desc: true }], unique: false, state: "building" };
  await using tool = await openDatabase(`rutile://${pd}`, { ...PATIENT, internalKeys: true });
  await tool.json.put(["staff"], { ...stored, indexes: [...stored.indexes, building] });
  await open("keys", { prefix: '["staff"]' });
  await listsFirst(page, '["staff"]');
  assert.equal(await page.locator(".indexes li").allInnerTexts(), [
    "ready mail on mail, unique",
    "building <b>age</b> on team, age (desc)",
  ]);
});

test("the list of queues says since when it may lack some, and when it is cut", async () => {
  let step: QueuesJson = { queues: [], next: undefined, hasKeyspaces: false };
  await page.route(/api\/queues\?/, (route) => route.fulfill({ json: step }));
  const nextLoadShows = async (changes: Partial<QueuesJson>, text: string): Promise<void> => {
    step = { ...step, ...changes };
    await page.clock.fastForward(3000);
    await shows(page, text);
  };
  await open("queues");
  await shows(page, "No queue has jobs or schedules.");
  const firstMs = await page.evaluate<number>("Date.now()");
  await nextLoadShows({ next: "01" }, `Queues created since ${dateTime(firstMs)} may be missing`);
  await shows(page, "No queue to show.");
  await nextLoadShows({ next: undefined }, `Queues created since ${dateTime(firstMs + 3000)} may be missing`);
  await nextLoadShows({}, "No queue has jobs or schedules.");
  const queues = upTo(1000).map((i) => ({ key: `${i}`, name: `${i}` }));
  await nextLoadShows({ next: "01", queues }, "The search has stopped at its limit of queues");
  await page.goto("about:blank");
  await page.unrouteAll();
});

test("queues are found behind any number of keys, and more than fit on a page", async () => {
  await db.batchPut(upTo(1500).map((i) => ({ key: ["order", `A-${i}`], value: "" })));
  // The search skips the records of a collection, but not the keys after them.
  await (await db.json.collection("parcel", { key: "id" })).batchPut(upTo(1100).map((id) => ({ id })));
  for (const name of [["order"], ["order", "emails"], ["parcel", "labels"]]) await db.queue(name).add("job");
  // A step that takes a second and gets no further stands for millions of keys.
  await page.route(/api\/queues\?from=/, async (route) => {
    await page.clock.fastForward(1000);
    await route.fulfill({ json: { queues: [], next: new URL(route.request().url()).searchParams.get("from") } });
  });
  await open("queues");
  await shows(page, "The search has not read all keys yet");
  await page.unrouteAll();
  await page.clock.fastForward(3000);
  await lists("Queue", '["order"]', '["order","emails"]', '["parcel","labels"]');
  assert.not.match(await page.locator("main").innerText(), "has not read all keys");
  await Promise.all(upTo(50).map((i) => db.queue(["shard", i]).add("job")));
  await page.reload();
  await follow(page, "Next");
  await lists("Queue", '["shard",47]', '["shard",48]', '["shard",49]');
});

test("queues whose names do not fit into one URL are listed with their counts", async () => {
  const names = upTo(50).map((i) => ["a", "я".repeat(250), i]);
  await Promise.all(names.map((name, i) => db.queue(name).addMany(upTo(1 + (i % 3)).map(() => ({ value: "job" })))));
  await page.goto("about:blank");
  await open("queues");
  await lists("Queue", ...names.map((name) => JSON.stringify(name)));
  assert.equal(
    await cellsOf(page, "Waiting"),
    names.map((_, i) => `${1 + (i % 3)}`),
  );
});

test("jobs have a way back and a time of failure, and a mistyped queue is not an empty list", async () => {
  const mails = db.text.queue("mails");
  await mails.add("doomed");
  const worker = mails.work(() => Promise.reject(new Error("no route")), { attempts: 1 });
  await reaches(mails, { failed: 1 });
  await worker.close();
  await mails.addMany(upTo(45).map((i) => ({ value: `number ${i}.` })));
  await open("queues", { queue: "mails" });
  for (const [link, first] of [
    ["Next", 20],
    ["Next", 40],
    ["Previous", 20],
    ["Previous", 0],
  ] as const) {
    await follow(page, link);
    await page.locator("tr:first-child", { hasText: `number ${first}.` }).waitFor();
  }
  assert.is(await page.locator("#Previous").count(), 0);
  await follow(page, "Failed 1");
  await shows(page, "no route");
  const [failedAt = ""] = await cellsOf(page, "Failed");
  assert.ok(Math.abs(Date.now() - Date.parse(failedAt)) < 600_000, failedAt);
  await open("queues", { queue: "mials" });
  await shows(page, "No queue with this name has jobs or schedules");
});

test("a reload and the back button return to the same place, and a link begins at the top", async () => {
  await db.batchPut(upTo(50).map((i) => ({ key: ["scroll", i], value: "" })));
  const isAt = async (y: number): Promise<void> => {
    await listsFirst(page, '["scroll",0]');
    await eventually(`the place ${y}`, async () => (await page.evaluate("scrollY")) === y);
  };
  await open("keys", { prefix: '["scroll"]' });
  await isAt(0);
  await page.evaluate("scrollTo(0, 900)");
  await page.reload();
  await isAt(900);
  await page.evaluate("scrollTo(0, 700)");
  await open("settings");
  await shows(page, "tso-save-interval");
  assert.is(await page.evaluate("scrollY"), 0);
  await page.goBack();
  await isAt(700);
});

test("the figures of a frozen server are marked as old within 5.5 s, until it answers", async () => {
  await page.goto("about:blank");
  await open("overview");
  await page.locator("#state", { hasText: "The store answers" }).waitFor();
  server.child.kill("SIGSTOP");
  try {
    await page.clock.runFor(5500);
    assert.is(await page.locator("#state").innerText(), "PD is slow to answer");
    await page.locator(".old .tiles").waitFor();
    await shows(page, "What you see below is old");
  } finally {
    server.child.kill("SIGCONT");
  }
  await page.locator("#old").waitFor({ state: "detached" });
});

test("the stores of a host are one row, which names a store in trouble", async () => {
  const startStore = (...flags: string[]): Rutile =>
    new Rutile(["store", "--memory", "--pd-endpoints", pd, "--addr", "127.0.0.1:0", ...flags]);
  const status = ["--status-addr", "127.0.0.1:0"];
  const [apart, beside] = [startStore(...status), startStore(...status, "--labels", "rutile-beside=1")];
  try {
    await Promise.all([apart.ready(), beside.ready()]);
    await page.goto("about:blank");
    await open("overview");
    await page.locator("#state", { hasText: "All 3 stores answer" }).waitFor();
    const rows = await cellsOf(page, "Store");
    assert.match(rows.join("|"), /^Store 1\nStore \d+\none host\|Store \d+$/);
    assert.not.match(await page.locator("main").innerText(), "rutile-beside");
    await beside.kill();
    await page.clock.resume();
    await page.locator("tr:first-child .badge.bad", { hasText: /^Store \d+: Does not answer$/ }).waitFor();
  } finally {
    await page.goto("about:blank");
    await Promise.all([apart.kill(), beside.kill()]);
  }
});

test("none of this has made the browser complain", () => assert.equal(problems, []));

if (browserPresent())
  setUp(inBrowser, async () => {
    server = new Rutile(["start", ...ANY_PORTS, "--memory"]);
    browser = await launchBrowser();
    pd = (await server.ready()).pd as string;
    db = await openDatabase(`rutile://${pd}`, { ...PATIENT, ...NO_DEADLINES });
    page = await newPage(browser, problems, { viewport: DESKTOP });
    await stopClock(page);
  });
inBrowser.after(async () => {
  await browser?.close();
  await db?.close();
  await server?.kill();
});

inBrowser.run();
