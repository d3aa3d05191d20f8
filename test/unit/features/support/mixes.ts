/** Shows a write to each pairing of one version's admission policies with another version's bindings. */
import type { JsonObject } from '../../../../src/general/json.ts';
import { namespaceNameLabel } from '../../../../src/policy/selector.ts';
import { isAdmissionPolicy, isBinding } from '../../../../src/webhook/registration/admission-paths.ts';
import { rejectionByPolicies } from '../../../simulation/api-server/admission.ts';
import type { Attempt } from '../../../simulation/api-server/api-server.ts';
import type { Cache } from '../../../simulation/api-server/cache.ts';

export type Versions = Readonly<Record<string, readonly JsonObject[]>>;

interface Write extends Pick<Attempt, 'namespace' | 'name' | 'object' | 'oldObject'> {
  readonly kind: string;
  readonly dryRun?: boolean;
  readonly userInfo?: JsonObject;
}

/** `parameter` is the Lease that the bindings name; null if the API server has not loaded it. */
export function rejectingPairs(
  versions: Versions,
  write: Write,
  parameter: JsonObject | null,
): readonly string[] {
  const { kind, dryRun = false, userInfo = { username: 'bob', groups: [] } } = write;
  const group = kind === 'Lease' ? 'coordination.k8s.io' : '';
  const resource = { group, version: 'v1', kind, plural: `${kind.toLowerCase()}s` };
  const attempt = { ...write, resource, subresource: '', dryRun, caller: { userInfo } } as unknown as Attempt;
  const namespace = { metadata: { labels: { [namespaceNameLabel]: write.namespace } } };
  const get = (wanted: string) => (wanted === 'Lease' ? parameter : namespace);
  const cache = { get, list: () => [] } as unknown as Cache;
  return Object.entries(versions).flatMap(([ofPolicies, first]) =>
    Object.entries(versions).flatMap(([ofBindings, second]) => {
      const loaded = {
        webhooks: [],
        policies: first.filter(isAdmissionPolicy),
        bindings: second.filter(isBinding),
      };
      const rejection = rejectionByPolicies(attempt, loaded, cache);
      return rejection === null ? [] : `${ofPolicies} policy, ${ofBindings} binding`;
    }),
  );
}
