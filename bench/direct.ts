/**
 * Measures the webhook without an API server: `node bench/direct.ts [--seconds 2] [--runs 2] [--pepr]`. Reviews go at full speed over
 * persistent HTTPS connections to lockwarden, to a controller-runtime webhook that decodes both objects and allows them, and to a floor.
 * `--pepr` adds a webhook built with Pepr, which is installed first.
 *
 * The webhooks and the load generator are separate processes on one machine. lockwarden has the Node flags and variables of its image.
 */
import { parseArgs } from 'node:util';

import { bodies, type BodyName } from './support/bodies.ts';
import { startControllerRuntime, startFloor, startLockwarden, type Peer } from './support/peer.ts';
import { startPepr } from './support/pepr.ts';
import { printRow, writeResult } from './support/result.ts';
import { inRounds } from './support/rounds.ts';
import { connectMs, measureLoad, warmUpMs } from './support/webhook-load.ts';

const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '2' },
    runs: { type: 'string', default: '2' },
    pepr: { type: 'boolean', default: false },
  },
});
const seconds = Number(flags.seconds);

/** Renewals are left out, because the API server lets them pass by itself. */
const loads: readonly { readonly body: BodyName; readonly connections: number }[] = [
  { body: 'takeover', connections: 16 },
  { body: 'theft', connections: 256 },
  // More connections exceed lockwarden's memory budget: it answers 503, and the API server retries.
  { body: 'ConfigMap of 1 MiB', connections: 16 },
];

const peers: Readonly<Record<string, Peer>> = {
  lockwarden: await startLockwarden(),
  'controller-runtime': await startControllerRuntime(),
  floor: await startFloor(),
  ...(flags.pepr && { Pepr: await startPepr() }),
};

const rows: object[] = [];
try {
  for (const { body, connections } of loads) {
    const measure = (peer: Peer, webhook: string, leadMs = connectMs): Promise<object> => {
      const { text, isAllowed } = bodies()[body]();
      const load = { body: text, connections, seconds, rate: null, leadMs };
      return measureLoad(peer, { ...load, isAllowed: isAllowed || webhook !== 'lockwarden' });
    };
    for (const [webhook, peer] of Object.entries(peers)) await measure(peer, webhook, warmUpMs);
    for (let run = 1; run <= Number(flags.runs); run += 1)
      for (const [webhook, figures] of await inRounds(peers, measure))
        rows.push(printRow({ body, connections, webhook, run, ...figures }));
  }
} finally {
  for (const peer of Object.values(peers)) await peer.stop();
}
await writeResult('direct', { seconds, rows });
