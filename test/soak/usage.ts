/** What a process holds, and whether that grows. */
import { MIB } from "../../src/base/index.js";
import { scrape } from "../support/metrics/page.js";

/** `slack` is growth that counts as none, in the unit of the name. */
const GAUGES = {
  residentMiB: { metric: "process_resident_memory_bytes", unit: MIB, slack: 32 },
  heapMiB: { metric: "nodejs_heap_size_used_bytes", unit: MIB, slack: 6 },
  externalMiB: { metric: "nodejs_external_memory_bytes", unit: MIB, slack: 6 },
  files: { metric: "process_open_fds", unit: 1, slack: 8 },
  handles: { metric: "nodejs_active_handles_total", unit: 1, slack: 4 },
  timers: { metric: "rutile_timers", unit: 1, slack: 8 },
} as const;

type Gauge = keyof typeof GAUGES;
export type Usage = Readonly<Record<Gauge, number>>;

const NAMES = Object.keys(GAUGES) as Gauge[];
/** With fewer samples, the garbage collector decides what they show. */
export const SAMPLES_MIN = 15;

/** Reads the metrics at an address. */
export async function usageAt(address: string): Promise<Usage> {
  const page = await scrape(address);
  const entries = NAMES.map((name) => {
    const { metric, unit } = GAUGES[name];
    if (!page.names.has(metric)) throw new Error(`${address} has no metric ${metric}`);
    return [name, Math.round(page.get(metric) / unit)];
  });
  return Object.fromEntries(entries) as Usage;
}

export interface Trend {
  readonly name: Gauge;
  readonly early: number;
  readonly late: number;
  readonly grows: boolean;
}

/** Compares the lows of the first and the last third: garbage raises the highs, a leak the lows. */
export function trendsOf(samples: readonly Usage[]): Trend[] {
  const third = Math.floor(samples.length / 3);
  return NAMES.map((name) => {
    const low = (part: readonly Usage[]): number => Math.min(...part.map((usage) => usage[name]));
    const [early, late] = [low(samples.slice(0, third)), low(samples.slice(-third))];
    return { name, early, late, grows: late > early + GAUGES[name].slack };
  });
}
