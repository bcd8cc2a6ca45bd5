/** The ticks of a term. They are rare unless there is something to schedule or a lease to end. */
import type { Clock } from "../../../base/index.js";
import { pollDelayMs, startTimer, type Timer } from "../../../base/timers/index.js";

/** The parts of a term know themselves what is due at a tick. */
const TICK_MS = 50;
/** The default interval of a store's heartbeats, so that both share a wake-up. */
const TICK_AT_REST_MS = 10_000;
/** At rest, a request brings a tick along if the last one is so old. */
const TICK_WITH_REQUEST_MS = 500;

export class TermTicks {
  private timer: Timer | undefined;
  private isResting = false;
  private tickedMs = 0;

  constructor(
    private readonly clock: Clock,
    private readonly onTick: () => void,
    private readonly isAtRest: () => boolean,
  ) {}

  start(): void {
    this.schedule(false);
  }

  stop(): void {
    this.timer?.stop();
    this.isResting = false;
  }

  /** Call it after each request. It ends the rest if the request has brought work, such as an operator or a lease. */
  readonly review = (): void => {
    if (!this.isResting) return;
    if (!this.isAtRest()) this.schedule(false);
    else if (this.clock.monotonicMs() - this.tickedMs >= TICK_WITH_REQUEST_MS) this.tick();
  };

  private schedule(rests: boolean): void {
    this.timer?.stop();
    this.isResting = rests;
    this.timer = startTimer(this.tick, rests ? pollDelayMs(TICK_AT_REST_MS, this.tickedMs) : TICK_MS);
  }

  private readonly tick = (): void => {
    this.tickedMs = this.clock.monotonicMs();
    this.schedule(this.isAtRest());
    this.onTick();
    if (this.isResting && !this.isAtRest()) this.schedule(false);
  };
}
