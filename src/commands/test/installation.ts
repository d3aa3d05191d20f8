/** Reads whether lockwarden is suspended, down or audit-only, because that can make `lockwarden test --cluster` fail. */
import type { KubeClient } from '../../kube-client/client.ts';
import { describeSuspension } from '../../webhook/judge/suspension.ts';
import { systemClock } from '../../runtime/clock.ts';
import type { LockwardenHealth } from '../../inspect/cluster/health.ts';
import { findOwnNamespace } from '../../inspect/cluster/own-namespace.ts';
import { readPoliciesCollectingErrors } from '../../inspect/cluster/policies.ts';
import { readHealthOnlySnapshot } from '../../inspect/cluster/read-cluster.ts';
import type { InstallationUnderTest } from './live/cause.ts';
import { defaultLockwardenNamespace } from '../cli/command.ts';

/** @throws KubeError */
export async function readInstallationUnderTest(client: KubeClient): Promise<InstallationUnderTest> {
  const namespace = (await findOwnNamespace(client)) ?? defaultLockwardenNamespace;
  const scope = { client, clock: systemClock(), namespace, ownNamespace: namespace };
  const [{ own }, { store }] = await Promise.all([
    readHealthOnlySnapshot(scope),
    readPoliciesCollectingErrors(scope, true),
  ]);
  return {
    namespace,
    obstacle: obstacleOf(own),
    isStarting: own.state === 'Starting',
    isAuditOnly: store.enforcement !== 'Deny',
  };
}

function obstacleOf({ suspension, obstacle }: LockwardenHealth): string | null {
  if (suspension !== null)
    return `lockwarden is ${describeSuspension(suspension)}; \`lockwarden resume\` ends the suspension`;
  if (obstacle === null || obstacle.kind === 'Unread' || obstacle.isUnprovable === true) return null;
  return `lockwarden does not answer: ${obstacle.why}; see \`lockwarden status\``;
}
