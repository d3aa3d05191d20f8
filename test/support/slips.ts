/** Applies a policy or a fence as users' tools do. Each resolves to what the tool has printed, and rejects if it has failed. */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { apiVersion } from '../../src/policy/api.ts';
import { helm } from '../../tools/helm.ts';

export interface Declaration {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec: object;
}

export type Tool = (kubeconfig: string, object: Declaration) => Promise<string>;

/** A ClusterLockPolicy under which thefts pass. */
export function auditing(name: string, spec: object): Declaration {
  return {
    apiVersion,
    kind: 'ClusterLockPolicy',
    metadata: { name },
    spec: { enforcement: 'Audit', ...spec },
  };
}

export async function kubectl(kubeconfig: string, args: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)('kubectl', [`--kubeconfig=${kubeconfig}`, ...args]);
  running.child.stdin?.end(input);
  return (await running).stdout;
}

export function byKubectl(...args: readonly string[]): Tool {
  return (kubeconfig, object) => kubectl(kubeconfig, [...args, '-f', '-'], JSON.stringify(object));
}

/** Helm on the client's side, with a chart that has only this object. The release is named after the object. */
export const byHelm: Tool = async (kubeconfig, object) => {
  const { name } = object.metadata;
  const chart = await mkdtemp(join(tmpdir(), 'chart-'));
  try {
    await mkdir(join(chart, 'templates'));
    await writeFile(join(chart, 'Chart.yaml'), JSON.stringify({ apiVersion: 'v2', name, version: '1.0.0' }));
    await writeFile(join(chart, 'templates/object.yaml'), JSON.stringify(object));
    // Helm 3 has no other side, and no such flag.
    const side = (await helm('version', '--short')).startsWith('v3') ? [] : ['--server-side=false'];
    return await helm(
      'upgrade',
      '--install',
      name,
      chart,
      '-n=default',
      ...side,
      `--kubeconfig=${kubeconfig}`,
    );
  } finally {
    await rm(chart, { recursive: true, force: true });
  }
};
