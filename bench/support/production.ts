/** The production settings that affect lockwarden's speed and memory. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

import { parse } from 'yaml';

import { locksMaxForHeap } from '../../src/webhook/judge/lock-memories.ts';
import { root } from '../../tools/image/bundle.ts';
import { environmentOf, ownDockerfile } from '../../tools/image/dockerfile.ts';

interface Deployment {
  readonly spec: {
    readonly template: {
      readonly spec: {
        readonly containers: readonly {
          readonly resources: { readonly limits: { readonly memory: string } };
        }[];
      };
    };
  };
}

/** The memory limit of `manifests/base`, in MiB: a container that takes more is killed. */
function memoryLimitMiB(): number {
  const text = readFileSync(join(root, 'manifests/base/deployment.yaml'), 'utf8');
  const { spec } = parse(text) as Deployment;
  const memory = spec.template.spec.containers[0]?.resources.limits.memory;
  const mebibytes = /^(?<number>\d+)Mi$/u.exec(memory ?? '')?.groups?.['number'];
  if (mebibytes === undefined) throw new Error(`the memory limit ${String(memory)} is not in Mi`);
  return Number(mebibytes);
}

/**
 * The heap that Node allows itself in a container with this memory limit.
 * SOURCE: https://github.com/v8/v8/blob/13.6-lkgr/src/heap/heap.cc (HeapSizeFromPhysicalMemory: a quarter, times two on 64 bits)
 */
export function heapMiBOf(limitMiB: number): number {
  return limitMiB / 2;
}

/** The limit of the manifests in MiB, doubled until a replica remembers `locks` or as many as it ever does. */
export function limitFor(locks: number): number {
  const wanted = Math.min(locks, locksMaxForHeap(Infinity));
  let limitMiB = memoryLimitMiB();
  while (locksMaxForHeap(heapMiBOf(limitMiB) * 1_024 ** 2) < wanted) limitMiB *= 2;
  return limitMiB;
}

export function productionVariables(): Readonly<Record<string, string>> {
  return environmentOf(ownDockerfile());
}
