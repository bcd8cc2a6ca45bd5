/** Chromium, for the tests of the page. */
import { execFileSync } from "node:child_process";
import { type Browser, chromium, type Page } from "playwright-core";
import { hasProgram, requires } from "../requires.js";

export const PHONE = { width: 390, height: 844 };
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
export async function newPage(browser: Browser, problems: string[]): Promise<Page> {
  const page = await browser.newPage({ viewport: PHONE });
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

/** Waits until the page shows a text. */
export async function shows(page: Page, text: string): Promise<void> {
  await page.locator("main", { hasText: text }).waitFor();
}
