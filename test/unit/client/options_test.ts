/** The manual's tables and the editor's hints have every client option, with its default. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { CLIENT_DEFAULTS, RAW_CLIENT_DEFAULTS, SCAN_PAGE_DEFAULT } from "../../../src/client/options/client.js";
import { CONNECT_TIMEOUT_MS } from "../../../src/client/options/connect.js";
import { RETRIES_DEFAULT, TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { sectionOf } from "../../support/docs/pages.js";
import { ROOT } from "../../tidy/sources.js";

/** Returns a default as the tables show it. */
function shown(name: string, value: unknown): string {
  if (name === "log" || name === "tls") return "none";
  if (value === "") return '""';
  if (typeof value !== "number") return String(value);
  if (!name.endsWith("BytesMax")) return value.toLocaleString("en-US");
  return value < 1024 * MIB ? `${value / MIB} MiB` : `${value / MIB / 1024} GiB`;
}

function assertRows(heading: string, options: object): void {
  const rows = sectionOf("docs/reference/client-options.md", heading).split("\n");
  for (const [name, value] of Object.entries(options)) {
    const start = `| \`${name}\` | ${shown(name, value)} | `;
    assert.ok(
      rows.some((row) => row.startsWith(start)),
      `${heading} lacks or has another: ${start}`,
    );
  }
}

/** Returns the options that only transactions have. */
function ownOf(defaults: object): object {
  const own = Object.entries(defaults).filter(([name]) => !(name in CLIENT_DEFAULTS));
  return Object.fromEntries(own);
}

test("raw clients", () => {
  const connectTimeoutMs = CONNECT_TIMEOUT_MS;
  assertRows("Connection options", {
    ...RAW_CLIENT_DEFAULTS,
    apiVersion: "auto",
    connectTimeoutMs,
  });
});

test("transactional clients", () => {
  assertRows("Transaction options", ownOf(TXN_CLIENT_DEFAULTS));
});

/** Returns what `@default` says of each option in a file: the text up to a semicolon. */
function hinted(file: string): Map<string, string> {
  const text = readFileSync(join(ROOT, "src/client", file), "utf8");
  const hints = text.matchAll(/@default ([^;\n]+)(?:(?!\*\/)[\s\S])*\*\/\n {2}readonly (\w+)/g);
  return new Map([...hints].map(([, value = "", name = ""]) => [name, value]));
}

/** Returns a default as hints write it. */
function inCode(name: string, value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  return typeof value === "number" && !name.endsWith("BytesMax")
    ? value.toLocaleString("en-US").replaceAll(",", "_")
    : shown(name, value);
}

for (const [file, defaults] of [
  ["options/client.ts", { ...RAW_CLIENT_DEFAULTS, apiVersion: "auto" }],
  ["options/txn.ts", { ...ownOf(TXN_CLIENT_DEFAULTS), retry: RETRIES_DEFAULT }],
  ["options/connect.ts", { connectTimeoutMs: CONNECT_TIMEOUT_MS }],
  ["types.ts", { pageSize: SCAN_PAGE_DEFAULT, keyOnly: false }],
] as const) {
  test(`the editor shows the defaults of ${file}`, () => {
    const hints = hinted(file);
    for (const [name, value] of Object.entries(defaults)) {
      assert.is(hints.get(name), shown(name, value) === "none" ? "none" : inCode(name, value), name);
    }
  });
}

test.run();
