/**
 * The newest commands that took `slow-log-threshold` or longer, for GET /slow of the status server.
 * Older ones are in the log.
 */
import { type Clock, toHex } from "../../base/index.js";

/** Commands that are kept. */
export const SLOW_COMMANDS_MAX = 256;

/** JSON of a command: its name, and what is known of its cost; keys as `pageKey` shows them. */
export interface SlowCommand {
  readonly command: string;
  readonly total_ms: number;
  readonly [detail: string]: string | number;
}

/** Returns a key for a status page. Only callers who may read all keys get those pages. */
export const pageKey = (key: Uint8Array): string => toHex(key).toUpperCase();

export const millis = (ms: number): number => Math.round(ms * 100) / 100;

export class SlowCommands {
  private readonly newest: object[] = [];
  private total = 0;

  constructor(
    public thresholdMs: number,
    private readonly clock: Clock,
  ) {}

  isSlow(totalMs: number): boolean {
    return totalMs >= this.thresholdMs;
  }

  /** Keeps a command that has just ended; the oldest goes when there are too many. */
  add(command: SlowCommand): void {
    this.total++;
    this.newest.push({ ended_ms: this.clock.nowMs(), ...command });
    if (this.newest.length > SLOW_COMMANDS_MAX) this.newest.shift();
  }

  /** Returns the JSON of GET /slow: the newest first. */
  toJson(): object {
    return {
      threshold_ms: this.thresholdMs,
      total: this.total,
      commands: this.newest.toReversed(),
    };
  }
}
