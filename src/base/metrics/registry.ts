/**
 * Metric interfaces; node/ implements them with prom-client, and meters.ts declares metrics with them. Names are
 * TiKV's and PD's; units are seconds and bytes.
 */
export type Labels = Readonly<Record<string, string>>;

export interface Counter {
  inc(amount?: number, labels?: Labels): void;
}

export interface Gauge {
  set(value: number, labels?: Labels): void;
}

export interface Histogram {
  /** `value` in the unit that the metric's name ends with, seen `count` times. */
  observe(value: number, labels?: Labels, count?: number): void;
}

export interface MetricOptions {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
}

export interface MetricsRegistry {
  counter(options: MetricOptions): Counter;
  gauge(options: MetricOptions): Gauge;
  histogram(options: MetricOptions & { readonly buckets?: readonly number[] }): Histogram;
  /** Calls `collect` before each scrape, to copy plain counters of pure modules into metrics. */
  onCollect(collect: () => void): void;
}

/** Returns `count` bucket bounds: `first`, then each `factor` times the one before. */
export function exponentialBuckets(first: number, factor: number, count: number): number[] {
  return Array.from({ length: count }, (_, n) => first * factor ** n);
}

/** TiKV's buckets of durations of commands, seconds: 10 µs to 5.6 min. */
export const COMMAND_SECONDS: readonly number[] = exponentialBuckets(0.00001, 2, 26);

const sink = { inc(): void {}, set(): void {}, observe(): void {} };

/** Discards everything; the default of tests. */
export const NULL_METRICS: MetricsRegistry = {
  counter: () => sink,
  gauge: () => sink,
  histogram: () => sink,
  onCollect: () => {},
};

/** Returns camelCase as snake_case: "notLeader" → "not_leader". */
export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
