/** The embedded control plane, with the option of an audit log. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lockKinds } from '../../src/core/lock.ts';
import { lockResourcesByGroup } from '../../src/core/names/kind-names.ts';
import * as sandbox from '../../src/sandbox/control-plane.ts';
import { removeFolderOnExit } from '../../src/sandbox/parent-watch.ts';

export interface ControlPlaneOptions extends sandbox.ControlPlaneOptions {
  /** Whether to keep an audit log of writes to Leases, ConfigMaps and Endpoints, with their bodies. */
  readonly audit?: boolean;
}

export interface ControlPlane extends sandbox.ControlPlane {
  /** The path of the audit log, or null if no audit log was requested. */
  readonly auditLog: string | null;
}

/** An audit policy that logs writes to Leases, ConfigMaps and Endpoints with their bodies, and nothing else. */
const lockAuditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: RequestResponse
    verbs: [create, update, patch, delete, deletecollection]
    resources: ${JSON.stringify(lockResourcesByGroup(lockKinds))}
  - level: None
`;

export async function startControlPlane(options: ControlPlaneOptions): Promise<ControlPlane> {
  if (options.audit !== true) return { ...(await sandbox.startControlPlane(options)), auditLog: null };
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-audit-'));
  const cancelRemoval = removeFolderOnExit(folder);
  const policy = join(folder, 'audit-policy.yaml');
  await writeFile(policy, lockAuditPolicy);
  const auditLog = join(folder, 'audit.log');
  const flags = [`--audit-policy-file=${policy}`, `--audit-log-path=${auditLog}`];
  const apiserverFlags = [...flags, ...(options.apiserverFlags ?? [])];
  const plane = await sandbox.startControlPlane({ ...options, apiserverFlags });
  const stop = async (): Promise<void> => {
    await plane.stop();
    await rm(folder, { recursive: true, force: true });
    cancelRemoval();
  };
  return { ...plane, auditLog, stop };
}
