/** Unregisters the webhook when a standalone process stops. */
import { defaultRequestTimeoutMs } from '../../kube-client/client.ts';
import type { ObjectReconciler } from '../../kube-client/object-reconciler.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { storedCallKeyOf, withCallKey } from '../registration/call-key.ts';
import { webhookDrift } from '../registration/webhook-drift.ts';

/**
 * Deletes the configuration if this process created it, and otherwise empties its webhooks. False if there is none, or another lockwarden
 * has written it.
 *
 * @throws KubeError; `aborted` if `signal` aborts
 */
export async function removeWebhook(
  reconciler: ObjectReconciler<WebhookConfiguration>,
  desired: WebhookConfiguration | null,
  signal: AbortSignal,
): Promise<boolean> {
  // Both versions count, because a write without a response may have been stored.
  const ours = [desired, reconciler.applied].filter((each) => each !== null);
  if (ours.length === 0) return false;
  const found = { isOurs: false };
  const isCreatedHere = (stored: WebhookConfiguration): boolean => {
    const key = storedCallKeyOf(stored) ?? '';
    found.isOurs = ours.some((each) =>
      webhookDrift(stored, withCallKey(each, key)).every((path) => !path.includes('.clientConfig')),
    );
    return found.isOurs && reconciler.isCreator(stored);
  };
  if (await reconciler.remove(isCreatedHere, signal)) return true;
  if (!found.isOurs) return false;
  const writeTimeoutMs = (): number => defaultRequestTimeoutMs;
  await reconciler.keep({ ...ours[0], webhooks: [] }, { signal, writeTimeoutMs, mayCreate: false });
  return true;
}
