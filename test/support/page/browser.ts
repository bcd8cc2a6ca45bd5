/** Chromium, for the tests of the page. */
import { execFileSync } from "node:child_process";
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from "playwright-core";
import { eventually } from "../eventually.js";
import { hasProgram, requires } from "../requires.js";

export const PHONE = { width: 390, height: 844 };
export const DESKTOP = { width: 1200, height: 800 };
/** Without the last three, Chromium looks for its maker's servers. */
const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

const PROGRAMS = ["chromium", "chromium-browser", "google-chrome"];
const program = PROGRAMS.find(hasProgram);

export function browserPresent(): boolean {
  return requires("Chromium", () => program !== undefined);
}

export function launchBrowser(): Promise<Browser> {
  const executablePath = execFileSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" });
  return chromium.launch({ executablePath: executablePath.trim(), args: FLAGS });
}

/** `problems` gets what goes wrong in the page, and whom else it asks. */
export async function newPage(browser: Browser, problems: string[], device: BrowserContextOptions = {}): Promise<Page> {
  const page = await browser.newPage({ viewport: PHONE, ...device });
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (line) => problems.push(line.text()));
  page.on("dialog", (dialog) => {
    problems.push("a dialog");
    void dialog.dismiss();
  });
  page.on("request", (request) => {
    if (!request.url().startsWith("http://127.0.0.1:")) problems.push(`asks ${request.url()}`);
  });
  return page;
}

/**
 * Stops the time of a page. It then asks only when it gets a new address, or when the test lets time pass: a slow
 * machine is not slowed further by its polls.
 */
export async function stopClock(page: Page): Promise<void> {
  const nowMs = Date.now();
  // The clock runs between these calls, and cannot be set back.
  await page.clock.install({ time: nowMs - 3_600_000 });
  await page.clock.pauseAt(nowMs);
}

/** Waits until the page shows a text. */
export async function shows(page: Page, text: string): Promise<void> {
  await page.locator("main", { hasText: text }).waitFor();
}

/** Clicks the first link with this text. */
export async function follow(page: Page, name: string): Promise<void> {
  await page.getByRole("link", { name, exact: true }).first().click();
}

/** Types into a field, and submits its form. */
export async function search(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label).fill(text);
  await page.keyboard.press("Enter");
}

/** Returns the texts of a column, as they are now. */
export function cellsOf(page: Page, title: string): Promise<string[]> {
  return page.locator(`td[data-label="${title}"] > div`).allInnerTexts();
}

/** Waits until a table begins with a key. */
export async function listsFirst(page: Page, key: string): Promise<void> {
  await page.locator('tr:first-child > td[data-label="Key"]').getByText(key, { exact: true }).waitFor();
}

/** Waits until all of an element is on the screen. It does not scroll. */
export async function assertInSight(element: Locator): Promise<void> {
  const { height, width } = element.page().viewportSize() ?? PHONE;
  await eventually(`${element} is in sight`, async () => {
    const box = await element.boundingBox();
    return box !== null && box.x >= 0 && box.y >= 0 && box.x + box.width <= width && box.y + box.height <= height + 1;
  });
}
