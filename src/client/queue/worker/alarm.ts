/** An interruptible sleep for a loop. */
import type { ClientTime } from "../../ports.js";

export class Alarm {
  readonly #time: ClientTime;
  #wake: (() => void) | undefined;

  constructor(time: ClientTime) {
    this.#time = time;
  }

  /** Has no effect while the loop is awake, so the loop must check its state just before it sleeps. */
  readonly ring = (): void => this.#wake?.();

  async sleep(ms: number): Promise<void> {
    const cancel = ms < Infinity ? this.#time.after(ms, this.ring) : undefined;
    await new Promise<void>((resolve) => (this.#wake = resolve));
    this.#wake = undefined;
    cancel?.();
  }
}
