/**
 * The page in a browser, over a live cluster: every view, the keyboard, both color schemes, a phone, text
 * that would like to be more than text, a store that dies, and 10,000 regions. @timeout 300
 * @full
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, toHex, utf8 } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import { encodeArrayKey, keyFromRaw } from "../../../../src/format/codec/index.js";
import type { PdView } from "../../../../src/pd/index.js";
import { hostFindings } from "../../../../src/pd/tolerance/findings.js";
import { eventually } from "../../../support/eventually.js";
import { browserPresent, DESKTOP, launchBrowser, newPage, PHONE, shows } from "../../../support/page/browser.js";
import { regionOf, regionsOf } from "../../../support/page/regions.js";
import { storeOf, viewOf, withPage } from "../../../support/page/served.js";
import { ANY_PORTS, Rutile } from "../../../support/process/rutile.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";

const VIEWS = [
  ["overview", "Stores"],
  ["heat", "Each of the 2 rows is a Region"],
  ["traffic", "Commands a second"],
  ["regions", "2 Regions"],
  ["operators", "In progress"],
  ["transactions", "Who waits for whom"],
  ["slow", "slow-log-threshold"],
  ["keys", "<img src=x onerror=alert(1)>"],
  ["queues", "No queue has jobs"],
  ["locks", "No program holds a lock"],
  ["usage", "marks an estimate"],
  ["settings", "tso-save-interval"],
] as const;

/** Keys that would do something if they were not text, and how they are shown. */
const HOSTILE = [
  ["<img src=x onerror=alert(1)>", "<img src=x onerror=alert(1)>"],
  ["<script>alert(1)</script>", "<script>alert(1)</script>"],
  ["a\u202egnp.exe", "a\\u{202e}gnp.exe"],
  ["b\u0000\u001b[31m", "b\\x00\\x1b[31m"],
] as const;

interface Context {
  readonly browser: Browser;
  readonly page: Page;
  readonly pd: Rutile;
  readonly store: Rutile;
  readonly address: string;
  /** What went wrong in the browser, and whom else it asked. */
  problems: string[];
}

const inBrowser = suite<Context>("page");
const test = browserPresent() ? inBrowser : inBrowser.skip;

async function start(context: Context): Promise<void> {
  const pd = new Rutile(["pd", "--memory", "--client-urls", "http://127.0.0.1:0"]);
  const launching = launchBrowser();
  const address = (await pd.ready()).pd as string;
  const ports = ["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0"];
  // PD says Up for 20 s after a heartbeat; the default interval would use up half of that.
  const config = join(tmpDir("page"), "store.toml");
  writeFileSync(config, 'raftstore.pd-store-heartbeat-tick-interval = "1s"\n');
  const store = new Rutile(["store", "--memory", "--config", config, "--pd-endpoints", address, ...ports]);
  Object.assign(context, { pd, store, address, problems: [] });
  const browser = await launching;
  Object.assign(context, { browser, page: await newPage(browser, context.problems) });
  await store.ready();
  const client = await connect({ pdEndpoints: [address] });
  for (const [key] of HOSTILE) await client.put(key, `<b>${key}</b>`);
  await client.close();
  const keys = [toHex(utf8(HOSTILE[0][0]))];
  const body = JSON.stringify({ name: "split-region", region_id: 2, policy: "usekey", keys });
  const ordered = await fetch(`http://${address}/pd/api/v1/operators`, { method: "POST", body });
  assert.is(ordered.status, 200, await ordered.text());
  await eventually("two regions", async () => {
    const answer = await fetch(`http://${address}/dashboard/api/regions`);
    return ((await answer.json()) as { total: number }).total === 2;
  });
}

/** Opens a view; `address` is that of the live cluster, or of another page. */
async function open({ page, ...context }: Context, view: string, address = context.address) {
  await page.goto(`http://${address}/dashboard/#/${view}`);
  return page;
}

test("every view shows its part of a live cluster, and fits a phone", async (context) => {
  const page = await open(context, "overview");
  for (const [view, text] of VIEWS) {
    await page.locator(`#views a[href="#/${view}"]`).click();
    await shows(page, text);
    const width = await page.evaluate("document.scrollingElement.scrollWidth");
    assert.ok((width as number) <= PHONE.width, `${view} is ${width} pixels wide`);
  }
  assert.equal(context.problems, []);
});

