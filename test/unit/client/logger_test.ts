/** `console`, pino and an application's own object log for the client as they are. */
import { pino } from "pino";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Logger } from "../../../src/base/index.js";
import { loggerOver } from "../../../src/client/logger.js";

test("an object without child gets message, fields and error", () => {
  const lines: unknown[][] = [];
  const take = (...line: unknown[]): void => void lines.push(line);
  const log = loggerOver({ debug: take, info: take, warn: take, error: take });
  const error = new Error("x");
  log.info("plain");
  log.child({ component: "c" }).child({ id: 7 }).warn("more", { n: 1 }, error);
  assert.equal(lines, [["plain"], ["more", { component: "c", id: 7, n: 1 }, error]]);
});

test("console fits", () => {
  const { info } = console;
  const lines: unknown[][] = [];
  const log = loggerOver(console);
  console.info = (...line: unknown[]) => void lines.push(line);
  try {
    log.info("PD leader", { address: "h:1" });
  } finally {
    console.info = info;
  }
  assert.equal(lines, [["PD leader", { address: "h:1" }]]);
});

test("pino gets the fields first, and may change its level later", () => {
  const lines: string[] = [];
  const given = pino(
    { level: "error", base: null, timestamp: false },
    {
      write: (line: string) => void lines.push(line),
    },
  );
  const log = loggerOver(given);
  log.info("silent");
  given.level = "info";
  log.child({ component: "c" }).info("PD leader", { address: "h:1" });
  log.error("bad", {}, new TypeError("x"));
  const [first, second] = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
  assert.equal(first, { level: 30, component: "c", address: "h:1", msg: "PD leader" });
  assert.is(second?.msg, "bad");
  assert.is((second!.err as { type: string }).type, "TypeError");
});

test("a complete logger is used as it is", () => {
  const ignore = (): void => {};
  const own: Logger = {
    debug: ignore,
    info: ignore,
    warn: ignore,
    error: ignore,
    child: () => own,
  };
  assert.is(loggerOver(own), own);
});

test.run();
