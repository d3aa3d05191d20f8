/** Finds the fields in which an object that lockwarden owns differs from its desired state. */
import type { KubeObject, WebhookConfiguration } from '../../kube-client/objects.ts';
import { isObject } from '../../general/json.ts';
import { keyOwnerLabel } from './call-key.ts';

/** LIMIT: more paths would overload a log line, and mean that nearly all differ. */
const pathsMax = 20;

/**
 * The paths of the fields in which a webhook configuration differs from the desired one; empty if no write is needed.
 *
 * lockwarden owns all of `webhooks`. Additions count as drift too, because an extra webhook or selector could disable the checks. `desired`
 * spells out the API server's defaults. In the metadata, only the desired labels are compared, so other tools may add their own.
 */
export function webhookDrift(
  actual: WebhookConfiguration | null | undefined,
  desired: WebhookConfiguration,
): readonly string[] {
  const paths = differences(actual?.webhooks ?? [], desired.webhooks ?? [], 'webhooks');
  // The key's label is worth no write of its own. A new object lacks it, because its UID was not known yet.
  const labels = labelDrift(actual, desired).filter((path) => !path.includes(keyOwnerLabel));
  return [...labels, ...paths].slice(0, pathsMax);
}

type WithSpec = KubeObject & { readonly spec?: object };

/**
 * The paths at which an object's spec and labels differ from the desired ones. lockwarden owns the whole `spec`, so `desired` must spell
 * out all non-empty API server defaults.
 */
export function specDrift(actual: WithSpec | null | undefined, desired: WithSpec): readonly string[] {
  const paths = differences(actual?.spec ?? {}, desired.spec ?? {}, 'spec');
  return [...labelDrift(actual, desired), ...paths].slice(0, pathsMax);
}

function labelDrift(actual: KubeObject | null | undefined, desired: KubeObject): string[] {
  return Object.entries(desired.metadata?.labels ?? {})
    .filter(([key, value]) => (actual?.metadata?.labels?.[key] ?? '') !== value)
    .map(([key]) => `metadata.labels[${key}]`);
}

function* differences(actual: unknown, desired: unknown, path: string): Generator<string> {
  if (Array.isArray(actual) && Array.isArray(desired)) {
    for (let index = 0; index < Math.max(actual.length, desired.length); index += 1)
      yield* differences(actual[index], desired[index], `${path}[${index}]`);
  } else if (isObject(actual) && isObject(desired)) {
    for (const key of new Set([...Object.keys(desired), ...Object.keys(actual)]))
      yield* differences(actual[key], desired[key], `${path}.${key}`);
  } else if (actual !== desired && !(isEmpty(actual) && isEmpty(desired))) yield path;
}

/**
 * Whether a value is absent, or an empty list or object. Empty values count as equal, because the API server omits an empty list, and may
 * return an empty object that was not sent.
 */
function isEmpty(value: unknown): boolean {
  if (value == null) return true;
  return Array.isArray(value) ? value.length === 0 : isObject(value) && Object.keys(value).length === 0;
}
