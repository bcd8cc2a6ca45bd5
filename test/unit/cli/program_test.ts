/** What the command line loads before a command runs, and how it reports a failure. */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { AssertionError } from "../../../src/base/index.js";
import { exitFailed } from "../../../src/cli/exit.js";

const SRC = new URL("../../../src/", import.meta.url);

/** Returns the packages and the files below src that load with a compiled module. */
function loadedWith(entry: string): string[] {
  const found = new Set([new URL(entry, SRC).href]);
  for (const url of found) {
    if (!url.startsWith("file:")) continue;
    const text = readFileSync(new URL(url), "utf8");
    for (const [, name = ""] of text.matchAll(/^(?:import|export) (?:[^";]* from )?"([^"]+)";/gm))
      found.add(name.startsWith(".") ? new URL(name, url).href : name);
  }
  return [...found].map((url) => url.replace(SRC.href, ""));
}

test("help, version and configuration checks load no server and no client", () => {
  const loaded = loadedWith("cli/program.js");
  assert.ok(loaded.includes("base/config/validate.js"), "imports are followed");
  const heavy = /^(node|store|client|pd|pd_client|engine(?!\/external)|format\/pb|cli\/ctl|cli\/data|@grpc)\//;
  assert.equal(
    loaded.filter((name) => heavy.test(name)),
    [],
  );
});

test("a store loads PD's client and nothing of PD: also in one process it has only gRPC", () => {
  const loaded = loadedWith("node/tikv_node.js");
  assert.ok(loaded.includes("pd_client/client.js"));
  assert.equal(
    loaded.filter((name) => name.startsWith("pd/")),
    [],
  );
});

/** Returns the lines that a failure prints, then its exit code. */
function reportOf(error: Error): unknown[] {
  const report: unknown[] = [];
  const saved = { error: console.error, exit: process.exit };
  console.error = (text: string) => report.push(...text.split("\n"));
  process.exit = ((code: number) => report.push(code)) as never;
  try {
    (exitFailed as (error: unknown) => void)(error);
  } finally {
    console.error = saved.error;
    process.exit = saved.exit;
  }
  return report;
}

test("a failure is one line; a stack follows only for a bug", () => {
  assert.equal(reportOf(new Error("no room\nmore")), ["rutile: no room", 1]);
  for (const bug of [new AssertionError("broken"), new TypeError("broken")]) {
    const report = reportOf(bug);
    assert.equal([report[0], report.at(-1)], ["rutile: broken", 1]);
    assert.ok(report.some((line) => /^\s+at /.test(String(line))));
  }
});

test.run();
