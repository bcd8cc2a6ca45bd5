/**
 * The dashboard in a browser over clusters of other shapes: with many Regions and stores that die, with a full disk
 * and no browser of keys, and on three hosts with a secret.
 * @full
 * @cluster
 * @timeout 600
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser, Page } from "playwright-core";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../../src/base/index.js";
import { encodeArrayKey, keyFromRaw } from "../../../../src/format/codec/index.js";
import type { OverviewJson } from "../../../../src/pd/dashboard/web/types.js";
import type { Cluster } from "../../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { etcdPresent, Machines, sameLine } from "../../../support/hosts/machines.js";
import {
  assertInSight,
  browserPresent,
  cellsOf,
  DESKTOP,
  follow,
  launchBrowser,
  listsFirst,
  newPage,
  shows,
  stopClock,
} from "../../../support/page/browser.js";
import { setUp } from "../../../support/set_up.js";
import { startTxnCluster } from "../../../support/txn/cluster.js";
import { upTo } from "../../queue/support.js";

const inBrowser = suite("clusters");
const test = browserPresent() ? inBrowser : inBrowser.skip;
const DATA_VIEWS = ["Keys", "Queues", "Locks", "Usage"];

let browser: Browser;

async function overviewIs(cluster: Cluster, what: string, fits: (overview: OverviewJson) => boolean): Promise<void> {
  const url = `http://${cluster.pdEndpoints[0]}/dashboard/api/overview`;
  await eventually(what, async () => fits((await (await fetch(url)).json()) as OverviewJson) || sleep(200, false));
}

/** The clocks of its pages stand still. */
async function withCluster(
  options: Parameters<typeof startTxnCluster>[0],
  work: (cluster: Cluster, open: (view: string) => Promise<Page>, problems: string[]) => Promise<void>,
): Promise<void> {
  const { cluster, stop } = await startTxnCluster(options);
  const [pages, problems]: [Page[], string[]] = [[], []];
  try {
    const open = async (view: string): Promise<Page> => {
      const page = await newPage(browser, problems, { viewport: DESKTOP });
      pages.push(page);
      await stopClock(page);
      await page.goto(`http://${cluster.pdEndpoints[0]}/dashboard/#/${view}`);
      return page;
    };
    await work(cluster, open, problems);
  } finally {
    await Promise.all(pages.map((page) => page.close()));
    await stop();
  }
}

test("with many Regions, the hot key is named, and Regions and keys are paged", () =>
  withCluster({}, async (cluster, open, problems) => {
    const db = await cluster.client(PATIENT);
    await db.json.batchPut(upTo(120).map((id) => ({ key: ["user", id], value: id })));
    const [region] = await cluster.regions();
    const keys = upTo(55).map((id) => toHex(keyFromRaw(encodeArrayKey(["user", 2 * id]))));
    const body = JSON.stringify({ name: "split-region", region_id: region?.id, policy: "usekey", keys });
    assert.ok((await fetch(`http://${cluster.pdEndpoints[0]}/pd/api/v1/operators`, { method: "POST", body })).ok);
    await overviewIs(cluster, "all Regions", ({ regions }) => regions.count === 56 && regions.leaderless === 0);
    // The key at which scans begin is not hot.
    for (const _ of upTo(10)) await db.count({ start: ["user", 10], end: ["user", 12] });
    await Promise.all(upTo(100).map(() => db.get(["user", 77])));
    // A key that is missing does not take the place of the one after it.
    const [missing, found] = [
      ["user", 78, "missing"],
      ["user", 79],
    ];
    for (const _ of upTo(15)) await db.batchGet([missing, found]);
    const page = await open("heat?of=readKeys");
    await shows(page, "rows is a Region");
    assert.equal((await cellsOf(page, "Key")).sort(), ['["user",77]', '["user",78,"missing"]', '["user",79]']);
    await follow(page, "Regions");
    await page.locator("tbody tr:nth-child(48) a").click();
    await assertInSight(page.locator(".panel", { hasText: "Epoch" }));
    await page.getByRole("link", { name: "Next" }).press("Enter");
    await shows(page, "56 Regions, 51 to 56 shown");
    await page.locator("a:focus", { hasText: "Previous" }).waitFor();
    await follow(page, "Keys");
    for (const [link, first] of [
      ["Next", 50],
      ["Next", 100],
      ["Previous", 50],
    ] as const) {
      await follow(page, link);
      await listsFirst(page, `["user",${first}]`);
    }
    assert.equal(problems, []);
  }));

