/** A scheduler for parts that are tested without their store. */
import { type Clock, NULL_LOGGER, NULL_METRICS, type Timers } from "../../../src/base/index.js";
import { realTimers } from "../../../src/base/timers/index.js";
import { JobScheduler } from "../../../src/store/jobs/index.js";
import { FakeClock } from "./fake_clock.js";

/** Its turns are those of `timers`; without them, those of the event loop. */
export function testScheduler(timers?: Timers, clock: Clock = new FakeClock(), itemsMax?: number): JobScheduler {
  const turns = timers === undefined ? { timers: realTimers, nextTurn: setImmediate } : { timers };
  return new JobScheduler({ clock, logger: NULL_LOGGER, metrics: NULL_METRICS, ...turns }, itemsMax);
}
