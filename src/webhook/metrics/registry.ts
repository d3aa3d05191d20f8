/** A prom-client registry with helper methods that create and register a metric in one call. */
import { Counter, Gauge, Histogram, Registry } from 'prom-client';

type Labels = Readonly<Record<string, string>>;

/** A gauge that is computed at each scrape. */
export interface ComputedGauge<Value = number> {
  /** Adds a series whose value `read` computes at each scrape. The series is left out if `read` returns null. */
  follow(read: () => Value | null, labels?: Labels): void;
}

/**
 * Initializes a counter to 0 for each combination of the given label values. Prometheus sees an increase only after an earlier sample, so
 * it would miss the first event of a series that did not exist before.
 */
export function initCounterSeriesAtZero(
  counter: Counter,
  values: Readonly<Record<string, readonly string[]>>,
): void {
  const combinations = Object.entries(values).reduce<readonly Labels[]>(
    (before, [label, all]) => before.flatMap((labels) => all.map((value) => ({ ...labels, [label]: value }))),
    [{}],
  );
  for (const labels of combinations) counter.inc(labels, 0);
}

export class MetricRegistry extends Registry {
  counter<Label extends string>(name: string, help: string, ...labelNames: Label[]): Counter<Label> {
    return new Counter({ name, help, labelNames, registers: [this] });
  }

  gauge<Label extends string>(name: string, help: string, ...labelNames: Label[]): Gauge<Label> {
    return new Gauge({ name, help, labelNames, registers: [this] });
  }

  histogram<Label extends string>(
    name: string,
    help: string,
    buckets: number[],
    ...labelNames: Label[]
  ): Histogram<Label> {
    return new Histogram({ name, help, buckets, labelNames, registers: [this] });
  }

  computed(name: string, help: string, ...labelNames: string[]): ComputedGauge {
    const series: Parameters<ComputedGauge['follow']>[] = [];
    const collect = (): void => {
      for (const [read, labels = {}] of series) {
        const value = read();
        if (value === null) gauge.remove(labels);
        else gauge.set(labels, value);
      }
    };
    const gauge = new Gauge({ name, help, labelNames, collect, registers: [this] });
    return { follow: (read, labels = {}) => series.push([read, labels]) };
  }
}
