/**
 * The page of a program's directory in a browser: its queues and locks, and what it does not say.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { PATIENT } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { SMALL } from "../../../support/open/owner.js";
import { browserPresent, DESKTOP, launchBrowser, newPage, shows } from "../../../support/page/browser.js";
import { Rutile } from "../../../support/process/rutile.js";
import { tmpDirInMemory } from "../../../support/tmp.js";
import { reaches, upTo } from "../../queue/support.js";

const HOSTILE = "<img src=x onerror=alert(1)>";

(browserPresent() ? test : test.skip)("jobs, errors and locks are shown as text, and no made-up address", async () => {
  const dir = tmpDirInMemory();
  await using db = await open(dir, { ...PATIENT, config: SMALL });
  const mails = db.values.queue([HOSTILE]);
  await mails.add({ to: `<b>ada</b>\u202e` }, { key: "<b>key</b>" });
  const worker = mails.work(() => Promise.reject(new TypeError("<b>no route</b>")), {
    attempts: 1,
  });
  await reaches(mails, { failed: 1 });
  await worker.close();
  await mails.schedule("<b>nightly</b>", { cron: "0 3 1 1 *" }, 1);
  for (const i of upTo(25)) await mails.add(`number ${i}.`);
  // The first step of the search passes over these, and the queue among them.
  await db.json.batchPut(upTo(1100).map((i) => ({ key: ["user", i], value: i })));
  await db.json.queue(["user", 2000]).add("hidden".repeat(2000));
  await db.lock(["<b>leader</b>"]);
  db.lock(["<b>leader</b>"]).catch(() => {});

  const served = new Rutile(["ctl", "--data-dir", dir, "--timeout", "60", "dashboard"], {
    isServer: false,
  });
  const browser = await launchBrowser();
  try {
    const problems: string[] = [];
    const page = await newPage(browser, problems);
    const [url] = await eventually("the address", () => /http:\S+/.exec(served.stdout));
    const sees = async (...texts: string[]): Promise<void> => {
      for (const text of texts) await shows(page, text);
      assert.is(await page.locator("main b, main img").count(), 0);
      assert.not.match(await page.locator("body").innerText(), /in-process|--join|loss of a host/);
      assert.ok(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), "it fits a phone");
    };
    const click = (name: string) => page.getByRole("link", { name }).first().click();
    await Promise.all([page.waitForResponse(/api\/tolerance/), page.goto(url)]);
    await sees("Store 1", "(no port)");
    await click("Settings");
    await sees("client-urls");
    await click("Locks");
    await sees('["<b>leader</b>"]', "holds", "waits", `${process.pid}@`);
    await click("Keys");
    await sees('"key":"<b>key</b>"', "<b>no route</b>");
    await click("Queues");
    await sees(HOSTILE, '["user",2000]');
    await click(HOSTILE);
    await sees("Waiting 25", "number 19.", "<b>nightly</b>", "0 3 1 1 * in UTC");
    await click("Next");
    await sees("number 20.", "number 24.");
    await click("Failed 1");
    await page.getByText("Stack").click();
    await sees("<b>ada</b>\\u{202e}", "key <b>key</b>", "TypeError: <b>no route</b>");
    await click("All queues");
    await page.getByLabel("Queue", { exact: true }).fill('["user",2000]');
    await page.keyboard.press("Enter");
    await sees("hidden");
    await page.setViewportSize(DESKTOP);
    for (const column of ["Job", "Due"]) {
      const box = await page.locator(`td[data-label=${column}] > div`).boundingBox();
      assert.ok(Number(box?.height) < 30, `beside a long value, ${column} has one line`);
    }
    assert.equal(problems, []);
  } finally {
    await Promise.all([browser.close(), served.kill()]);
  }
});

test.run();
