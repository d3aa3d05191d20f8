/** Recognises the locks of the official Java client, which need a release of their own. */
import type { LockState } from '../lock.ts';

/** From the client's default user agent. manifests/components/failover/release-only.yaml has it too. */
const javaManager = 'Kubernetes Java Client';

/** A deleted lock no longer shows its client, so the webhook tells `lockwarden release`. INVARIANT: the command compares the whole text. */
export const javaClientWarning = 'lockwarden: the official Java client held this lock';

export function isOfJavaClient(state: LockState | null): boolean {
  const entries = state?.stamps.entries ?? [];
  return entries.some((each) => each.manager === javaManager && (each.ownsHolder || each.ownsRenewTime));
}
