/** What the log says while a store refuses requests: each cause once, and when it is over. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RefusalLog } from "../../../../../src/store/storage/flow/refusal_log.js";
import { LogLines } from "../../../../support/log_lines.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";

function fixture(): { log: RefusalLog; timers: FakeTimers; logger: LogLines } {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const logger = new LogLines();
  return { log: new RefusalLog({ clock, timers, logger }), timers, logger };
}

test("a thousand refusals of one cause are two lines: the first, and the end", () => {
  const { log, timers, logger } = fixture();
  for (let i = 0; i < 1000; i++) {
    log.note("too many reads");
    timers.advance(20);
  }
  assert.equal(logger.lines, [{ level: "warn", message: "requests are refused", fields: { cause: "too many reads" } }]);
  timers.advance(30_000);
  assert.is(logger.lines.length, 2);
  const end = logger.lines[1];
  assert.is(end?.message, "requests are no longer refused");
  assert.equal(end?.fields, { cause: "too many reads", refused: 1000, lasted_ms: 19_980 });
  log.note("too many reads");
  assert.is(logger.lines.length, 3, "when it comes back it is told again");
});

test("each cause has its own lines; a closed log is silent", () => {
  const { log, timers, logger } = fixture();
  log.note("reads");
  timers.advance(8000);
  log.note("writes");
  timers.advance(8000);
  assert.equal(
    logger.lines.map(({ fields }) => fields["cause"]),
    ["reads", "writes", "reads"],
  );
  log.close();
  timers.advance(60_000);
  assert.is(logger.lines.length, 3);
});

test.run();
