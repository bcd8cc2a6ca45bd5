/**
 * The key browser shows the records of a collection with a column for each field.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { browserPresent, launchBrowser, newPage, shows } from "../../support/page/browser.js";
import { Rutile } from "../../support/process/rutile.js";
import { tmpDirInMemory } from "../../support/tmp.js";

(browserPresent() ? test : test.skip)("a definition leads to its records, whose fields are columns", async () => {
  const dir = tmpDirInMemory();
  await using db = await open(dir, { ...PATIENT, config: SMALL });
  const users = await db.values.collection("user", { key: "id", indexes: { name: { on: "name" } } });
  await users.batchPut([
    { id: 1, name: "<b>Ada</b>" },
    { id: 2, name: "Grace", joined: new Date(0) },
  ]);
  const served = new Rutile(["ctl", "--data-dir", dir, "--timeout", "60", "dashboard"], { isServer: false });
  const browser = await launchBrowser();
  try {
    const problems: string[] = [];
    const page = await newPage(browser, problems);
    const [url] = await eventually("the address", () => /http:\S+/.exec(served.stdout));
    await page.goto(url);
    await page.getByRole("link", { name: "Keys" }).first().click();
    const records = page.getByRole("link", { name: "Records of this collection" });
    await records.waitFor();
    assert.is(await page.locator("td[data-label=joined]:visible").count(), 1, "a phone shows no blank fields");
    await records.click();
    await eventually("only records", async () => (await page.locator("td[data-label=Value]").count()) === 0);
    await shows(page, "1970-01-01T00:00:00.000Z");
    assert.equal(await page.locator("td[data-label=name] code").allInnerTexts(), ["<b>Ada</b>", "Grace"]);
    assert.equal(problems, []);
  } finally {
    await Promise.all([browser.close(), served.kill()]);
  }
});

test.run();
