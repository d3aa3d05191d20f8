/** The state that `kind:up` stores for `test:kind` and `kind:down`. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemErrorCodeOf } from '../../src/runtime/errors.ts';
import { root } from './engine.ts';

export interface ClusterState {
  readonly cluster: string;
  /** Path of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** Variables to add to the caller's environment: `DOCKER_HOST`, `PATH`, `KUBECONFIG`. */
  readonly env: Readonly<Record<string, string>>;
  /** The lab that `kind:up` started and `kind:down` must stop, if any. */
  readonly lab: string | null;
  /** Whether `kind:up` created the cluster, so that `kind:down` must delete it. */
  readonly isOwnCluster: boolean;
  readonly images: { readonly lockwarden: string; readonly next: string; readonly elector: string };
}

export const stateFolder = join(root, '.kind');
const file = join(stateFolder, 'state.json');

/** The cluster that was brought up from this checkout, or null. */
export async function readState(): Promise<ClusterState | null> {
  try {
    return JSON.parse(await readFile(file, 'utf8')) as ClusterState;
  } catch (error) {
    if (systemErrorCodeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

export async function writeState(state: ClusterState): Promise<void> {
  await mkdir(stateFolder, { recursive: true });
  await writeFile(file, JSON.stringify(state, null, 2));
}

export async function forgetState(): Promise<void> {
  await rm(stateFolder, { recursive: true, force: true });
}
