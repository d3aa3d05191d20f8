/** The ways in which an administrator lets thefts pass. Each returns the function that undoes it. */
import { objectPath } from '../../../../src/kube-client/paths.ts';
import { apiVersion } from '../../../../src/policy/api.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../../src/webhook/judge/suspension.ts';
import type { Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, own, ownNamespace } from '../../../support/inspect/installed.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';

type Undo = () => void;

export function makeAuditOnly({ objects }: Cluster): Undo {
  const metadata = metadataOf(ownNamespace);
  objects.set(own, { metadata: { ...metadata, labels: { [enforcementLabel]: 'Audit' } } });
  return () => void objects.set(own, { metadata });
}

function addAuditPolicy({ lists }: Cluster): Undo {
  const path = `/apis/${apiVersion}/namespaces/team/lockpolicies`;
  const metadata = { ...metadataOf('mild'), namespace: 'team' };
  lists.set(path, [{ apiVersion, kind: 'LockPolicy', metadata, spec: { enforcement: 'Audit' } }]);
  return () => lists.set(path, []);
}

export const suspendedByAlex = 'suspended by alex since 2026-03-01T11:00:00Z, until 2026-03-01T13:00:00Z';

/** Suspends a namespace, or else the cluster. */
export function suspendNamespace({ objects }: Cluster, namespace?: string): Undo {
  const path = objectPath(suspensionPlace(ownNamespace, namespace));
  const asked = { namespace, by: 'alex', reason: '<b>drill</b>', until: '2026-03-01T13:00:00Z' };
  const { metadata, ...binding } = suspensionRoleBinding(ownNamespace, asked);
  const stored = { ...metadataOf('suspension'), ...metadata, creationTimestamp: '2026-03-01T11:00:00Z' };
  objects.set(path, { ...binding, metadata: stored });
  return () => objects.delete(path);
}

function turnOff({ objects }: Cluster): Undo {
  objects.delete(ownWebhookConfigurationApiPath);
  return () => install({ objects });
}

/** Each change, with what the page of the lock team/orders then says. */
export const changes: readonly (readonly [
  name: string,
  change: (cluster: Cluster) => Undo,
  shown: RegExp,
])[] = [
  ['the mode', makeAuditOnly, /· audit only/],
  ['a policy', addAuditPolicy, /· audit only/],
  ['a suspension', suspendNamespace, /Not protected\s*suspended by alex.*drill/],
  [
    'a suspension of the namespace',
    (cluster) => suspendNamespace(cluster, 'team'),
    /team\s*suspended by alex.*drill/,
  ],
  ['a deleted webhook configuration', turnOff, /Not protected/],
];
