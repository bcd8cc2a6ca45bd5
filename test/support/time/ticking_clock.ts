/** A clock by which all work takes some time, whatever the machine does. */
import { FakeClock } from "./fake_clock.js";

export const TICK_MS = 2 ** -10;

/** Its monotonic time advances by TICK_MS each time that it is read. */
export class TickingClock extends FakeClock {
  private ticksMs = 0;

  override monotonicMs(): number {
    this.ticksMs += TICK_MS;
    return super.monotonicMs() + this.ticksMs;
  }
}
