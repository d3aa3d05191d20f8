/**
 * Measures lockwarden under stress, in three parts:
 *
 *   webhook      latency of takeovers and renewals, and event loop delay: without other load, with up to 2,000 refused takeovers
 *                per second, and with objects of 1 MiB. A controller-runtime webhook that allows everything gets the same load
 *   memory       memory when idle, its peak under those loads and under a flood of large objects, and afterwards
 *   api-server   latency of renewals and takeovers through an embedded API server: without other load, with a client that
 *                lockwarden refuses, and with one that an admission policy refuses
 *
 * lockwarden has its image's flags and variables, and the heap size that Node chooses under the memory limit of manifests/base.
 * LIMIT: the memory limit itself is not enforced, so excess memory is measured instead of killing the process.
 *
 *   node bench/stress.ts [--only PART]... [--rounds 2] [--seconds 3] [--attacker 500,1000,2000] [--large 20] [--others 100] [--rest 5]
 *                        [--refused 300]
 *
 * The load generator shares the machine. The other webhook shows how much of a slowdown is due to that.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { startMonitoredLockwarden } from './support/peer.ts';
import { memoryLimitMiB, productionFlags } from './support/production.ts';
import { writeResult } from './support/result.ts';
import { stressApiServer } from './support/stress-api-server.ts';
import { MemorySamples, stressMemory } from './support/stress-memory.ts';
import { stressWebhook } from './support/stress-webhook.ts';

const parts = ['webhook', 'memory', 'api-server'] as const;
const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', multiple: true, default: [...parts] },
    rounds: { type: 'string', default: '2' },
    seconds: { type: 'string', default: '3' },
    attacker: { type: 'string', default: '500,1000,2000' },
    large: { type: 'string', default: '20' },
    others: { type: 'string', default: '100' },
    rest: { type: 'string', default: '5' },
    refused: { type: 'string', default: '300' },
  },
});
const [rounds, seconds] = [Number(flags.rounds), Number(flags.seconds)];
const rates = {
  others: Number(flags.others),
  large: Number(flags.large),
  attacker: flags.attacker.split(',').map(Number),
};

const result: Record<string, unknown> = { rounds, seconds, rates };
if (flags.only.includes('webhook') || flags.only.includes('memory')) {
  const lockwarden = await startMonitoredLockwarden();
  try {
    const levels = new MemorySamples(lockwarden);
    await sleep(2_000);
    await levels.take('at rest, before anything');
    if (flags.only.includes('webhook')) {
      result['webhook'] = await stressWebhook(lockwarden, { rounds, seconds, rates });
      await levels.take('after all of those');
    }
    if (flags.only.includes('memory')) {
      await stressMemory(lockwarden, levels, { seconds: 2 * seconds, restSeconds: Number(flags.rest) });
      result['memory'] = { flags: productionFlags(), limitMiB: memoryLimitMiB(), levels: levels.taken };
    }
  } finally {
    await lockwarden.stop();
  }
}
if (flags.only.includes('api-server'))
  result['apiServer'] = await stressApiServer({ rounds, seconds, rate: Number(flags.refused) });
await writeResult('stress', result);
