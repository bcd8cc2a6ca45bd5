/** Zones against Node's own conversion, at the seconds around their changes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fieldsOfSeconds } from "../../../../src/store/copr/datum/time.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";

/** A zone, and a moment at which it changed its offset. */
const CHANGES = [
  ["America/St_Johns", "2010-03-14T03:31:00Z"],
  ["America/St_Johns", "1995-10-29T02:31:00Z"],
  ["Africa/Monrovia", "1972-01-07T00:44:30Z"],
  ["Pacific/Apia", "2011-12-30T10:00:00Z"],
  ["Australia/Lord_Howe", "2030-10-05T15:30:00Z"],
  ["Europe/Berlin", "1893-03-31T23:06:32Z"],
  ["Atlantic/Azores", "2020-03-29T01:00:00Z"],
] as const;

function offsetOf(timeZone: string, seconds: number): number {
  const shown = new Date(seconds * 1000).toLocaleString("sv", { timeZone });
  return Date.parse(`${shown.replace(" ", "T")}Z`) / 1000 - seconds;
}

test("the offset changes at the very second, and local times lead back", () => {
  for (const [name, moment] of CHANGES) {
    const [zone, change] = [TimeZone.named(name), Date.parse(moment) / 1000];
    assert.is.not(offsetOf(name, change - 1), offsetOf(name, change), moment);
    for (const distance of [86_400, 0, -1, 1, -840, 840, -86_400]) {
      const at = change + distance;
      assert.is(zone.offsetAt(at), offsetOf(name, at), `${name} at ${at}`);
      const wall = at + zone.offsetAt(at);
      const first = zone.secondsOf(fieldsOfSeconds(wall, 0)) ?? Number.NaN;
      assert.ok(first <= at && first + offsetOf(name, first) === wall, `${name} at ${at}`);
    }
  }
});

test("a name may begin with a folder of the database", () => {
  for (const name of ["posix/Asia/Tokyo", "right/Asia/Tokyo"]) {
    assert.is(TimeZone.named(name).offsetAt(0), 9 * 3600);
  }
  assert.is(TimeZone.named("posix/UTC"), TimeZone.utc);
  assert.throws(() => TimeZone.named("posix/Nowhere"), /incorrect time zone: posix\/Nowhere/);
});

test.run();
