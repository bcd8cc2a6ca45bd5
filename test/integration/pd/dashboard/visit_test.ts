/**
 * What a newcomer does with the dashboard of one server, on a desktop and on a phone. The cases build on each other.
 * @full
 * @timeout 600
 */
import type { Browser, Page } from "playwright-core";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../src/base/index.js";
import type { Client } from "../../../../src/client/index.js";
import type { Cluster } from "../../../../src/testing/index.js";
import { PATIENT } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import {
  assertInSight,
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
import { Subprocess } from "../../../support/process/subprocess.js";
import { setUp } from "../../../support/set_up.js";
import { passSeconds } from "../../../support/time/cluster_time.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { startTxnCluster } from "../../../support/txn/cluster.js";
import { upTo } from "../../queue/support.js";

const inBrowser = suite("visit");
const test = browserPresent() ? inBrowser : inBrowser.skip;
const clock = new HeldClock();
const problems: string[] = [];
const USERS = `kind=txn&prefix=${encodeURIComponent('["user"]')}`;
const HOT = '["user",777,"visits"]';

let cluster: Cluster;
let db: Client;
let browser: Browser;
let desktop: Page;
let phone: Page;

async function open(page: Page, view: string): Promise<Page> {
  // The phone's clock runs, so it would keep asking.
  if (page === desktop && phone.url() !== "about:blank") await phone.goto("about:blank");
  await page.goto(`http://${cluster.pdEndpoints[0]}/dashboard/#/${view}`);
  return page;
}

const keyLink = (page: Page, key: string) => page.getByRole("link", { name: key, exact: true });

async function hasFocus(page: Page, text: string): Promise<void> {
  await page.locator("a:focus").getByText(text, { exact: true }).waitFor();
}

test("an empty server says how to write the first key, and warns of nothing", async () => {
  await eventually("PD has checked the Region", async () => {
    const answer = await fetch(`http://${cluster.pdEndpoints[0]}/pd/api/v1/operators/reasons`);
    return (await answer.text()).includes("no other store");
  });
  const page = await open(desktop, "operators");
  await shows(page, "PD changes nothing now");
  assert.not.match(await page.locator("main").innerText(), "need one");
  await follow(page, "Keys");
  await shows(page, "There are no keys yet");
  assert.is(await page.locator(".choice [aria-current]").innerText(), "Transactional");
  await follow(page, "Overview");
  await page.locator("#state", { hasText: "One host" }).waitFor();
  await shows(page, 'await open("rutile://127.0.0.1:');
  assert.match(await page.locator("main").innerText(), /^Overview\s+There are no keys yet/);
  assert.is(await page.locator(".warn, .bad").count(), 0);
  const command = await page.locator("#welcome pre").first().innerText();
  const words = command.split(" ");
  assert.is((await runCtl("--timeout", "60", ...words.slice(words.indexOf("ctl") + 1))).code, 0, command);
  await page.clock.fastForward(5000);
  await page.locator("#welcome").waitFor({ state: "detached" });
});

test("the heat map names the hot key, and its labels are keys that were written", async () => {
  // The map has no width while the clock stands still.
  await passSeconds(clock, db, 10);
  await db.json.batchPut(upTo(2000).map((id) => ({ key: ["user", id], value: { id } })));
  for (const _ of upTo(300)) await db.increment(["user", 777, "visits"]);
  const page = await open(desktop, "heat?of=writtenKeys");
  await listsFirst(page, HOT);
  const labels = await page.locator(".heat .keys > span").allInnerTexts();
  assert.ok(labels.includes(HOT), labels.join(" "));
  for (const label of labels) assert.match(label, /^(first key|hello|\["user",\d+(,"visits")?\])$/);
});

test("on a phone, the heat map has labels, and it and the charts answer a touch", async () => {
  const page = await open(phone, "heat?of=writtenKeys");
  const label = page.locator(".heat .keys > span", { hasText: HOT });
  await label.scrollIntoViewIfNeeded();
  await assertInSight(label);
  const [row, map] = [await label.boundingBox(), await page.locator("#heat").boundingBox()];
  assert.ok(row && map);
  await page.touchscreen.tap(map.x + map.width - 5, row.y + row.height / 2);
  await assertInSight(page.locator("#cell", { hasText: `from ${HOT} to` }));
  await open(phone, "traffic");
  await page.locator(".lines").first().tap();
  await page.locator(".chart h2 small").first().waitFor();
});

test("a key far down the list opens where it was tapped or clicked", async () => {
  for (const page of [phone, desktop]) {
    await open(page, `keys?${USERS}`);
    for (const id of [45, 49]) {
      const link = keyLink(page, `["user",${id}]`);
      await (page === phone ? link.tap() : link.click());
      await assertInSight(page.locator(".panel .value", { hasText: `"id": ${id}` }));
      for (const part of [link, page.locator(".panel h2"), keyLink(page, "Close")]) await assertInSight(part);
    }
  }
});

test("the form shows the filters of the list, after the back button and after a reload", async () => {
  await db.json.put(["order", 1], {});
  const page = await open(desktop, "keys?kind=txn");
  await search(page, "Key begins with", '["user"]');
  await listsFirst(page, '["user",0]');
  await search(page, "Key begins with", '["order"]');
  await listsFirst(page, '["order",1]');
  await page.goBack();
  await listsFirst(page, '["user",0]');
  assert.is(await page.getByLabel("Key begins with").inputValue(), '["user"]');
  await search(page, "From key", '["user",1500]');
  await listsFirst(page, '["user",1500]');
  await page.reload();
  await listsFirst(page, '["user",1500]');
  assert.is(await page.getByLabel("From key").inputValue(), '["user",1500]');
  const hidden = "[...document.forms[0].elements].filter(({ name }) => name in HTMLFormElement.prototype).length";
  assert.is(await page.evaluate(hidden), 0, "no field hides a member of its form");

  await open(desktop, "regions");
  await page.getByLabel("With").selectOption("any");
  await shows(page, "No Region fits");
  await page.goBack();
  await shows(page, "1 to 1 shown");
  assert.is(await page.getByLabel("With").inputValue(), "");
});

test("the keyboard keeps its place through pages, keys and the link that skips the navigation", async () => {
  const page = await open(desktop, `keys?${USERS}&start=${encodeURIComponent('["user",1880]')}`);
  await keyLink(page, "Next").focus();
  for (const [first, focused] of [
    [1930, "Next"],
    [1980, "Previous"],
    [1930, "Previous"],
    [1880, "Next"],
  ] as const) {
    await page.keyboard.press("Enter");
    await listsFirst(page, `["user",${first}]`);
    await hasFocus(page, focused);
  }
  for (const key of ['["user",1890]', '["user",1920]']) {
    await keyLink(page, key).press("Enter");
    await page.locator(".panel h2", { hasText: key }).waitFor();
    await hasFocus(page, key);
  }
  // The focus also outlasts the next poll.
  await page.locator(".panel .value").waitFor();
  await Promise.all([page.waitForResponse(/api\/keys\?/), page.clock.fastForward(10_000)]);
  await page.keyboard.press("Tab");
  await hasFocus(page, "Close");
  await page.keyboard.press("Enter");
  await hasFocus(page, '["user",1920]');
  const address = page.url();
  await page.getByText("Skip to the content").press("Enter");
  assert.equal([await page.evaluate("document.activeElement.id"), page.url()], ["content", address]);
});

test("Previous also goes back through the results of a search", async () => {
  const page = await open(desktop, `keys?${USERS}&contains=${encodeURIComponent("0}")}`);
  for (const [link, first] of [
    ["Next", 500],
    ["Next", 1000],
    ["Previous", 500],
    ["Previous", 0],
  ] as const) {
    await follow(page, link);
    await listsFirst(page, `["user",${first}]`);
  }
});

test("a key is found as Node prints it, as the list shows it, and half typed", async () => {
  await db.put(["mood", "❤\u200b"], "array");
  await db.put("mood/❤\u200b", "text");
  const page = await open(desktop, "keys?contains=❤");
  await eventually("both keys", async () => (await cellsOf(page, "Key")).length === 2);
  const [array = "", text = ""] = await cellsOf(page, "Key");
  assert.equal([array, text], ['["mood","❤\\u{200b}"]', "mood/❤\\u{200b}"]);
  for (const key of [text, array]) {
    await search(page, "Key or value contains", key);
    await eventually(key, async () => `${await cellsOf(page, "Key")}` === key);
  }
  await open(desktop, "keys?kind=txn");
  // Each finds another key than the one before it.
  for (const [typed, first] of [
    ["[ 'user', 10 ]", '["user",10]'],
    ['["user",', '["user",0]'],
    [' ["user",11]', '["user",11]'],
    ["user", '["user",0]'],
    [array, array],
    [text, text],
    ['["or', '["order",1]'],
  ] as const) {
    await search(page, "Key begins with", typed);
    await listsFirst(page, first);
  }
  await search(page, "Key begins with", "[user, 10]");
  await shows(page, 'No key fits. Write a text as user/7, an array as ["user",7]');
  // No key begins with it.
  await open(desktop, `keys?kind=txn&start=${encodeURIComponent(" moo\\x00")}`);
  await listsFirst(page, text);
});

test("among many fields of records, an id is not broken, and the panel is as wide as the view", async () => {
  const people = await db.values.collection("people", { key: "id" });
  await people.put({ id: 1234, ...Object.fromEntries(upTo(18).map((at) => [`field_number_${at}`, "some text"])) });
  const page = await open(desktop, `keys?kind=txn&prefix=${encodeURIComponent('["people","#record"]')}`);
  await follow(page, '["people","#record",1234]');
  await assertInSight(page.locator(".panel th", { hasText: "Began" }));
  const box = await page.locator('td[data-label="id"] > div').boundingBox();
  assert.ok(Number(box?.height) < 30, "the id has one line");
});

test("the newest of 210 versions is decoded", async () => {
  for (const version of upTo(210)) await db.values.put("record", { version, scores: upTo(150) });
  const page = await open(desktop, "keys?prefix=record");
  await follow(page, "record");
  await shows(page, "And 10 older versions");
  assert.match(await page.locator(".panel .value").first().innerText(), "version: 209");
});

test("Usage leads to the one large key among thousands, and up again", async () => {
  await db.put(["user", 900, "avatar"], new Uint8Array(3 * MIB));
  const page = await open(desktop, "usage");
  const largest = page.locator("tbody tr:first-child a");
  await largest.getByText('["user"]').click();
  await largest.getByText('["user",900]').waitFor();
  const counts = await cellsOf(page, "Keys");
  assert.is(
    counts.reduce((sum, text) => sum + Number(text.replace(",", "")), 0),
    2002,
  );
  await page.locator("td a", { hasText: "from " }).first().click();
  await page.locator(".levels", { hasText: "a range" }).waitFor();
  await follow(page, '["user"]');
  await largest.getByText('["user",900]').click();
  await largest.getByText('["user",900,"avatar"]').click();
  await page.locator(".panel h2", { hasText: '["user",900,"avatar"]' }).waitFor();
  await page.goBack();
  await follow(page, "All keys");
  await keyLink(page, "hello").waitFor();
  await open(desktop, `usage?prefix=${"2f".repeat(1000)}`);
  await shows(page, "No transactional keys");
  assert.is(await page.locator(".levels a").count(), 16, "the way up has a bound");
});

test("Regions calls its count what it is: an estimate of versions", async () => {
  const page = await open(desktop, "regions");
  await shows(page, "counts every write of a key");
  assert.match((await cellsOf(page, "Versions")).join(), /^~[\d,]+$/);
});

test("a TTL is shown to the minute, and an open key is marked when it expires", async () => {
  await db.put("session", "secret", { ttlSeconds: 7100 });
  const page = await open(desktop, "keys?prefix=session");
  await follow(page, "session");
  await page.locator(".panel", { hasText: "secret" }).waitFor();
  assert.match((await cellsOf(page, "Expires"))[0] ?? "", /^in 1 h 5[78] min/);
  await passSeconds(clock, db, 7100);
  await page.clock.fastForward(10_000);
  await assertInSight(page.locator(".panel .notice", { hasText: "This key has expired" }));
});

test("a lease is shown to the second, and as overdue once its dead holder has missed it", async () => {
  const program = `
    const { open } = await import(${JSON.stringify(import.meta.resolve("../../../../../app/src/open/index.js"))});
    const db = await open("rutile://${cluster.pdEndpoints[0]}", ${JSON.stringify(PATIENT)});
    await db.lock("report");
    console.log("held");
    setInterval(() => {}, 1000);`;
  const holder = new Subprocess([process.execPath, "--input-type=module", "-e", program]);
  await eventually("the lock", () => holder.stdout.includes("held")).finally(() => holder.kill());
  const page = await open(desktop, "locks");
  await page.locator(".badge.good", { hasText: "holds" }).waitFor();
  assert.equal(await cellsOf(page, "Lease"), ["1 min 30 s"]);
  await passSeconds(clock, db, 100);
  await page.clock.fastForward(2000);
  await page.locator(".badge.warn", { hasText: "overdue" }).waitFor();
  assert.match((await cellsOf(page, "Role")).join(), /the lease ended .* ago/);
});

test("none of this has made the browser complain", () => assert.equal(problems, []));

if (browserPresent())
  setUp(inBrowser, async () => {
    // As a server has it.
    const config = { "replication.max-replicas": 3 };
    [browser, { cluster }] = await Promise.all([launchBrowser(), startTxnCluster({ config, nowMs: clock.nowMs })]);
    db = await cluster.client(PATIENT);
    desktop = await newPage(browser, problems, { viewport: DESKTOP });
    phone = await newPage(browser, problems, { hasTouch: true, isMobile: true });
    await stopClock(desktop);
  });
inBrowser.after(async () => {
  await browser?.close();
  await cluster?.stop();
});

inBrowser.run();
