/** The host of an address, and sentences about hosts that both a host and those who ask it say. Pure. */
import { formatDuration } from "../duration.js";

/** The last is a portless address (rpc/tls/portless.ts). */
const THIS_MACHINE = /^(localhost|::1?|0\.0\.0\.0|.*\.in-\w+\.invalid)$/;

/** Returns the host of a URL or of host:port. The usual names of this machine are one host. */
export function hostOf(url: string): string {
  const host = url
    .replace(/^\w+:\/\/|(:\d*)?\/?$/g, "")
    .replace(/^\[|\]$/g, "")
    .toLowerCase();
  return THIS_MACHINE.test(host) ? "127.0.0.1" : host || "unknown";
}

/** Returns the refusal to give up a host that runs. */
export function aliveText(address: string, observer: string, asked: string): string {
  return (
    `${address} is not lost: it answers ${observer}, but not ${asked}; fix the network ` +
    "between the hosts, or stop that host to treat it as lost"
  );
}

/** Returns how a clock stands that is `gapMs` ahead of those of other hosts, or behind if negative. */
export function clockGapText(gapMs: number): string {
  const gap = formatDuration(Math.round(Math.abs(gapMs) / 1000) * 1000);
  return `${gap} ${gapMs > 0 ? "ahead of" : "behind"} that of the other hosts`;
}

/** Names the one procedure for hosts whose disks are all from snapshots. Those are of different ages. */
export const SNAPSHOTS_ADVICE =
  "if the disks of all hosts were restored from snapshots, run only the host with the newest snapshot, and then " +
  '`rutile ctl host recover`; see "Snapshots of all hosts" in docs/operate/recovery.md';
