/** `lockwarden fence prove`: checks fences with a dry-run write as each candidate at each API server. */
import { createKubeClient } from '../../api-server/client.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { usageError } from '../../errors.ts';
import { describeFence } from '../../fence/api.ts';
import { isExpectedResult, proveFence, type Proof, type Trial } from '../../inspect/fence/prove.ts';
import { Table } from '../../print/table.ts';
import { printable } from '../../print/text.ts';
import { processIo, type Io } from '../io.ts';
import { fencesOf } from './files.ts';

export interface FenceProveOptions {
  readonly files: readonly string[];
  readonly kubeconfig?: string;
  readonly context?: string;
  /** URLs of API servers. If empty, the server of the kubeconfig is used. */
  readonly server: readonly string[];
}

/** Prints each trial. Resolves to 0 if each fence was seen to refuse the other candidates and to let the holder write, else to 3. */
export async function fenceProve(options: FenceProveOptions, io: Io = processIo()): Promise<number> {
  const insecure = options.server.find((server) => !/^https:\/\/[^/]/.test(server));
  if (insecure !== undefined) throw usageError(`--server cannot be \`${insecure}\`: give https://HOST:PORT`);
  const fences = await fencesOf(options.files, io.stdin);
  const source = { file: options.kubeconfig, context: options.context };
  const admin = createKubeClient(loadKubeconfig(source));
  try {
    const servers = options.server.length === 0 ? [admin.server] : options.server;
    const proofs: Proof[] = [];
    for (const fence of fences)
      proofs.push(await proveFence(fence, admin, servers, (server) => loadKubeconfig({ ...source, server })));
    io.stdout.write(table().print(proofs.flatMap(({ trials }) => trials)));
    for (const line of proofs.flatMap(linesOf)) io.stdout.write(`${printable(line)}\n`);
    return proofs.every(({ isProven }) => isProven) ? 0 : 3;
  } finally {
    admin.close();
  }
}

function linesOf({ fence, isProven, notes }: Proof): readonly string[] {
  const verdict = `${describeFence(fence)} is ${isProven ? 'proven' : 'not proven'}${notes.length === 0 ? '' : ':'}`;
  return [verdict, ...notes.map((note) => `  ${note}`)];
}

function table(): Table<Trial> {
  return new Table<Trial>([
    ['FENCE', ({ fence }) => `${fence.namespace}/${fence.name}`],
    ['API SERVER', ({ server }) => server],
    ['RESOURCE', ({ resource }) => resource],
    ['POD', ({ pod }) => pod],
    ['HOLDS THE LOCK', ({ holds }) => (holds ? 'yes' : 'no')],
    ['WRITE', ({ result }) => result],
    ['AS IT SHOULD', (trial) => (isExpectedResult(trial) ? 'yes' : 'no')],
    ['WHY', ({ result, why }) => (result === 'failed' || result === 'forbidden' ? why : '')],
  ]);
}
