/** Sets up namespaces that have lockwarden's webhook but not the dead man's switch, which skips namespaces with an Audit policy. */
import { setTimeout as sleep } from 'node:timers/promises';

import type { KubeClient } from '../../src/api-server/client.ts';
import { until } from '../../src/runtime/until.ts';
import { standInNames } from '../../src/enforcement/stand-in/policies.ts';
import { failureOf } from '../../test/unit/api-server/support/cluster.ts';

const binding = `/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/${standInNames.locks}`;
const { signal } = new AbortController();

/** Creates an Audit policy, as soon as the API server serves the CRD. */
export async function auditOnly(client: KubeClient, namespace: string): Promise<void> {
  const path = `/apis/lockwarden.dev/v1alpha1/namespaces/${namespace}/lockpolicies`;
  const body = {
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockPolicy',
    metadata: { name: 'a' },
    spec: { enforcement: 'Audit' },
  };
  const write = async (): Promise<true | null> =>
    (await failureOf(client.request({ method: 'POST', path, body }))) === null ? true : null;
  await until(write, { what: 'the API server takes a LockPolicy', timeoutMs: 30_000, signal });
}

/** Resolves once the leader has excluded the namespaces from the switch, and the API server has loaded that change. */
export async function untilSwitchSkips(client: KubeClient, namespaces: readonly string[]): Promise<void> {
  const check = async (): Promise<true | null> => {
    if ((await failureOf(client.request({ method: 'GET', path: binding }))) !== null) return null;
    const { body } = await client.request({ method: 'GET', path: binding });
    const text = JSON.stringify(body);
    return namespaces.every((namespace) => text.includes(`"${namespace}"`)) ? true : null;
  };
  await until(check, { what: 'the switch follows the policies', timeoutMs: 30_000, signal });
  // An API server loads admission policies within a second.
  await sleep(2_000);
}
