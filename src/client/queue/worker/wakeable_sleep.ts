/** An interruptible sleep for a loop. */
import { DUE_LOOK_MS, leaseTimeOf } from "../../lease_time.js";
import type { ClientTime } from "../../ports.js";

export class WakeableSleep {
  readonly #time: ClientTime;
  #resolve: (() => void) | undefined;

  constructor(time: ClientTime) {
    this.#time = time;
  }

  /** Has no effect while the loop is awake, so the loop must check its state just before it sleeps. */
  readonly wake = (): void => this.#resolve?.();

  /** The time for which the machine is suspended counts too. */
  async sleep(ms: number): Promise<void> {
    const time = this.#time;
    const endMs = leaseTimeOf(time) + ms;
    const wait = (leftMs: number): (() => void) => {
      if (leftMs <= DUE_LOOK_MS) return time.after(Math.max(0, leftMs), this.wake);
      return time.after(DUE_LOOK_MS, () => (cancel = wait(endMs - leaseTimeOf(time))));
    };
    let cancel = ms < Infinity ? wait(ms) : undefined;
    await new Promise<void>((resolve) => (this.#resolve = resolve));
    this.#resolve = undefined;
    cancel?.();
  }
}
