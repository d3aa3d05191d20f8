/** How tests and benchmarks read an API server's metrics. */
import { expect, it } from 'vitest';
import { metricSumIn } from '../support/api-server-metrics.ts';

const oldName = 'apiserver_admission_webhook_fail_open_count';
const newName = 'apiserver_admission_webhook_fail_open_total';

it.each([[[oldName]], [[newName]], [[oldName, newName]]])('a count is read once from %j', (names) => {
  const sumOf = metricSumIn(names.map((name) => `${name}{name="a"} 3`).join('\n'));
  expect([sumOf(oldName), sumOf(oldName, { name: 'b' })]).toEqual([3, 0]);
});

it('the probe’s series shows that a metric exists, and is not counted', () => {
  expect(metricSumIn(`${newName}{name="open.metrics-probe.example.com"} 1`)(oldName)).toBe(0);
});

it('a metric that is missing under both names is an error', () => {
  expect(() => metricSumIn('other 1')(oldName)).toThrow(`no metric ${newName} or ${oldName}`);
});
