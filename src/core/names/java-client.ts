/** Recognises the locks of the official Java client, which need a release of their own. */
import type { LockState } from '../lock.ts';

/** From the client's default user agent, and Spring's. manifests/components/failover/release-only.yaml has them too. */
const javaManagers = ['Kubernetes Java Client', 'Spring-Cloud-Kubernetes-Application'];

/** A deleted lock no longer shows its client, so the webhook tells `lockwarden release`. INVARIANT: the command compares the whole text. */
export const javaClientWarning = 'lockwarden: the official Java client held this lock';

export function isOfJavaClient(state: LockState | null): boolean {
  const entries = state?.stamps.entries ?? [];
  return entries.some(
    (each) => javaManagers.includes(each.manager) && (each.ownsHolder || each.ownsRenewTime),
  );
}
