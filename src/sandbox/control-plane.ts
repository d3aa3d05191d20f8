/**
 * The embedded control plane: an etcd and a kube-apiserver on loopback ports, in a temporary folder, for one demo or one
 * test run. It has no controllers, scheduler or kubelets, so objects stay as they were written.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { objectPath } from '../kube-client/paths.ts';
import { namespaces } from '../kube-client/resources.ts';
import { messageOf } from '../runtime/errors.ts';
import { createComponent, type ControlPlaneComponent } from './component.ts';
import type { ControlPlaneBinaries } from './control-plane-binaries.ts';
import { createCredentials, type ControlPlaneCredentials } from './credentials.ts';
import { freePorts, loopbackAddress } from './free-port.ts';
import { formatKubeconfig } from './kubeconfig.ts';
import { sandboxClusterName } from './names.ts';
import { removeFolderOnExit } from './parent-watch.ts';
import { apiserverFlags, etcdFlags } from './server-flags.ts';
import { retryOnConflict } from '../kube-client/retry-on-conflict.ts';

export interface ControlPlaneOptions {
  readonly binaries: ControlPlaneBinaries;
  /** Environment variables for etcd. etcd reads each `ETCD_*` variable as a flag, but only warns of one that it does not know. */
  readonly etcdEnv?: Readonly<Record<string, string>>;
  /** More flags for kube-apiserver, which override the defaults. */
  readonly apiserverFlags?: readonly string[];
}

/** A running etcd and kube-apiserver, and what a client needs to reach them. */
export interface ControlPlane {
  /** The path of the administrator's kubeconfig (mode 0600). */
  readonly kubeconfig: string;
  /** The API server's URL. */
  readonly server: string;
  /** The API server's CA certificate, as PEM. */
  readonly authority: string;
  /** The version of kube-apiserver, such as `1.36.3`. */
  readonly version: string;
  /** The flags that kube-apiserver runs with. A test can append overrides to start a second API server on the same etcd. */
  readonly apiserverFlags: readonly string[];
  readonly apiserver: ControlPlaneComponent;
  readonly etcd: ControlPlaneComponent;
  /** Stops both processes, and deletes the temporary folder. May be called more than once. */
  stop(): Promise<void>;
}

/** LIMIT: another process may take a chosen port before it is bound. That is rare, so three failures in a row have another cause. */
const attempts = 3;
/** LIMIT: a response over loopback takes milliseconds, so a readiness request that hangs for this long is repeated. */
const probeTimeoutMs = 2_000;

/**
 * Starts etcd and kube-apiserver, and resolves once the API server is ready.
 *
 * @throws LockwardenError `ToolFailed`, with the last lines of the process that failed.
 */
export function startControlPlane(options: ControlPlaneOptions): Promise<ControlPlane> {
  const isPortTaken = (error: unknown): boolean => messageOf(error).includes('address already in use');
  return retryOnConflict(() => startOnce(options), isPortTaken, attempts - 1);
}

async function startOnce(options: ControlPlaneOptions): Promise<ControlPlane> {
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-'));
  const cancelRemoval = removeFolderOnExit(folder);
  let plane: Omit<ControlPlane, 'stop'> | undefined;
  const stop = async (): Promise<void> => {
    await plane?.apiserver.stop();
    await plane?.etcd.stop();
    await rm(folder, { recursive: true, force: true });
    cancelRemoval();
  };
  try {
    plane = await configure(folder, options);
    await plane.etcd.start();
    await plane.apiserver.start();
    return { ...plane, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function configure(
  folder: string,
  { binaries, etcdEnv, apiserverFlags: extraFlags = [] }: ControlPlaneOptions,
): Promise<Omit<ControlPlane, 'stop'>> {
  const credentials = await createCredentials(folder);
  const { authority, admin } = credentials;
  const ports = await freePorts(3);
  const [server = '', etcdUrl = '', peerUrl = ''] = ports.map((port) => `https://${loopbackAddress}:${port}`);

  const kubeconfig = join(folder, 'kubeconfig');
  const content = formatKubeconfig({ name: sandboxClusterName, server, authority, user: admin });
  await writeFile(kubeconfig, content, { mode: 0o600 });

  const args = [...apiserverFlags(folder, server, etcdUrl), ...extraFlags];

  const etcd = createComponent({
    name: 'etcd',
    command: binaries.etcd,
    args: etcdFlags(folder, etcdUrl, peerUrl),
    cwd: folder,
    env: {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD_'))),
      ...etcdEnv,
    },
    // etcd 3.4, the version on conda-forge, does not serve `/readyz`.
    isReady: () => answersOk(`${etcdUrl}/health`, credentials),
  });
  const apiserver = createComponent({
    name: 'kube-apiserver',
    command: binaries.kubeApiserver,
    args,
    cwd: folder,
    env: process.env,
    // The API server creates the namespace `default` only after `/readyz` succeeds.
    isReady: async () =>
      (await answersOk(`${server}/readyz`, credentials)) &&
      answersOk(`${server}${objectPath({ ...namespaces, name: 'default' })}`, credentials),
  });
  const { version } = binaries;
  return { kubeconfig, server, authority, version, apiserverFlags: args, etcd, apiserver };
}

function answersOk(url: string, { authority, admin }: ControlPlaneCredentials): Promise<boolean> {
  const tls = { ca: authority, cert: admin.certificate, key: admin.key, rejectUnauthorized: true };
  return new Promise((resolve) => {
    // `agent: false` leaves no connection pool to close.
    get(url, { ...tls, agent: false, signal: AbortSignal.timeout(probeTimeoutMs) })
      .on('response', (response) => resolve(response.resume().statusCode === 200))
      .on('error', () => resolve(false));
  });
}
