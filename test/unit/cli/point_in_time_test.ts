/** What `--at` and `--since` take. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { parsePointInTime, timestampAt } from "../../../src/cli/ctl/arguments.js";
import { formatTime } from "../../../src/node/log/format.js";

const AT_MS = Date.UTC(2026, 2, 1, 14, 5);
const momentOf = (text: string): bigint => timestampAt(parsePointInTime(text), BigInt(Date.now()) << 18n);
const msOf = (text: string): number => Number(momentOf(text) >> 18n);

test("timestamps stay as they are", () => {
  for (const ts of [0n, 5n, 470638505651601409n, 2n ** 64n - 1n]) assert.is(momentOf(`${ts}`), ts);
});

test("Unix time, dates and ages name the same moment", () => {
  mock.method(Date, "now", () => AT_MS + 90_000);
  const dates = [
    "2026-03-01T14:05:00Z",
    "2026-03-01 16:05+02:00",
    " 2026-03-01t13:05:00.000-0100 ",
    "2026-03-01 14:05:00 UTC",
    "2026-03-01T14:05utc",
    "2026-03-01 14:05:00.000000+00",
    "2026-03-01 11:05:00-03",
    formatTime(AT_MS),
    `[${formatTime(AT_MS)}]`,
  ];
  try {
    for (const text of [`${AT_MS}`, `${AT_MS / 1000}`, ...dates, "90s", "1m30s"]) assert.is(msOf(text), AT_MS, text);
  } finally {
    mock.restoreAll();
  }
  assert.is(msOf("2026-03-01"), new Date(2026, 2, 1).getTime());
  assert.is(msOf("2026-03-01T14:05"), new Date(2026, 2, 1, 14, 5).getTime());
});

test("an age counts back from the present that is given, and other moments ignore it", () => {
  const nowTs = (BigInt(AT_MS) << 18n) + 7n;
  assert.is(timestampAt(parsePointInTime("0s"), nowTs), nowTs);
  assert.is(timestampAt(parsePointInTime("5m"), nowTs), nowTs - (300_000n << 18n));
  assert.is(timestampAt(parsePointInTime(`${AT_MS}`), 9n), nowTs - 7n);
});

test("what would silently be another moment is refused", () => {
  const dates = [
    "2026-02-30T00:00Z",
    "2026-03-01T25:00Z",
    "03/01/2026",
    "2026/03-01",
    "2026-03-01-14",
    "2026-03-01 14:05 CET",
    "1969-12-31T00:00Z",
    "9999-12-31T00:00Z",
  ];
  for (const text of ["", "now", "-5m", "99999d", `${AT_MS}000`, "1e12", ...dates])
    assert.throws(() => momentOf(text), /Expected a timestamp, a date/, text);
});

test("a local time that is skipped or repeated needs its offset", () => {
  const { TZ } = process.env;
  process.env.TZ = "Europe/Berlin";
  try {
    for (const text of ["2025-10-26 02:30", "2025-03-30 02:30:15"])
      assert.throws(() => parsePointInTime(text), /The clocks change .* \+0[12]:00 or \+0[12]:00/);
    assert.is(momentOf("2025-10-26 03:00"), momentOf("2025-10-26 02:00Z"));
    assert.is(momentOf("2025-10-26 02:30+01"), momentOf("2025-10-26 01:30Z"));
  } finally {
    if (TZ === undefined) delete process.env.TZ;
    else process.env.TZ = TZ;
  }
});

test.run();
