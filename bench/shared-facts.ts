/**
 * Measures the cost of sharing many holder changes with another replica: `node bench/shared-facts.ts [locks] [seconds]`. Default: 10,000
 * in a minute. An embedded control plane shares the machine.
 */
import { describeStorm, storm } from '../test/support/facts-storm.ts';
import { startPlane } from './support/control-plane.ts';
import { writeResult } from './support/result.ts';

const [locks = 10_000, seconds = 60] = process.argv.slice(2).map(Number);

const controlPlane = await startPlane();
try {
  const { client } = controlPlane;
  const result = await storm(client, 'default', { locks, perSecond: locks / seconds });
  process.stdout.write(`${describeStorm(result)}\n`);
  await writeResult('shared-facts', result);
} finally {
  await controlPlane.stop();
}
