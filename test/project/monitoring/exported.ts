/** What the program exports, as its registry has it. */
import { monotonicMs } from '../../../src/core/time.ts';
import { createMetrics } from '../../../src/webhook/metrics/metrics.ts';

export interface Exported {
  readonly name: string;
  readonly type: string;
  readonly labels: readonly string[];
  /** The number of its samples before anything has happened. */
  readonly samples: number;
}

/** Every metric of a process that serves. */
export async function exported(): Promise<readonly Exported[]> {
  const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => 0 };
  const { registry } = createMetrics(clock, { processMetrics: true });
  const found: Exported[] = [];
  for (const metric of registry.getMetricsAsArray()) {
    // NB: prom-client's types leave the names of labels out.
    const { labelNames } = metric as unknown as { readonly labelNames: readonly string[] };
    const { name, type, values } = await (
      metric as unknown as { get(): Promise<{ name: string; type: string; values: readonly unknown[] }> }
    ).get();
    found.push({ name, type, labels: labelNames, samples: values.length });
  }
  return found;
}
