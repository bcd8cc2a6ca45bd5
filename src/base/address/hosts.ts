/** Sentences about hosts that both a host and those who ask it say. Pure. */
import { formatDuration } from "../duration.js";

/** Returns the refusal to give up a host that runs. */
export function aliveText(address: string, observer: string, asked: string): string {
  return (
    `${address} is not lost: it answers ${observer}, but not ${asked}; ` +
    "fix the network between the hosts, or stop that host to give it up"
  );
}

/** Returns how a clock stands that is `gapMs` ahead of those of other hosts, or behind if negative. */
export function clockGapText(gapMs: number): string {
  const gap = formatDuration(Math.round(Math.abs(gapMs) / 1000) * 1000);
  return `${gap} ${gapMs > 0 ? "ahead of" : "behind"} that of the other hosts`;
}
