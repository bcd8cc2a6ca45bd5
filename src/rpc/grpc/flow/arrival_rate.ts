/** Estimates how many bytes a link carries in a second, from those that arrive. Pure. */

const PERIOD_MS = 500;

/**
 * The estimate rises as soon as the bytes of a period prove it too low, so a sender that it limits
 * can triple its rate with each round trip. It falls when a period ends. After a pause it starts
 * anew, as TCP's own window does.
 */
export class ArrivalRate {
  private startMs = Number.NEGATIVE_INFINITY;
  private bytes = 0;
  /** Bytes per second from the start of the last period to the start of this one. */
  private lastRate = 0;

  /** Counts bytes that have arrived, and returns the bytes per second. */
  add(bytes: number, nowMs: number): number {
    const passedMs = nowMs - this.startMs;
    if (passedMs >= PERIOD_MS) {
      this.lastRate = (1000 * this.bytes) / passedMs;
      this.startMs = nowMs;
      this.bytes = 0;
    }
    this.bytes += bytes;
    return Math.floor(Math.max(this.lastRate, (1000 * this.bytes) / PERIOD_MS));
  }
}
