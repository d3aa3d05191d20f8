/**
 * Measures the start of a replica among 400 ConfigMaps of 900 KiB, with and without `--leases-only`: `node bench/start.ts`. It runs the
 * program of the image against a real API server, whose CPU time for each start is measured too.
 */
import '../test/support/cut-off.ts';
import { once } from 'node:events';

import { ownNamespace } from '../test/integration/support/stand-in.ts';
import { Namespace } from '../test/support/kube-client/cluster.ts';
import { buildRelease, lastRelease } from '../test/support/releases.ts';
import { buildProgram } from '../tools/image/program.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { cpuSecondsOf, peakResidentMiBOf, pidOfDescendant } from './support/processes.ts';
import { program, startReplica, type ReplicaOptions } from './support/replica.ts';
import { printRow, writeResult } from './support/result.ts';
import { inRounds } from './support/rounds.ts';

const configMaps = 400;
const kibibytes = 900;
type Mode = Pick<ReplicaOptions, 'serveFlags' | 'script'>;
const modes: Readonly<Record<string, Mode>> = {
  default: {},
  'leases-only': { serveFlags: ['--leases-only'] },
  'leases-only, last release': {
    serveFlags: ['--leases-only'],
    script: (await buildRelease(lastRelease)).program,
  },
};

await buildProgram(program);
const plane = await startPlane();
const { client, kubeconfig } = plane;

async function measure(mode: Mode): Promise<object> {
  const apiServer = await pidOfDescendant('kube-apiserver');
  const cpuBefore = await cpuSecondsOf(apiServer);
  const startedMs = performance.now();
  const replica = await startReplica({ name: 'bench', kubeconfig, ...mode });
  const figures = {
    readySeconds: (performance.now() - startedMs) / 1_000,
    peakMiB: await peakResidentMiBOf(replica.pid),
    cpuSeconds: await cpuSecondsOf(replica.pid),
    apiServerCpuSeconds: (await cpuSecondsOf(apiServer)) - cpuBefore,
  };
  replica.process.kill('SIGTERM');
  await once(replica.process, 'exit');
  return figures;
}

try {
  await Namespace.create(client, ownNamespace);
  await installCrds(client);
  const team = await Namespace.create(client, 'bench');
  const data = { text: 'x'.repeat(kibibytes * 1_024) };
  for (let index = 0; index < configMaps; index += 1)
    await team.post('configmaps', `large-${index}`, { data });
  const results = await inRounds(modes, measure);
  const rows = results.map(([name, figures]) => printRow({ name, ...figures }));
  await writeResult('start', { configMaps, kibibytes, rows });
} finally {
  await plane.stop();
}
