/**
 * Measures what each stage of a review adds to the floor: `node bench/stages.ts [--seconds 4] [--runs 2]`. Each row is a webhook that stops
 * after its stage, and gets takeovers on 16 connections at full speed.
 */
import { parseArgs } from 'node:util';

import { bodies } from './support/bodies.ts';
import { startFloor, startStage } from './support/peer.ts';
import { printRow, writeResult } from './support/result.ts';
import { measureLoad, warmUpMs } from './support/webhook-load.ts';

const { values: flags } = parseArgs({
  options: { seconds: { type: 'string', default: '4' }, runs: { type: 'string', default: '2' } },
});
const seconds = Number(flags.seconds);

/** bench/peers/lockwarden.ts says what each one contains. */
const stages = ['floor', 'connections', 'review', 'record', 'decision', 'metrics', 'records'];

const rows: object[] = [];
for (const stage of stages) {
  const peer = await (stage === 'floor' ? startFloor() : startStage(stage));
  try {
    for (let run = 1; run <= Number(flags.runs); run += 1) {
      // Only the first run needs a long warm-up.
      const leadMs = run === 1 ? warmUpMs : warmUpMs / 4;
      const load = { body: bodies().takeover().text, connections: 16, seconds, rate: null, leadMs };
      const { perCpuSecond } = await measureLoad(peer, { ...load, isAllowed: true });
      rows.push(printRow({ stage, run, microseconds: 1e6 / perCpuSecond }));
    }
  } finally {
    await peer.stop();
  }
}
await writeResult('stages', { seconds, rows });
