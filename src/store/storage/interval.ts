/** The wait between two rounds of a background worker. Its length can change while it runs. */
import type { Timers } from "../../base/index.js";

export class RoundInterval {
  private waiting: { readonly go: () => void; readonly cancel: () => void } | undefined;

  constructor(
    private ms_: number,
    private readonly timers: Timers,
    private readonly kind?: "poll",
  ) {}

  get ms(): number {
    return this.ms_;
  }

  /** Calls `go` after the interval or `delayMs`, in place of what waited before. */
  wait(go: () => void, delayMs = this.ms_): void {
    this.cancel();
    const onTime = (): void => {
      this.waiting = undefined;
      go();
    };
    const cancel = this.timers.after(delayMs, onTime, this.kind);
    this.waiting = { go, cancel };
  }

  cancel(): void {
    this.waiting?.cancel();
    this.waiting = undefined;
  }

  /** Changes the length. A wait that is under way begins again, since the old one may last for hours. */
  set(ms: number): void {
    if (ms === this.ms_) return;
    this.ms_ = ms;
    if (this.waiting !== undefined) this.wait(this.waiting.go);
  }
}
