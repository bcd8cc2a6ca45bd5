/**
 * The process's metrics: a prom-client registry behind the MetricsRegistry interface, with the
 * process, event-loop and GC metrics of Node. One registry for the process, and one for each role
 * that has a port of its own.
 */
import * as prom from "prom-client";
import type { Counter, Gauge, Histogram, MetricOptions, MetricsRegistry } from "../../base/index.js";
import { loopUtilization, runningTimers } from "../../base/timers/index.js";
import { CountedHistogram } from "./histogram.js";

/** Milliseconds between samples of the event-loop delay; finer ones cost idle CPU. */
const LOOP_DELAY_RESOLUTION_MS = 100;
const GC_BUCKETS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5];

export class PromMetrics implements MetricsRegistry {
  /** Histograms count only while somebody can read them. */
  readonly audience: { isPresent: boolean };
  private readonly registry: prom.Registry;
  private readonly collectors: (() => void)[];
  private readonly histograms: Map<string, CountedHistogram>;
  /** Returns further metrics that a scrape of these includes. */
  private beside: () => PromMetrics | undefined;

  /** The arguments are for `until`. */
  constructor(
    whole?: PromMetrics,
    private readonly ended?: AbortSignal,
  ) {
    this.audience = whole?.audience ?? { isPresent: true };
    this.registry = whole?.registry ?? new prom.Registry();
    this.collectors = whole?.collectors ?? [];
    this.histograms = whole?.histograms ?? new Map();
    this.beside = whole?.beside ?? (() => undefined);
  }

  /** Returns a registry for a role. Its scrapes include these metrics whenever `isIncluded` says so. */
  ofRole(isIncluded: () => boolean): PromMetrics {
    const role = new PromMetrics();
    role.beside = () => (isIncluded() ? this : undefined);
    return role;
  }

  /** Returns these metrics for a role that may end before its process: no scrape then reads its closed parts. */
  until(ended: AbortSignal): PromMetrics {
    return new PromMetrics(this, ended);
  }

  counter(options: MetricOptions): Counter {
    const metric = this.once(options.name, () => new prom.Counter(this.shape(options)));
    return {
      inc: (amount = 1, labels) => (labels === undefined ? metric.inc(amount) : metric.inc(labels, amount)),
    };
  }

  gauge(options: MetricOptions): Gauge {
    const metric = this.once(options.name, () => new prom.Gauge(this.shape(options)));
    return {
      set: (value, labels) => (labels === undefined ? metric.set(value) : metric.set(labels, value)),
    };
  }

  histogram(options: MetricOptions & { readonly buckets?: readonly number[] }): Histogram {
    let histogram = this.histograms.get(options.name);
    if (histogram === undefined) {
      histogram = new CountedHistogram(options, this.registry, this.audience);
      this.histograms.set(options.name, histogram);
    }
    return histogram;
  }

  onCollect(collect: () => void): void {
    this.collectors.push(() => {
      if (!this.ended?.aborted) collect();
    });
  }

  /** Adds CPU, memory, handles, GC pauses and event-loop delay and utilisation of this process. */
  addProcessMetrics(): void {
    prom.collectDefaultMetrics({
      register: this.registry,
      gcDurationBuckets: GC_BUCKETS,
      eventLoopMonitoringPrecision: LOOP_DELAY_RESOLUTION_MS,
    });
    // Node reports the time between two samples; the delay is what exceeds the resolution.
    for (const name of ["min", "max", "mean", "p50", "p90", "p99"]) {
      const gauge = this.registry.getSingleMetric(`nodejs_eventloop_lag_${name}_seconds`) as prom.Gauge;
      const set = gauge.set.bind(gauge);
      gauge.set = (_labels: unknown, seconds = 0) =>
        set(Math.max(0, Number(seconds) - LOOP_DELAY_RESOLUTION_MS / 1000));
    }
    const utilization = this.gauge({
      name: "nodejs_eventloop_utilization_ratio",
      help: "Share of the time since the last scrape in which the event loop was busy.",
    });
    const timers = this.gauge({ name: "rutile_timers", help: "Timers that run." });
    const sinceScrape = loopUtilization();
    this.onCollect(() => {
      utilization.set(sinceScrape());
      timers.set(runningTimers());
    });
  }

  /** Returns the text format of Prometheus: of all metrics, or of those with the given names. */
  async scrape(names: readonly string[] = []): Promise<string> {
    const texts = await Promise.all([this.beside()?.scrape(names) ?? "", this.scrapeOwn(names)]);
    return texts.join("");
  }

  private async scrapeOwn(names: readonly string[]): Promise<string> {
    for (const collect of this.collectors) collect();
    if (names.length === 0) return await this.registry.metrics();
    const known = names.filter((name) => this.registry.getSingleMetric(name) !== undefined);
    const texts = known.map((name) => this.registry.getSingleMetricAsString(name));
    return `${(await Promise.all(texts)).join("\n\n")}\n`;
  }

  get contentType(): string {
    return this.registry.contentType;
  }

  private shape(options: MetricOptions) {
    const { name, help, labelNames = [] } = options;
    return { name, help, labelNames: [...labelNames], registers: [this.registry] };
  }

  private once<M extends prom.Metric>(name: string, make: () => M): M {
    return (this.registry.getSingleMetric(name) as M | undefined) ?? make();
  }
}