test("keys, values and boundaries stay text", async (context) => {
  const page = await open(context, "keys");
  await page.setViewportSize(DESKTOP);
  for (const [key, shown] of HOSTILE) {
    await page.locator("main a.key", { hasText: shown }).first().click();
    await page.locator(".panel", { hasText: `<b>${shown}</b>` }).waitFor();
    assert.match(page.url(), `key=${toHex(utf8(key))}`);
  }
  await open(context, "regions");
  await shows(page, HOSTILE[0][1]);
  assert.is(await page.locator("main img, main script, main b").count(), 0);
  assert.equal(context.problems, []);
});

test("a filter finds a value, and its JSON is indented and stays text", async (context) => {
  const client = await connect({ pdEndpoints: [context.address] });
  await client.put("json", '{"id":9007199254740993,"html":"<b>\u202e</b>"}');
  await client.close();
  const page = await open(context, "keys");
  await page.getByLabel("Key or value contains").fill("740993");
  await page.getByRole("button", { name: "Show" }).click();
  await shows(page, "5 keys searched");
  await page.locator("main td a").click();
  const shown = await page.locator(".panel .value").textContent();
  assert.is(shown, '{\n  "id": 9007199254740993,\n  "html": "<b>\\u{202e}</b>"\n}');
  assert.is(await page.locator("main b").count(), 0);
});

test("a value of the view values is decoded, and stays text", async (context) => {
  const client = await connect(context.address, { connectTimeoutMs: 60_000 });
  await client.values.put("cbor", new Set([10n, "<b>\u202e"])).finally(() => client.close());
  const page = await open(context, "keys?prefix=cbor");
  const text = "Set(2) { 10n, '<b>\\u{202e}' }";
  await shows(page, text);
  await page.locator("main td a", { hasText: "cbor" }).click();
  assert.is(await page.locator(".panel .value").textContent(), text);
  await page.getByRole("link", { name: "As stored" }).click();
  await page.locator(".panel .value", { hasNotText: "Set(2)" }).waitFor();
});

test("a key that is an array is shown as one, and found by its first parts", async (context) => {
  const client = await connect(context.address, { connectTimeoutMs: 60_000 });
  await client.put(["user", 10], "Ada").finally(() => client.close());
  const page = await open(context, "keys");
  await page.getByLabel("Key begins with").fill('["user"]');
  await page.getByRole("button", { name: "Show" }).click();
  await page.locator("main td a", { hasText: '["user",10]' }).click();
  await page.locator(".panel h2", { hasText: '["user",10]' }).waitFor();
});

test("the keyboard is enough", async (context) => {
  const page = await open(context, "overview");
  await page.reload();
  await shows(page, "Store 1");
  await page.keyboard.press("Tab");
  assert.is(await page.evaluate("document.activeElement.textContent"), "Skip to the content");
  for (let i = 0; i < 3; i++) await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await shows(page, "Point at the map");
  assert.is(await page.evaluate("document.activeElement.id"), "content", "the reader hears the view");
  await page.locator("#heat").focus();
  await page.keyboard.press("ArrowDown");
  await page.locator("#cell", { hasText: `from ${HOSTILE[0][1]} to the last key` }).waitFor();
  for (const landmark of ["banner", "navigation", "main"] as const)
    assert.ok((await page.getByRole(landmark).count()) > 0, landmark);
});

test("a list of transactional keys follows their changes, which stay text", async (context) => {
  // The boundaries of the other cluster are raw keys, so it has no transactions.
  const node = new Rutile(["start", ...ANY_PORTS, "--memory"]);
  const address = (await node.ready()).pd as string;
  const client = await connect(address, { connectTimeoutMs: 60_000 });
  const page = await newPage(context.browser, context.problems);
  let [waits, isTold] = [0, false];
  page.on("request", (request) => {
    if (request.url().includes("/api/changed?")) waits++;
  });
  page.on("response", async (answer) => {
    const text = answer.url().includes("/api/changed?") && (await answer.text().catch(() => ""));
    isTold ||= text === '{"hasChanged":true}';
  });
  try {
    await open({ ...context, page }, "keys?kind=txn&prefix=live", address);
    // A wait may end before the write that follows it, so each wait gets a write of its own.
    for (let written = 0; !isTold; written++) {
      await eventually("the page waits", () => isTold || waits > written);
      if (!isTold) await client.transaction((txn) => txn.put("live", "<b>new</b>"));
    }
    await shows(page, "<b>new</b>");
    assert.is(await page.locator("main b").count(), 0);
    assert.equal(context.problems, []);
  } finally {
    await page.close();
    await client.close();
    await node.kill();
  }
});

