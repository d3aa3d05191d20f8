/**
 * Measures a replica's startup time and memory: `npm run image:measure [-- --locks 1000 --starts 5 --idle 30]`.
 * The program runs with the image's flags, and shares the machine with an embedded control plane. If a Docker engine has
 * the image, its size is printed too.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { type KubeClient } from '../src/api-server/client.ts';
import { buildProgram, imageTag } from '../tools/image/program.ts';
import { startPlane } from './support/control-plane.ts';
import { metricOf, program, startReplica, stopReplica, type Replica } from './support/replica.ts';
import { writeResult } from './support/result.ts';

const { values } = parseArgs({
  options: {
    locks: { type: 'string', default: '1000' },
    starts: { type: 'string', default: '5' },
    idle: { type: 'string', default: '30' },
  },
});
const locks = Number(values.locks);
const starts = Number(values.starts);
const idleSeconds = Number(values.idle);

const ownNamespace = 'lockwarden-system';

interface Memory {
  readonly residentBytes: number;
  readonly heapBytes: number;
}

async function memoryOf(replica: Replica): Promise<Memory> {
  return {
    residentBytes: await metricOf(replica, 'process_resident_memory_bytes'),
    heapBytes: await metricOf(replica, 'nodejs_heap_size_used_bytes'),
  };
}

function describeMemory({ residentBytes, heapBytes }: Memory): string {
  return `resident ${mebibytes(residentBytes)}, of which heap in use ${mebibytes(heapBytes)}`;
}

function mebibytes(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(0)} MiB`;
}

/** These sizes are uncompressed, so a registry stores less. */
function describeSize(): string {
  const files = readdirSync(program, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  );
  const bytes = files.reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
  return `size: ${mebibytes(bytes)} in ${files.length} files for the program; ${imageSize()}`;
}

function imageSize(): string {
  try {
    const text = execFileSync('docker', ['image', 'inspect', '--format', '{{.Size}}', imageTag()], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return `${mebibytes(Number(text))} for ${imageTag()} with its base`;
  } catch {
    return `the image size is unknown, because no Docker engine has ${imageTag()}`;
  }
}

async function createLocks(client: KubeClient): Promise<void> {
  const now = new Date().toISOString().replace('Z', '000Z');
  const spec = { holderIdentity: 'holder', leaseDurationSeconds: 15, acquireTime: now, renewTime: now };
  for (let index = 0; index < locks; index += 1) {
    await client.request({
      method: 'POST',
      path: '/apis/coordination.k8s.io/v1/namespaces/default/leases',
      body: { metadata: { name: `lock-${index}` }, spec },
    });
  }
}

function milliseconds(all: readonly number[]): string {
  const sorted = all.toSorted((a, b) => a - b).map((each) => each.toFixed(0));
  return `${sorted[Math.floor(sorted.length / 2)] ?? ''} ms (${sorted.join(', ')})`;
}

await buildProgram(program);
console.log(describeSize());
const controlPlane = await startPlane();
try {
  const { kubeconfig, client } = controlPlane;
  const namespace = { metadata: { name: ownNamespace } };
  await client.request({ method: 'POST', path: '/api/v1/namespaces', body: namespace });
  await createLocks(client);

  const first = await startReplica({ name: 'first', kubeconfig });
  console.log(`ready, the first replica of an installation: ${milliseconds([first.readyMs])}`);
  const webhookPort = first.port;
  const replicas: Replica[] = [];
  for (let start = 1; start <= starts; start += 1) {
    const replica = await startReplica({ name: `replica-${start}`, kubeconfig, webhookPort });
    replicas.push(replica);
    await stopReplica(replica, 'SIGKILL');
  }
  const took = milliseconds(replicas.map(({ readyMs }) => readyMs));
  const busy = milliseconds(replicas.map(({ processorMs }) => processorMs));
  console.log(`ready, an additional replica: ${took}, CPU time ${busy}`);

  const second = await startReplica({ name: 'second', kubeconfig, webhookPort });
  await sleep(idleSeconds * 1_000);
  const memory = { leader: await memoryOf(first), another: await memoryOf(second) };
  const idle = `idle for ${idleSeconds} s with ${locks} locks`;
  console.log(`${idle}, the leader: ${describeMemory(memory.leader)}`);
  console.log(`${idle}, another replica: ${describeMemory(memory.another)}`);
  await writeResult('image', {
    locks,
    idleSeconds,
    memory,
    firstReadyMs: first.readyMs,
    starts: replicas.map(({ readyMs, processorMs }) => ({ readyMs, processorMs })),
  });
  await Promise.all([first, second].map((each) => stopReplica(each, 'SIGKILL')));
} finally {
  await controlPlane.stop();
}
