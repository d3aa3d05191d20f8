/**
 * Measures the CPU time of short commands: `node bench/commands.ts`. It compares a checkout after `npm ci`, the packed command and a checkout
 * of the last release with kubectl, and with a Node that does nothing. The API server is the model of the tests, with 200 Leases. Needs
 * kubectl.
 */
import '../test/support/cut-off.ts';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { ServedModel } from '../test/simulation/api-server/http.ts';
import { kubeconfigText } from '../test/support/kube-client/fake-api-server.ts';
import { lease, orders, t0 } from '../test/support/inspect/leases.ts';
import { install, metadataOf } from '../test/support/inspect/installed.ts';
import { root } from '../tools/image/bundle.ts';
import { checkOutRelease, lastRelease } from '../test/support/releases.ts';
import { bundleCheckout } from '../tools/package/checkout.ts';
import { buildCommand } from '../tools/package/command.ts';
import { cpuSecondsOfChildren } from './support/processes.ts';
import { printRow, writeResult } from './support/result.ts';
import { inRounds } from './support/rounds.ts';

const folder = await mkdtemp(join(tmpdir(), 'lockwarden-bench-'));
/** LIMIT: more than usual, because the differences between the forms are no larger than those between two runs. */
const rounds = 11;
const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
const commands: Record<string, readonly string[]> = {
  // `--raw`, because the model has no discovery.
  kubectl: ['kubectl', 'get', '--raw', leases],
  floor: [process.execPath, '--eval', ''],
};
const forms = {
  checkout: join(root, 'bin/lockwarden.js'),
  packed: await pack(join(folder, 'package')),
  release: await checkOutRelease(lastRelease, join(folder, 'release')),
};
const policies = join(root, 'policies');
const calls = [
  ['--help'],
  ['status'],
  ['locks'],
  ['explain', 'lease/lock-0'],
  ['lint', policies],
  ['test', policies],
  ['install', '--print'],
  ['render'],
] as const;
for (const args of calls)
  for (const [form, script] of Object.entries(forms))
    commands[`${args[0]}, ${form}`] = [process.execPath, script, ...args];

/** Lays out the files of the npm package. Resolves to the path of its command. */
async function pack(home: string): Promise<string> {
  for (const name of ['bin', 'manifests', 'package.json', 'LICENSE'])
    await cp(join(root, name), join(home, name), { recursive: true });
  await buildCommand(join(home, 'dist'));
  return join(home, 'bin/lockwarden.js');
}

await bundleCheckout();
const cluster = await ServedModel.start({ nowMs: () => t0 });
install(cluster);
cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
cluster.objects.setList(
  leases,
  Array.from({ length: 200 }, (_, index) => lease({ ...orders, name: `lock-${index}` }, { holder: 'a-0' })),
);
const env = { ...process.env, KUBECONFIG: join(folder, 'kubeconfig'), LOCKWARDEN_CACHE: folder };

async function measure([command = '', ...args]: readonly string[]): Promise<object> {
  const before = await cpuSecondsOfChildren();
  const child = spawn(command, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const [code] = (await once(child, 'exit')) as [number | null];
  if (code !== 0) throw new Error(`${[command, ...args].join(' ')} ended with ${String(code)}`);
  return { cpuSeconds: (await cpuSecondsOfChildren()) - before };
}

try {
  await writeFile(env.KUBECONFIG, kubeconfigText(cluster.server.url, 'team'));
  const results = await inRounds(commands, measure, rounds);
  await writeResult('commands', { rows: results.map(([name, figures]) => printRow({ name, ...figures })) });
} finally {
  await cluster.server.close();
  await rm(folder, { recursive: true });
}
