/**
 * Measures reading an audit log: `node bench/replay.ts [--mebibytes 256] [--shares 0.05,0.5] [--runs 2]`. It compares the bundled `replay`
 * and `diagnose` with jq, which only prints the holders, and with a floor. `--shares` are the parts of the events that are writes to locks.
 * `--only` selects one reader, and `--label` names the results file. Needs jq.
 */
import '../test/support/cut-off.ts';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { buildProgram } from '../tools/image/program.ts';
import { writeAuditLog } from './support/audit-log.ts';
import { costOf } from './support/command-cost.ts';
import { peerFile } from './support/peer.ts';
import { program } from './support/replica.ts';
import { printRow, writeResult } from './support/result.ts';
import { inRounds } from './support/rounds.ts';

const { values: flags } = parseArgs({
  options: {
    mebibytes: { type: 'string', default: '256' },
    shares: { type: 'string', default: '0.05,0.5' },
    runs: { type: 'string', default: '2' },
    only: { type: 'string' },
    label: { type: 'string', default: 'replay' },
  },
});
const mebibytes = Number(flags.mebibytes);

const lockwarden = [process.execPath, join(program, 'bin/lockwarden.js')];
const holders =
  'select(.objectRef.resource == "leases" and .verb == "update") | [.stageTimestamp, .objectRef.name, .responseObject.spec.holderIdentity]';
/** The file is the last argument of each. */
const readers = {
  replay: [...lockwarden, 'replay'],
  diagnose: [...lockwarden, 'diagnose', '--audit-log'],
  jq: ['jq', '-c', holders],
  floor: [process.execPath, peerFile('log-floor.ts')],
};
const chosen = Object.fromEntries(Object.entries(readers).filter(([name]) => (flags.only ?? name) === name));

await buildProgram(program);
const folder = await mkdtemp(join(tmpdir(), 'lockwarden-bench-'));
const file = join(folder, 'audit.log');
const rows: object[] = [];
try {
  for (const lockShare of flags.shares.split(',').map(Number)) {
    await writeAuditLog(file, mebibytes, lockShare);
    for (let run = 1; run <= Number(flags.runs); run += 1)
      for (const [reader, figures] of await inRounds(chosen, (command) => costOf([...command, file])))
        rows.push(printRow({ lockShare, reader, run, ...figures }));
  }
} finally {
  await rm(folder, { recursive: true });
}
await writeResult(flags.label, { mebibytes, rows });
