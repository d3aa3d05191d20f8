/** Recognises the locks of the official Java client, which need a release of their own. */
import { isKubectl } from '../holder/running-election.ts';
import type { LockState } from '../lock.ts';

/** From the client's default user agent, and Spring's. manifests/components/failover/release-only.yaml has them too. */
const javaManagers = ['Kubernetes Java Client', 'Spring-Cloud-Kubernetes-Application'];

/** A deleted lock no longer shows its client, so the webhook tells `lockwarden release`. INVARIANT: the command compares the whole text. */
export const javaClientWarning = 'lockwarden: the official Java client held this lock';

export function isOfJavaClient(state: LockState | null): boolean {
  const entries = state?.stamps.entries ?? [];
  const owners = entries.filter(
    (each) => (each.ownsHolder || each.ownsRenewTime) && !isKubectl(each.manager),
  );
  // After a person's edit, the client may own neither field.
  return (owners.length > 0 ? owners : entries).some(({ manager }) => javaManagers.includes(manager));
}
