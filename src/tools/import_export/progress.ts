/** One line on a terminal that shows the progress of a long command; nothing without a terminal. */
import type { Totals } from "./format/index.js";

const PAINT_MS = 200;
const CLEAR_LINE = "\r\u001b[K";

/** Returns the line: "1,200,000 pairs  96.0 MB  85,000 pairs/s  42 %". */
export function progressText(totals: Totals, perSecond: number, share: number | undefined): string {
  const whole = (count: number): string => Math.round(count).toLocaleString("en-US");
  const parts = [`${whole(totals.pairs)} pairs`, `${(totals.bytes / 1e6).toFixed(1)} MB`];
  parts.push(`${whole(perSecond)} pairs/s`);
  if (share !== undefined) parts.push(`${Math.floor(share * 100)} %`);
  return parts.join("  ");
}

export class ProgressLine {
  private readonly startedMs = Date.now();
  private paintedMs = 0;
  private first: number | undefined;

  constructor(private readonly terminal: NodeJS.WriteStream = process.stderr) {}

  /** Whether the output is a terminal. */
  get isShown(): boolean {
    return this.terminal.isTTY === true;
  }

  get seconds(): number {
    return (Date.now() - this.startedMs) / 1000;
  }

  /** Shows the state, at most a few times a second. `share`: 0 to 1, if that is known. */
  show(totals: Totals, share: () => number | undefined): void {
    this.first ??= totals.pairs;
    const now = Date.now();
    if (!this.isShown || now - this.paintedMs < PAINT_MS) return;
    this.paintedMs = now;
    const perSecond = (totals.pairs - this.first) / Math.max(this.seconds, 0.001);
    this.terminal.write(`${CLEAR_LINE}${progressText(totals, perSecond, share())}`);
  }

  /** Removes the line, before anything else is printed. */
  end(): void {
    if (this.paintedMs > 0) this.terminal.write(CLEAR_LINE);
    this.paintedMs = 0;
  }
}
