/** Lets a test compare the result of ttl() with a lower bound. */

/** Returns the seconds of a key that expires; 0 for any other, whose Infinity would pass every lower bound. */
export function finite(seconds: number | undefined): number {
  return seconds === undefined || seconds === Infinity ? 0 : seconds;
}