test("the heat map divides Regions by the keys that were read", async (context) => {
  const raw = await connect(context.address, { connectTimeoutMs: 60_000 });
  await Promise.all(Array.from({ length: 20 }, () => raw.get("hot/raw")));
  await raw.close();
  const page = await open(context, "heat?of=readKeys");
  for (const text of ["The rows divide the Regions", "hot/raw"]) await shows(page, text);
});

/** The contrast of text and page, as WCAG defines it. */
const CONTRAST = `(() => {
  const light = (color) => {
    const [r, g, b] = color.match(/[\\d.]+/g).map((part) => {
      const share = part / 255;
      return share <= 0.03928 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
    });
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  };
  const style = getComputedStyle(document.body);
  return light(style.color) / light(style.backgroundColor);
})()`;

test("it is dark where the reader's system is dark", async (context) => {
  const page = await open(context, "overview");
  await page.emulateMedia({ colorScheme: "dark" });
  assert.ok(((await page.evaluate(CONTRAST)) as number) > 7, "light on dark");
  await page.emulateMedia({ colorScheme: "light" });
  assert.ok(((await page.evaluate(CONTRAST)) as number) < 1 / 7, "dark on light");
});

test("the panel shows the longest key of a store, and says why it cannot show a far longer one", async (context) => {
  await using client = await connect({ pdEndpoints: [context.address] });
  const key = "z".repeat(8192);
  await client.put(key, "of the longest key");
  const hex = toHex(utf8(key));
  const page = await open(context, `keys?kind=raw&at=${hex}&key=${hex}`);
  await page.locator(".panel", { hasText: "of the longest key" }).waitFor();
  await open(context, `keys?kind=raw&key=${hex.repeat(8)}`);
  await page.locator("[role=alert]", { hasText: "too long for the dashboard, so use npm run rutile -- ctl" }).waitFor();
  await page.goto("about:blank");
  await client.delete(key);
  context.problems.length = 0;
});

test("a request that fails is reported, and tried again", async (context) => {
  const page = await open(context, "overview");
  await shows(page, "Store 1");
  await page.route("**/api/**", (route) => route.abort());
  await page.locator("[role=alert]", { hasText: "The dashboard keeps trying" }).waitFor();
  await shows(page, "Store 1");
  await page.unroute("**/api/**");
  await page.locator("[role=alert]").waitFor({ state: "detached" });
  const others = context.problems.filter((problem) => !problem.includes("net::ERR_FAILED"));
  assert.equal(others, []);
});

test("the head says whether a host may fail, and the reasons stay text", async (context) => {
  const page = await open(context, "overview");
  await page.locator("#state", { hasText: "One host" }).waitFor();
  await page.locator("#tolerance", { hasText: "Not safe against the loss of a host" }).waitFor();
  await page.locator("#tolerance.calm code", { hasText: "--join FIRST" }).waitFor();
  const findings = [{ kind: "down", text: "<b>h4</b> is down.", advice: "Run `<b>it</b>`." }];
  await page.route(/api\/tolerance/, (it) => it.fulfill({ json: { may_fail: true, findings, hosts: [] } }));
  await open(context, "settings");
  await page.locator("#state", { hasText: "Any one host may fail" }).waitFor();
  await shows(page, "<b>h4</b> is down. Run <b>it</b>.");
  assert.is(await page.locator("main b").count(), 0);
  await page.unrouteAll();
});

test("a store that dies is shown within 5 s, while PD still says Up", async (context) => {
  const page = await open(context, "overview");
  await page.locator("#state", { hasText: "The store answers" }).waitFor();
  await context.store.kill();
  const diedMs = performance.now();
  await page.locator("#state", { hasText: "Store 1 does not answer" }).waitFor();
  console.log(`shown after ${((performance.now() - diedMs) / 1000).toFixed(1)} s`);
  await shows(page, "Does not answer");
  assert.match((await page.locator("main").textContent()) ?? "", /^Keys cannot be read or written/);
  assert.match((await page.locator(".tiles").textContent()) ?? "", "2 without a majority");
  assert.match((await page.locator(".tiles").textContent()) ?? "", "Latency–keys cannot be read");
  const answer = await fetch(`http://${context.address}/pd/api/v1/stores`);
  assert.match(await answer.text(), '"state_name":"Up"');
});

