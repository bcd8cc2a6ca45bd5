/** Begins a call five times a second, whether or not earlier ones have returned, as a web server does. */
import { errorMessage } from "../../../src/base/index.js";

const EVERY_MS = 200;
/** Calls flow when this many in a row have succeeded and no earlier one still waits. */
const FLOWING_CALLS = 5;

export interface Outcome {
  /** The longest time in which no call succeeded. */
  readonly gapMs: number;
  readonly slowestMs: number;
  /** One for each call that has failed or has not returned. */
  readonly errors: readonly string[];
}

interface Call {
  readonly beganMs: number;
  endedMs?: number;
  error?: string;
}

function hasSucceeded({ endedMs, error }: Call): boolean {
  return endedMs !== undefined && error === undefined;
}

export class Calls {
  private readonly calls: Call[] = [];
  private readonly timer = setInterval(() => void this.begin(), EVERY_MS);

  /** `call` gets the numbers from 1 on. */
  constructor(private readonly call: (turn: number) => Promise<unknown>) {}

  get isIdle(): boolean {
    return this.calls.every(({ endedMs }) => endedMs !== undefined);
  }

  /** Returns whether calls that began after `sinceMs` flow. */
  flows(sinceMs: number): boolean {
    const end = this.calls.findLastIndex(({ endedMs }) => endedMs !== undefined) + 1;
    const past = this.calls.slice(0, end);
    const good = past.slice(-FLOWING_CALLS).filter((call) => call.beganMs > sinceMs && hasSucceeded(call));
    return good.length === FLOWING_CALLS && past.every(({ endedMs }) => endedMs !== undefined);
  }

  stop(): void {
    clearInterval(this.timer);
  }

  /** A call that still waits counts as if it failed at this moment. */
  outcome(sinceMs: number): Outcome {
    const nowMs = performance.now();
    const endOf = ({ endedMs = nowMs }: Call): number => endedMs;
    const calls = this.calls.filter((call) => endOf(call) > sinceMs);
    // The last call ends a gap that no success has ended.
    const ends = [...this.calls.filter(hasSucceeded), ...calls.slice(-1)].map(endOf).sort((a, b) => a - b);
    const gaps = ends.map((ms, at) => (ms > sinceMs ? ms - (ends[at - 1] ?? sinceMs) : 0));
    return {
      gapMs: Math.max(0, ...gaps),
      slowestMs: Math.max(0, ...calls.map((call) => endOf(call) - call.beganMs)),
      errors: calls.filter((call) => !hasSucceeded(call)).map(({ error = "no answer" }) => error),
    };
  }

  private async begin(): Promise<void> {
    const call: Call = { beganMs: performance.now() };
    try {
      await this.call(this.calls.push(call));
    } catch (error) {
      call.error = errorMessage(error);
    }
    call.endedMs = performance.now();
  }
}
