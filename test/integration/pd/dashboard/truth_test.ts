/**
 * What `up`, the dashboard and `ctl` say about one cluster on disk, from its start to the loss of its
 * majority. The cases build on each other. @timeout 600
 * @full
 */
import type { Page } from "playwright-core";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, toHex, utf8 } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import type { UpInfo } from "../../../../src/node/index.js";
import type {
  HeatJson,
  KeysJson,
  OverviewJson,
  RegionsJson,
  ValueJson,
} from "../../../../src/pd/dashboard/web/types.js";
import { eventually } from "../../../support/eventually.js";
import {
  browserPresent,
  cellsOf,
  DESKTOP,
  follow,
  launchBrowser,
  newPage,
  search,
  shows,
  stopClock,
} from "../../../support/page/browser.js";
import { Rutile, runRutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const LIMIT_MS = 120_000;
const PATIENT = { connectTimeoutMs: LIMIT_MS, timeoutMs: LIMIT_MS };
const UP = ["up", "--base-port", "0", "--data-dir", tmpDir("truth"), "--api-version", "2", "--ttl"];
const hex = (text: string): string => toHex(utf8(text));

let up = new Rutile(UP);
const info = (await up.ready()) as unknown as UpInfo;
const pd = info.pd as string;

/** Asks until there is an answer: the page gives up on a stalled store sooner than a test may. */
function api<T>(path: string): Promise<T> {
  return eventually(path, async () => {
    const answer = await fetch(`http://${pd}/dashboard/api/${path}`);
    return answer.ok ? ((await answer.json()) as T) : undefined;
  });
}

/** Returns where the row of the heat map with the most load begins. */
async function hottest(kind: string): Promise<string> {
  const { columns, keys } = await api<HeatJson>(`heat?of=${kind}`);
  const loads = keys.map((_, row) => Math.max(...columns.map(({ values }) => values[row] ?? 0)));
  return keys[loads.indexOf(Math.max(...loads))] as string;
}

const keysOf = ({ pairs }: KeysJson) => pairs.map(({ key }) => `${Buffer.from(key, "hex")}`);

const browser = browserPresent() ? await launchBrowser() : undefined;
const tab = browser && (await newPage(browser, [], { viewport: DESKTOP }));
if (tab) await stopClock(tab);

/** Adds a case that begins with a view of the cluster in a browser, whose clock stands until a case resumes it. */
function inBrowser(title: string, view: string, work: (page: Page) => Promise<void>): void {
  (tab === undefined ? test.skip : test)(title, async () => {
    const page = tab as Page;
    await page.goto(`http://${pd}/dashboard/#/${view}`);
    await work(page).finally(() => page.goto("about:blank"));
  });
}

test.after(async () => {
  await browser?.close();
  await up.stop();
});

test("when up is ready, every Region has three voters", async () => {
  const { regions } = await api<RegionsJson>("regions");
  assert.ok(regions.length > 0);
  for (const { peers } of regions) {
    assert.equal(
      peers.map(({ role }) => role),
      ["Voter", "Voter", "Voter"],
    );
  }
  assert.is(info.not_ready, undefined);
});

test("the terminal and the page give each store the same name and id", async () => {
  const { stores } = await api<OverviewJson>("overview");
  await eventually("the block", () => up.stdout.includes("try it"));
  assert.is(stores.length, 3);
  for (const { address, id, name } of stores) {
    assert.match(up.stdout, new RegExp(`\n  ${name} +${address} .* id ${id}\n`));
  }
});

test("keys are listed by keyspace, prefix and content, with their expiry", async () => {
  const made = { method: "POST", body: '{"name":"shop"}' };
  assert.ok((await fetch(`http://${pd}/pd/api/v2/keyspaces`, made)).ok);
  const shop = await connect(pd, { keyspace: "shop", ...PATIENT });
  await shop.put("cart/1", "apples", { ttlSeconds: 3600 });
  await shop.put("cart/2", "pears");
  await shop.put("dish/1", "apples");
  await shop.transaction((txn) => txn.put("bill/1", "12"));
  await shop.close();
  assert.equal(await api("keyspaces"), { names: ["DEFAULT", "shop"] });
  assert.equal(keysOf(await api("keys")), []);
  const carts = await api<KeysJson>(`keys?keyspace=shop&kind=raw&prefix=${hex("cart/")}`);
  assert.equal([keysOf(carts), carts.hasKeyspaces], [["cart/1", "cart/2"], true]);
  const [first = 0, second] = carts.pairs.map(({ ttlSeconds }) => ttlSeconds);
  assert.ok(first > 3000 && first <= 3600 && second === 0);
  assert.equal(keysOf(await api(`keys?keyspace=shop&kind=raw&contains=${hex("pple")}`)), ["cart/1", "dish/1"]);
  const later = `keys?keyspace=shop&kind=raw&prefix=${hex("cart/")}&start=${hex("cart/2")}`;
  assert.equal(keysOf(await api(later)), ["cart/2"]);
  assert.equal(keysOf(await api(`keys?keyspace=shop&kind=raw&prefix=61&start=62`)), []);
  assert.equal(keysOf(await api("keys?keyspace=shop")), ["bill/1"]);
  const bill = await api<ValueJson>(`value?keyspace=shop&kind=txn&key=${hex("bill/1")}`);
  assert.is(bill.versions[0]?.value, hex("12"));
});

test("neither the dashboard's own reads nor deletions of ranges make a key hot", async () => {
  assert.ok((await fetch(`http://${pd}/pd/api/v2/keyspaces`, { method: "POST", body: '{"name":"still"}' })).ok);
  await using db = await connect(pd, { keyspace: "still", ...PATIENT });
  await db.put("idle", "value");
  await db.queue("idle").add("job");
  for (let round = 0; round < 8; round++) {
    const views = ["keys?kind=raw", `value?kind=raw&key=${hex("idle")}`, "queues?"];
    await Promise.all(views.map((view) => api(`${view}&keyspace=still`)));
    await Promise.all([db.deleteRange({ prefix: "idle/" }), db.put("busy", "value"), db.get("busy")]);
  }
  for (const kind of ["readKeys", "writtenKeys"]) {
    const names = `${(await api<HeatJson>(`heat?of=${kind}`)).hottest?.map(({ name }) => name)}`;
    assert.match(names, "busy");
    assert.not.match(names, "idle");
  }
});

inBrowser("a keyspace is chosen in Keys, and Usage leads to its keys", "keys", async (page) => {
  await shows(page, "The default keyspace has no keys yet");
  await page.getByLabel("Keyspace").selectOption("shop");
  await shows(page, "bill/1");
  await follow(page, "Raw");
  await search(page, "Key begins with", " cart");
  await eventually("the carts", async () => `${await cellsOf(page, "Key")}` === "cart/1,cart/2");
  await follow(page, "Usage");
  for (const link of ["shop", "bill/ …", "bill/1"]) await follow(page, link);
  await page.locator(".panel .value", { hasText: "12" }).waitFor();
  assert.is(await page.getByLabel("Keyspace").inputValue(), "shop");
});

test("data that is in no table file yet counts, and the heat map shows where it went", async () => {
  const client = await connect(pd, PATIENT);
  const value = new Uint8Array(20_000);
  await Promise.all(Array.from({ length: 100 }, (_, at) => client.put(`photo/${at}`, value)));
  await client.close();
  assert.match(await hottest("writtenBytes"), `72000000${hex("photo/")}`);
  await eventually("every store reports the data", async () =>
    (await api<OverviewJson>("overview")).stores.every(({ used }) => used > MIB),
  );
});

test("the heat map shows where transactions read", async () => {
  const client = await connect(pd, PATIENT);
  await client.transaction((txn) => txn.put("hot", "v"));
  const snapshot = await client.snapshot();
  await Promise.all(Array.from({ length: 40 }, () => snapshot.get("hot")));
  await client.close();
  assert.is(await hottest("readKeys"), `78000000${hex("hot")}`);
});

inBrowser("the hottest key is named with its keyspace", "heat?of=readKeys", async (page) => {
  await shows(page, "The hottest keys");
  assert.is((await cellsOf(page, "Key"))[0], "txn/0 hot");
});

inBrowser("one dead store has one notice too", "overview", async (page) => {
  const { id, name, pid } = info.stores[2] as UpInfo["stores"][number];
  process.kill(pid, "SIGKILL");
  await eventually("the loss", async () => {
    const { regions, stores } = await api<OverviewJson>("overview");
    return stores.some(({ isLost }) => isLost) && regions.unavailable === undefined;
  });
  await page.reload();
  await page.locator("#tolerance", { hasText: `${name} (id ${id}) does not answer` }).waitFor();
  const notices = await page.locator(".notice").allInnerTexts();
  assert.is(notices.length, 1, notices.join("\n"));
  assert.match(`${notices}`, /does not answer\. To start it, stop .* up and run it again with the same --data-dir\.$/);
});

test("without a majority, the page and ctl say which keys cannot be read", async () => {
  const victims = info.stores.slice(1);
  // With a browser, the case above has killed the last one.
  for (const { pid } of tab ? victims.slice(0, 1) : victims) process.kill(pid, "SIGKILL");
  const ids = victims.map(({ id }) => id);
  const { count, leaderless, unavailable } = await eventually("the outage", async () => {
    const { regions } = await api<OverviewJson>("overview");
    return `${regions.unavailable?.stores}` === `${ids}` ? regions : undefined;
  });
  assert.equal([leaderless, unavailable?.ranges], [count, [{ start: "", end: "" }]]);
  const { regions } = await api<RegionsJson>("regions?problem=no-majority");
  assert.is(regions.length, count);
  assert.not.ok(regions.some(({ peers }) => peers.some(({ isLeader }) => isLeader)));
  const { stderr, stdout } = await runRutile(["ctl", "--pd", pd, "--timeout", "60", "--json", "regions"]);
  assert.match(stderr, "keys cannot be read or written from the first key to the last key");
  assert.not.match(stdout, /"leader_store": ?\d/);
});

inBrowser("one notice names the dead stores, and says how to start them", "overview", async (page) => {
  await page.locator("#state", { hasText: "Not safe against the loss of a host" }).waitFor();
  const names = info.stores.slice(1).map(({ id, name }) => `${name} (id ${id})`);
  const advice = "To start them, stop npm run rutile -- up and run it again with the same --data-dir.";
  const [notice = "", ...others] = await page.locator(".notice").allInnerTexts();
  assert.equal(others, []);
  assert.ok(notice.endsWith(`without ${names.join(", ")}. ${advice}`), notice);
  assert.not.match(await page.locator("body").innerText(), /store \d|led \d/i);
  await page.clock.resume();
  await follow(page, "Slow commands");
  await shows(page, "slow-log-threshold");
  assert.is(await page.locator(".notice").count(), 1);
});

inBrowser("when the cluster stops, the figures stand still and are marked as old", "overview", async (page) => {
  await page.locator(".badge.good", { hasText: "Up" }).waitFor();
  await up.stop();
  await page.locator("#silence", { hasText: "Start the server" }).waitFor();
  assert.match(await page.locator("#old").innerText(), /is old: it has not been updated since \d{4}-/);
  assert.is(await page.locator("#state").innerText(), "PD does not answer");
  assert.is(await page.evaluate("getComputedStyle(document.querySelector('.old:has(.tiles)')).filter"), "grayscale(1)");
  const ages = async () => [await page.locator(".tile").last().innerText(), await cellsOf(page, "State")];
  const before = await ages();
  await Promise.all([page.waitForEvent("requestfailed"), page.clock.fastForward(30_000)]);
  assert.equal(await ages(), before);
});

test("up with too few of the directory's stores does not call itself ready", async () => {
  await up.stop();
  up = new Rutile([...UP, "--stores", "1"]);
  assert.match(((await up.ready()) as unknown as UpInfo).not_ready ?? "", "no majority");
  await eventually("the block", () => up.stdout.includes("try it"));
  assert.match(up.stdout, /^Rutile \S+ runs, but its cluster is incomplete: keys cannot be read/);
});

test.run();