test("Usage counts the keys that are in no file yet, beside some that are", () =>
  withCluster({ memory: false }, async (cluster, open) => {
    const db = await cluster.client(PATIENT);
    const write = (from: number, count: number) =>
      db.batchPut(upTo(count).map((at) => ({ key: ["event", from + at], value: randomBytes(100) })));
    const ctl = (...args: string[]) => runCtl("--pd", cluster.pdEndpoints.join(), "--timeout", "60", ...args);
    await write(0, 2000);
    assert.is((await ctl("compact")).code, 0);
    await write(2000, 2000);
    assert.match((await ctl("usage", "--txn")).out, / 4000 +\["event"\]/);
    const page = await open("usage");
    await shows(page, '["event"]');
    assert.equal(await cellsOf(page, "Keys"), ["4,000"]);
  }));

test("without a majority, the views of data say one sentence, and come back with the stores", () =>
  withCluster({ stores: 3, memory: false, shortTicks: true }, async (cluster, open) => {
    const db = await cluster.client({ ...PATIENT, ...NO_DEADLINES });
    await db.put("kept", "value");
    for (const store of [1, 2]) await cluster.kill(store);
    await overviewIs(cluster, "the outage", ({ regions }) => regions.unavailable?.stores.length === 2);
    const pages = await Promise.all(DATA_VIEWS.map((view) => open(view.toLowerCase())));
    const problemOf = (page: Page) => page.locator("p[role=alert]");
    for (const page of pages) {
      assert.is(
        await problemOf(page).innerText(),
        "The keys cannot be read at the moment; the dashboard keeps trying.",
      );
      await shows(page, "To start them, use npm run rutile -- start or npm run rutile -- store on each host as before");
      assert.not.ok(await page.locator("#old").isVisible(), "nothing is shown that could be old");
    }
    await cluster.restart(1);
    await eventually("a majority", () => db.get("kept").catch(() => undefined));
    for (const [at, page] of pages.entries()) {
      // Without a failure, Usage asks once a minute.
      const again = page.waitForRequest(new RegExp(`api/${DATA_VIEWS[at]}\\?`, "i"));
      await Promise.all([again, page.clock.fastForward(2000)]);
      await page.clock.resume();
      await problemOf(page).waitFor({ state: "detached" });
      if (at === pages.length - 1) await shows(page, "kept");
      await page.close();
    }
  }));

test("a full disk is named above every view, and without the browser of keys no view asks for keys", () => {
  const config = { "storage.reserve-space": "1000000GiB", "dashboard.enable-key-browser": false };
  return withCluster({ memory: false, config }, async (cluster, open, problems) => {
    await overviewIs(cluster, "the full disk", ({ stores }) => stores[0]?.disk === "full");
    const page = await open("usage");
    await page.locator("#state", { hasText: "A disk is full" }).waitFor();
    for (const view of DATA_VIEWS.toReversed()) {
      await follow(page, view);
      await shows(page, `${view === "Usage" ? "Prefixes" : view} are not shown: dashboard.enable-key-browser`);
      await shows(page, "is full. Free space on it");
    }
    await follow(page, "Heat map");
    await shows(page, "rows is a Region");
    assert.not.match(await page.locator("main").innerText(), "hottest");
    await follow(page, "Overview");
    await page.locator("td .badge.bad", { hasText: "Disk full" }).waitFor();
    assert.is(await page.locator("#welcome, [role=alert]").count(), 0);
    assert.equal(problems, []);
  });
});

(etcdPresent() ? test : inBrowser.skip)("three hosts with a secret, of which one and then all are lost", () =>
  Machines.during(async (machines) => {
    await machines.shareSecret(1, 2, 3);
    for (const number of [1, 2, 3]) machines.at(number).launch(`${sameLine(number)} --secret-file secret`);
    await Promise.all([1, 2, 3].map((number) => machines.at(number).process.ready()));
    const served = machines.launch(
      "rutile ctl --pd 10.0.0.1,10.0.0.2,10.0.0.3 --timeout 60 --secret-file secret dashboard",
    );
    const page = await newPage(browser, [], { viewport: DESKTOP });
    try {
      const [url] = await eventually("the address", () => /^http:\S+(?=\n)/.exec(served.stdout));
      await page.goto(url);
      await page.locator("#state", { hasText: "All 3 stores answerAny one host may fail" }).waitFor();
      const command = await page.locator("#welcome pre").first().innerText();
      const words = command.replace("FILE", join(machines.dir, "secret")).split(" ");
      assert.is((await runCtl("--timeout", "60", ...words.slice(words.indexOf("ctl") + 1))).code, 0, command);
      await follow(page, "Keys");
      await shows(page, "world");
      await machines.at(3).kill();
      await shows(page, `Host ${machines.at(3).address} does not answer`);
      await page.locator("main > div:not(.old)", { hasText: "world" }).waitFor();
      await machines.close();
      await page.locator("#silence", { hasText: "Start the server" }).waitFor();
      await page.locator(".old", { hasText: "world" }).waitFor();
    } finally {
      await Promise.all([page.close(), served.kill()]);
    }
  }),
);

if (browserPresent())
  setUp(inBrowser, async () => {
    browser = await launchBrowser();
  });
inBrowser.after(() => browser?.close());

inBrowser.run();
