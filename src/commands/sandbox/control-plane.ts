/**
 * The embedded control plane: an etcd and a kube-apiserver on loopback ports, in a temporary folder, for one demo or one
 * test run. It has no controllers, scheduler or kubelets, so objects stay as they were written.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { objectPath } from '../../api-server/paths.ts';
import { namespaces } from '../../api-server/resources.ts';
import { messageOf } from '../../runtime/errors.ts';
import { createControlPlaneComponent, type ControlPlaneComponent } from './component.ts';
import type { ControlPlaneBinaries } from './control-plane-binaries.ts';
import { createCredentials, type Credentials } from './credentials.ts';
import { freePorts, loopback } from './free-port.ts';
import { formatKubeconfig } from './kubeconfig.ts';
import { removeFolderOnExit } from './parent-watch.ts';
import { apiserverFlags, etcdFlags, lockAuditPolicy } from './server-flags.ts';

export interface StartControlPlaneOptions {
  readonly binaries: ControlPlaneBinaries;
  /** Writes an audit log of requests and answers about Leases, ConfigMaps and Endpoints. */
  readonly audit?: boolean;
  /** Variables for etcd, which treats each `ETCD_*` as a flag, and only warns of one that its version lacks. */
  readonly etcdEnv?: Readonly<Record<string, string>>;
  /** Flags for kube-apiserver, which override the sandbox's own. */
  readonly apiserverFlags?: readonly string[];
}

export interface ControlPlane {
  /** Path of the administrator's kubeconfig (mode 0600). */
  readonly kubeconfig: string;
  /** URL of the API server. */
  readonly server: string;
  /** The API server's CA certificate, as PEM text. */
  readonly authority: string;
  /** Version of kube-apiserver, such as `1.36.3`. */
  readonly version: string;
  /** Path of the audit log, if one was requested. It has one JSON event per line. */
  readonly auditLog: string | null;
  /** The API server's flags. Add overrides to start a second API server next to it. */
  readonly apiserverFlags: readonly string[];
  readonly apiserver: ControlPlaneComponent;
  readonly etcd: ControlPlaneComponent;
  /** Ends both processes and removes every file. May be called more than once. */
  stop(): Promise<void>;
}

/**
 * LIMIT: the start is repeated if another process takes a port between choosing and binding it.
 * That is rare, so three failures in a row have another cause.
 */
const attempts = 3;
/** LIMIT: a loopback response takes milliseconds. A readiness probe that hangs is repeated. */
const probeTimeoutMs = 2_000;

/**
 * Starts a control plane and resolves once the API server is ready and has its own namespaces.
 *
 * @throws LockwardenError `ToolFailed`, with the last lines of the process that failed.
 */
export async function startControlPlane(options: StartControlPlaneOptions): Promise<ControlPlane> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await startOnce(options);
    } catch (error) {
      if (attempt === attempts || !messageOf(error).includes('address already in use')) throw error;
    }
  }
}

async function startOnce(options: StartControlPlaneOptions): Promise<ControlPlane> {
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
  { binaries, audit = false, etcdEnv, apiserverFlags: extraFlags = [] }: StartControlPlaneOptions,
): Promise<Omit<ControlPlane, 'stop'>> {
  const credentials = await createCredentials(folder);
  const { authority, admin } = credentials;
  const ports = await freePorts(3);
  const [server = '', etcdUrl = '', peerUrl = ''] = ports.map((port) => `https://${loopback}:${port}`);

  const kubeconfig = join(folder, 'kubeconfig');
  const content = formatKubeconfig({ name: 'lockwarden-sandbox', server, authority, user: admin });
  await writeFile(kubeconfig, content, { mode: 0o600 });

  const auditPolicy = join(folder, 'audit-policy.yaml');
  await writeFile(auditPolicy, lockAuditPolicy);
  const auditLog = audit ? join(folder, 'audit.log') : null;
  const args = apiserverFlags(folder, server, etcdUrl);
  if (auditLog !== null) args.push(`--audit-policy-file=${auditPolicy}`, `--audit-log-path=${auditLog}`);
  args.push(...extraFlags);

  const etcd = createControlPlaneComponent({
    name: 'etcd',
    command: binaries.etcd,
    args: etcdFlags(folder, etcdUrl, peerUrl),
    cwd: folder,
    env: {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD_'))),
      ...etcdEnv,
    },
    // etcd 3.4, which conda-forge has, does not serve `/readyz`.
    isReady: () => answersOk(`${etcdUrl}/health`, credentials),
  });
  const apiserver = createControlPlaneComponent({
    name: 'kube-apiserver',
    command: binaries.kubeApiserver,
    args,
    cwd: folder,
    env: process.env,
    // The API server creates its namespaces only after it is ready. Until then, writes to them would be rejected.
    isReady: async () =>
      (await answersOk(`${server}/readyz`, credentials)) &&
      answersOk(`${server}${objectPath({ ...namespaces, name: 'default' })}`, credentials),
  });
  const { version } = binaries;
  return { kubeconfig, server, authority, version, auditLog, apiserverFlags: args, etcd, apiserver };
}

function answersOk(url: string, { authority, admin }: Credentials): Promise<boolean> {
  const tls = { ca: authority, cert: admin.certificate, key: admin.key };
  return new Promise((resolve) => {
    // Each probe has its own connection, so there is no agent to close.
    get(url, { ...tls, agent: false, signal: AbortSignal.timeout(probeTimeoutMs) })
      .on('response', (response) => resolve(response.resume().statusCode === 200))
      .on('error', () => resolve(false));
  });
}
