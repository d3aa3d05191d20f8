/**
 * Measures what each stage of a review adds to the floor: `node bench/stages.ts [--seconds 1] [--runs 2]`. Each row is a webhook that stops
 * after its stage, and gets takeovers on 16 connections at full speed.
 */
import { parseArgs } from 'node:util';

import { bodies } from './support/bodies.ts';
import { startFloor, startStage, type Peer } from './support/peer.ts';
import { printRow, writeResult } from './support/result.ts';
import { inRounds } from './support/rounds.ts';
import { connectMs, measureLoad, warmUpMs } from './support/webhook-load.ts';

const { values: flags } = parseArgs({
  options: { seconds: { type: 'string', default: '1' }, runs: { type: 'string', default: '2' } },
});
const seconds = Number(flags.seconds);

/** bench/peers/lockwarden.ts says what each one contains. */
const stages = ['floor', 'connections', 'review', 'record', 'decision', 'metrics', 'records'];

async function measure(peer: Peer, leadMs: number): Promise<object> {
  const load = { body: bodies().takeover().text, connections: 16, seconds, rate: null, leadMs };
  const { perCpuSecond } = await measureLoad(peer, { ...load, isAllowed: true });
  return { microseconds: 1e6 / perCpuSecond };
}

const peers: Record<string, Peer> = {};
const rows: object[] = [];
try {
  for (const stage of stages) {
    const peer = await (stage === 'floor' ? startFloor() : startStage(stage));
    peers[stage] = peer;
    await measure(peer, warmUpMs);
  }
  for (let run = 1; run <= Number(flags.runs); run += 1)
    for (const [stage, figures] of await inRounds(peers, (peer) => measure(peer, connectMs)))
      rows.push(printRow({ stage, run, ...figures }));
} finally {
  for (const peer of Object.values(peers)) await peer.stop();
}
await writeResult('stages', { seconds, rows });
