/** Reads and writes the secret key in the paths of the webhook configuration, by which replicas recognise API servers. Pure. */
import { callKeyIn } from '../../core/names/call-path.ts';
import type { Webhook, WebhookConfiguration } from '../../kube-client/objects.ts';

/** The label with the UID of the object for which the key was made. It tells a copy, as from a backup, from the original. */
export const keyOwnerLabel = 'lockwarden.dev/key-of';

/** The key in the paths of the entries. Null if none has one. */
export function storedCallKeyOf(configuration: WebhookConfiguration | null): string | null {
  const keys = (configuration?.webhooks ?? []).map(({ clientConfig }) =>
    callKeyIn(clientConfig?.url ?? clientConfig?.service?.path ?? ''),
  );
  return keys.find((key) => key !== null) ?? null;
}

export function isKeyOfAnotherObject(configuration: WebhookConfiguration | null): boolean {
  const { uid, labels } = configuration?.metadata ?? {};
  return (labels?.[keyOwnerLabel] ?? uid) !== uid;
}

/**
 * Appends the key to the path of each entry that fails open. `uid` is that of the stored object, if there is one.
 * INVARIANT: an entry that fails closed never has the key, because the API server shows its URL to the writer when a call fails.
 */
export function withCallKey(desired: WebhookConfiguration, key: string, uid?: string): WebhookConfiguration {
  const labels = { ...desired.metadata?.labels, ...(uid !== undefined && { [keyOwnerLabel]: uid }) };
  const webhooks = (desired.webhooks ?? []).map((entry) =>
    entry.failurePolicy === 'Ignore' ? withPathEnd(entry, `/${key}`) : entry,
  );
  return { ...desired, metadata: { ...desired.metadata, labels }, webhooks };
}

function withPathEnd(entry: Webhook, end: string): Webhook {
  const { url = '', service } = entry.clientConfig ?? {};
  const address =
    service === undefined
      ? { url: url + end }
      : { service: { ...service, path: (service.path ?? '') + end } };
  return { ...entry, clientConfig: { ...entry.clientConfig, ...address } };
}
