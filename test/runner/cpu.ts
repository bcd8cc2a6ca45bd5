/** The CPU time of other processes, from Linux's /proc. On other systems it is 0. */
import { readdirSync, readFileSync } from "node:fs";

export const MEASURES_CPU = process.platform === "linux";
/** USER_HZ, which is the same on all processors that Node runs on. */
const TICKS_PER_SECOND = 100;

interface Usage {
  readonly session: number;
  readonly ownSeconds: number;
  /** Of the descendants that have ended and were waited for. */
  readonly reapedSeconds: number;
}

function usageOf(pid: string): Usage {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // Numbered as in proc(5).
    const field = (number: number): number => Number(fields[number - 3]);
    return {
      session: field(6),
      ownSeconds: (field(14) + field(15)) / TICKS_PER_SECOND,
      reapedSeconds: (field(16) + field(17)) / TICKS_PER_SECOND,
    };
  } catch {
    // The process has ended, or there is no /proc.
    return { session: 0, ownSeconds: 0, reapedSeconds: 0 };
  }
}

/** Returns the CPU time of the descendants of this process that have ended. */
export function reapedSeconds(): number {
  return usageOf("self").reapedSeconds;
}

/** Returns the CPU time so far of the processes of each session, by the id of its leader. */
export function secondsBySession(): Map<number, number> {
  const sums = new Map<number, number>();
  const pids = MEASURES_CPU ? readdirSync("/proc").filter((name) => /^\d+$/.test(name)) : [];
  for (const { session, ownSeconds, reapedSeconds } of pids.map(usageOf))
    sums.set(session, (sums.get(session) ?? 0) + ownSeconds + reapedSeconds);
  return sums;
}
