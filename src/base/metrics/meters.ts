/**
 * Declares a metric once: its name, its help and what counts it. Hot code counts in plain numbers, which a scrape
 * reads. A series is written as Prometheus shows it, with the names of its labels: "tikv_x_total{type,status}".
 */
import {
  type Counter,
  type Gauge,
  type Histogram,
  type Labels,
  type MetricOptions,
  type MetricsRegistry,
  NULL_METRICS,
  snakeCase,
} from "./registry.js";

/** A number, within one level of keys for each label. What is undefined is not shown. */
export type Values = number | undefined | ReadonlyMap<string, Values> | { readonly [label: string]: Values };

export interface Meter {
  value: number;
}

/** Counts by the value of a label, for values that are not known in advance. */
export class Tally<K extends string = string> extends Map<K, number> {
  add(key: K, count = 1): void {
    this.set(key, (this.get(key) ?? 0) + count);
  }
}

export function zeros<K extends string>(...keys: readonly K[]): Record<K, number> {
  return Object.fromEntries(keys.map((key) => [key, 0])) as Record<K, number>;
}

function optionsOf(series: string, help: string): Required<MetricOptions> {
  const [name = "", ...labelNames] = series.split(/[{,}]/).filter((word) => word !== "");
  return { name, help, labelNames };
}

/** The keys of objects are names of fields, which become labels in snake case; those of maps stay as they are. */
function* rowsOf(values: Values, names: readonly string[], labels?: Labels): Generator<[number, Labels | undefined]> {
  if (values === undefined) return;
  if (typeof values === "number") return yield [values, labels];
  const [name = "", ...rest] = names;
  const isMap = values instanceof Map;
  for (const [key, inner] of isMap ? values : Object.entries(values))
    yield* rowsOf(inner, rest, { ...labels, [name]: isMap ? key : snakeCase(key) });
}

/** Metrics whose values come from a state, which is read once at each scrape. */
export class Scrape<S> {
  private readonly copies: ((state: S) => void)[] = [];

  constructor(
    private readonly registry: MetricsRegistry,
    state: () => S,
  ) {
    registry.onCollect(() => {
      const now = state();
      for (const copy of this.copies) copy(now);
    });
  }

  gauge(series: string, help: string, read: (state: S) => Values): this {
    const options = optionsOf(series, help);
    const gauge = this.registry.gauge(options);
    return this.copy(options, read, (value, labels) => gauge.set(value, labels));
  }

  /** A counter. What `read` returns must not shrink. */
  total(series: string, help: string, read: (state: S) => Values): this {
    const options = optionsOf(series, help);
    const counter = this.registry.counter(options);
    const seen = new Tally();
    return this.copy(options, read, (total, labels) => {
      const key = Object.values(labels ?? {}).join("\u0000");
      const growth = total - (seen.get(key) ?? 0);
      if (growth <= 0) return;
      seen.set(key, total);
      counter.inc(growth, labels);
    });
  }

  private copy({ labelNames }: Required<MetricOptions>, read: (state: S) => Values, set: Gauge["set"]): this {
    this.copies.push((state) => {
      for (const [value, labels] of rowsOf(read(state), labelNames)) set(value, labels);
    });
    return this;
  }
}

/** The base of a class whose fields are metrics. */
export class Meters {
  private readonly own: Scrape<void>;

  constructor(private readonly registry: MetricsRegistry = NULL_METRICS) {
    this.own = this.scrape(() => {});
  }

  scrape<S>(state: () => S): Scrape<S> {
    return new Scrape(this.registry, state);
  }

  count(series: string, help: string): Meter {
    const count = { value: 0 };
    this.own.total(series, help, () => count.value);
    return count;
  }

  /** As count, for a number that may fall. */
  level(series: string, help: string): Meter {
    const level = { value: 0 };
    this.own.gauge(series, help, () => level.value);
    return level;
  }

  /** Returns `values`, in which the caller counts. */
  counts<V extends Values>(series: string, help: string, values: V): V {
    this.own.total(series, help, () => values);
    return values;
  }

  tally<K extends string = string>(series: string, help: string): Tally<K> {
    return this.counts(series, help, new Tally<K>());
  }

  /** For rare events: it hashes its labels at each call. */
  counter(series: string, help: string): Counter {
    return this.registry.counter(optionsOf(series, help));
  }

  gauge(series: string, help: string): Gauge {
    return this.registry.gauge(optionsOf(series, help));
  }

  histogram(series: string, help: string, buckets?: readonly number[]): Histogram {
    return this.registry.histogram({ ...optionsOf(series, help), ...(buckets && { buckets }) });
  }
}