test("pauses and temporary settings show with the commands that end them", async (context) => {
  const post = (path: string, body: object) =>
    fetch(`http://${context.address}/pd/api/v1/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
  await post("schedulers/balance-leader-scheduler", { delay: 300_000_000_000 });
  await post("config/schedule?ttlSecond=600", { "max-merge-region-size": 0 });
  const page = await open(context, "overview");
  await shows(page, "balance-leader-scheduler is paused for more than a year");
  await shows(page, "npm run rutile -- ctl scheduler resume balance-leader-scheduler");
  await shows(page, "schedule.max-merge-region-size = 0. To end that now: npm run rutile -- ctl config end-temporary");
});

/** Returns a view of five stores, of which the first three hold the replicas. */
function viewWithLost(lost: readonly number[], regions = regionsOf(2)): PdView {
  const stores = [1, 2, 3, 4, 5].map((id) => storeOf(id));
  const surveyed = stores.map((store) => {
    return { store, health: "unknown", isLost: lost.includes(store.id), leaderless: new Set<number>() } as const;
  });
  return { ...viewOf({ stores, regions }), survey: async () => surveyed };
}

test("during an outage, members that its notice does not name are still told", (context) => {
  const down = { h1: ["store 1"], h2: ["store 2", "PD two"], h4: ["store 4"], h6: ["etcd"] };
  const replicas = { lost: 2 } as Parameters<typeof hostFindings>[3];
  const findings = Object.entries(down).flatMap(([host, titles]) => {
    const roles = titles.map((title) => ({ title, host, isDown: true }));
    return hostFindings(host, roles, 0, replicas);
  });
  const verdict = async () => ({ may_fail: false, findings, hosts: [] });
  return withPage({ ...viewWithLost([1, 2, 4]), verdict }, async (address) => {
    const page = await open(context, "overview", address);
    await shows(page, "without Store 1, Store 2.");
    assert.equal((await page.locator("#tolerance").innerText()).match(/\bh\d/g), ["h2", "h4", "h6"]);
    await page.goto("about:blank");
  });
});

test("a lost store is named without PD's verdict, and hides only the problems of its own replicas", (context) => {
  const regions = regionsOf(3).map((region, at) => {
    const peers = region.meta.peers.slice(at, at + 1);
    return { ...region, pendingPeers: peers, downPeers: peers.map((peer) => ({ peer, seconds: 60n })) };
  });
  const view = {
    ...viewWithLost([1], regions),
    problemsOf: () => ["down-peer", "pending-peer"],
    verdict: () => Promise.reject(new Error("no verdict")),
  };
  return withPage(view, async (address) => {
    const page = await open(context, "overview", address);
    await page.locator("#loss", { hasText: "Store 1 does not answer. To start it" }).waitFor();
    await shows(page, "2 Regions with a replica that is down");
    await shows(page, "2 Regions with a replica that lags behind");
    await page.goto("about:blank");
    context.problems.length = 0;
  });
});

test("10,000 regions are pages of 50", (context) =>
  withPage(viewOf({ regions: regionsOf(10_000) }), async (address) => {
    const page = await open(context, "regions", address);
    await shows(page, "10,000 Regions, 1 to 50 shown");
    await page.getByRole("link", { name: "Next" }).click();
    await shows(page, "51 to 100 shown");
    await page.getByLabel("Id or key").fill("k009998");
    await page.getByRole("button", { name: "Find" }).click();
    await shows(page, "1 Region, 1 to 1 shown");
    await page.locator('#views a[href="#/heat"]').click();
    await shows(page, "Each of the 2");
    await page.close();
  }));

test("a boundary that is an array is shown and found as one", (context) => {
  const at = keyFromRaw(encodeArrayKey(["user", 10]));
  const regions = [regionOf(10, EMPTY_BYTES, at), regionOf(11, at, EMPTY_BYTES)];
  return withPage(viewOf({ regions }), async (address) => {
    const own = { ...context, page: await newPage(context.browser, []) };
    await own.page.setViewportSize(DESKTOP);
    await shows(await open(own, "heat", address), '["user",10]');
    const page = await open(own, "regions", address);
    await page.getByLabel("Id or key").fill('["user",9]');
    await page.getByRole("button", { name: "Find" }).click();
    await shows(page, "1 Region, 1 to 1 shown");
    await shows(page, "first key");
    await shows(page, '["user",10]');
    await page.close();
  });
});

if (browserPresent()) setUp(inBrowser, start);
inBrowser.after(async ({ browser, pd, store }) => {
  await browser?.close();
  await store?.kill();
  await pd?.kill();
});

inBrowser.run();
