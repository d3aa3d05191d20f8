/** A dedicated control plane for one test file. */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { inject } from 'vitest';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { startControlPlane, type ControlPlane } from '../../support/audited-plane.ts';
import { clientFor } from './requests.ts';
import { auditPolicyFor } from './permissions.ts';

export interface Cluster {
  readonly controlPlane: ControlPlane;
  /** The administrator's client. */
  readonly client: KubeClient;
}

export async function startCluster(
  options: { readonly audit?: boolean; readonly apiserverFlags?: readonly string[] } = {},
): Promise<Cluster> {
  const controlPlane = await startControlPlane({ binaries: inject('binaries'), ...options });
  return { controlPlane, client: clientFor(controlPlane.kubeconfig) };
}

/** Starts a cluster whose audit log has every request of `user`. `name` must be unique among the test files. */
export async function startAuditedCluster(name: string, user: string): Promise<Cluster> {
  // NB: the audit policy has to exist before the control plane's own folder does.
  const auditPolicy = join(dirname(inject('kubeconfig')), `audit-policy-${name}.yaml`);
  await writeFile(auditPolicy, auditPolicyFor(user));
  return startCluster({ audit: true, apiserverFlags: [`--audit-policy-file=${auditPolicy}`] });
}
