/** The search of a log: both formats, rotated files, every filter, and lines that are no log lines. */
import { appendFileSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { diagnosticspb } from "../../../src/format/pb/index.js";
import { LINE_MAX_BYTES, searchLog } from "../../../src/node/diagnostics/search_log.js";
import { InvalidTask, type LogSearch } from "../../../src/node/diagnostics/tasks.js";
import { createLogger } from "../../../src/node/log/logger.js";
import { FakeClock } from "../../support/time/fake_clock.js";
import { tmpDir } from "../../support/tmp.js";

const START_MS = 1_700_000_000_000;
const { LogLevel } = diagnosticspb;

function fixture(format: "text" | "json", maxSizeBytes = 1 << 30) {
  const dir = tmpDir("search");
  const filename = join(dir, "rutile.log");
  const clock = new FakeClock(START_MS);
  const options = {
    level: "debug",
    format,
    timestamps: true,
    filename,
    maxSizeBytes,
    maxDays: 0,
    maxBackups: 0,
  } as const;
  const log = { filename, timestamps: true, part: "all" } as const;
  const all = {
    kind: "log",
    log,
    startMs: 0,
    endMs: Infinity,
    levels: [],
    patterns: [],
    onlySlow: false,
  } as const;
  const batches = (search: Partial<LogSearch> = {}) => searchLog({ ...all, ...search });
  const messages = (search: Partial<LogSearch> = {}) => [...batches(search)].flat().map(({ message }) => message);
  return { dir, log, clock, logger: createLogger(options, clock), batches, messages };
}

for (const format of ["text", "json"] as const) {
  test(`${format}: times, levels, patterns, roles and slow commands select lines`, () => {
    const { batches, clock, log, logger, messages } = fixture(format);
    const [pd, store] = [logger.child({ component: "pd" }), logger.child({ component: "tikv" })];
    for (const write of [
      () => pd.debug("one", { id: 7n }),
      () => store.info("zwei", { text: "größer\nals" }),
      () => store.warn("slow command", { total_ms: 5 }),
      () => pd.error("four", {}, new Error("slow command")),
    ]) {
      write();
      clock.advance(1);
    }
    const lines = [
      "[pd] [one] [id=7]",
      '[tikv] [zwei] [text="größer\\nals"]',
      '[tikv] ["slow command"] [total_ms=5]',
      '[pd] [four] [error="slow command"]',
    ];
    const levels = [LogLevel.Debug, LogLevel.Info, LogLevel.Warn, LogLevel.Error];
    assert.equal([...batches()], [lines.map((message, at) => ({ time: START_MS + at, level: levels[at], message }))]);
    const cases: [Partial<LogSearch>, number[]][] = [
      [{ startMs: START_MS + 1, endMs: START_MS + 2 }, [1, 2]],
      [{ levels: [LogLevel.Error, LogLevel.Debug] }, [0, 3]],
      [{ patterns: [".*slow.*", "^\\[pd"] }, [3]],
      [{ patterns: ["(?i)GRÖ"] }, [1]],
      [{ log: { ...log, part: "pd" } }, [0, 3]],
      [{ log: { ...log, part: "store" } }, [1, 2]],
      [{ onlySlow: true }, [2]],
    ];
    for (const [search, found] of cases)
      assert.equal(
        messages(search),
        found.map((at) => lines[at]),
        JSON.stringify(search),
      );
    assert.equal([...batches({ patterns: ["none"] })], [], "TiDB takes an empty batch for the end");
  });

  test(`${format}: each line comes once and in order from rotated files, also during a rotation`, () => {
    const { batches, clock, dir, log, logger } = fixture(format, 8192);
    const write = (n: number): void => {
      clock.advance(20);
      logger.info("line", { n });
    };
    for (let n = 0; n < 600; n++) write(n);
    assert.ok(readdirSync(dir).length > 3);
    writeFileSync(join(dir, "rutile.store-1.log"), "[2026/01/01 00:00:00.000 +00:00] [INFO] of another\n");
    const search = batches();
    const first = search.next().value;
    assert.is(first.length, 256);
    renameSync(log.filename, `${log.filename}.1`);
    logger.reopen();
    write(600);
    const numbers = (found: readonly { message: string }[]) =>
      found.map(({ message }) => Number(/n=(\d+)/.exec(message)?.[1]));
    assert.equal(numbers([first, ...search].flat()), [...Array(600).keys()]);
    assert.equal(numbers([...batches()].flat()), [...Array(601).keys()]);
  });
}

test("foreign, cut and endless lines get the time of the line before, and a bounded length", () => {
  const { batches, log, logger } = fixture("text");
  appendFileSync(log.filename, "before any time\n");
  logger.warn("first");
  appendFileSync(log.filename, Buffer.concat([Buffer.from("  at stack "), Buffer.of(0xff, 10, 10)]));
  appendFileSync(log.filename, `${"x".repeat(1 << 20)}\n`.repeat(10));
  appendFileSync(
    log.filename,
    '[2026/99/99 00:00:00.000 +00:00] [INFO] no date\n{"level":"INFO","time":"2024-01-01T00:00:00.000Z","mess',
  );
  const found = [...batches()];
  assert.is(found.length, 2, "a batch has a bounded size");
  const lines = found.flat();
  assert.equal(lines[1], { time: START_MS, level: LogLevel.Warn, message: "  at stack \ufffd" });
  assert.is(lines[2]?.message.length, LINE_MAX_BYTES);
  assert.equal(
    lines.slice(-2).map(({ time }) => time),
    [START_MS, Date.UTC(2024, 0)],
  );
});

test("wrong patterns and a log that is no file are refused; a nested pattern takes linear time", () => {
  const { dir, log, logger, messages } = fixture("text");
  logger.info("a".repeat(5000));
  assert.equal(messages({ patterns: ["(a+)+b"] }), []);
  mkdirSync(join(dir, "folder"));
  const searches = [
    ...[["("], ["(a)\\1"], ["a".repeat(5000)], Array(100).fill("a")].map((patterns) => ({
      patterns,
    })),
    { log: { ...log, filename: join(dir, "folder") } },
  ];
  for (const search of searches)
    assert.throws(
      () => messages(search),
      (error: unknown) => error instanceof InvalidTask,
    );
});

test("patterns that would fill the heap are refused, however they write their repeats", () => {
  const { logger, messages } = fixture("text");
  logger.info("id 2024-01 a{1000}");
  const long = "a".repeat(300);
  for (const patterns of [
    [`(${long}){1000}`],
    [`((?:${long}){0,30}){30,}`],
    [`(${long}[(][](][[:alpha:](]\\(\\Q(\\E)(?i)\\Q\\E{1000}`],
    Array(64).fill("(abcde){1000}"),
  ]) {
    assert.throws(() => messages({ patterns }), /repeats written out/, patterns[0]);
  }
  const fitting = [`${long}b{1000}|id`, "\\d{4}-\\d{2}", "a\\{1000}", `(${long})\\x{1000}|i`, "d 2+"];
  assert.is(messages({ patterns: fitting }).length, 1);
  assert.is(messages({ patterns: [...fitting, "d 3+"] }).length, 0);
});

test.run();
