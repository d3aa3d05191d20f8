/** A prom-client registry that creates its metrics. */
import { Counter, Gauge, Histogram, Registry } from 'prom-client';

type Labels = Readonly<Record<string, string>>;

/** A gauge that is computed at each scrape. */
export interface ComputedGauge<Value = number> {
  /** Adds a series. It is left out of a scrape if `read` returns null. */
  follow(read: () => Value | null, labels?: Labels): void;
}

/**
 * Creates a series with the value 0 for each combination of these label values. Prometheus sees an increase only after an earlier
 * sample, so it would miss an event that creates its series.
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
