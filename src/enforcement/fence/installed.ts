/** Reads fences back from the admission policies and bindings that a cluster has, whoever applied them. Pure. */
import { enforcements } from '../../core/reasons.ts';
import { listAt, objectAt, textAt } from '../../core/locks/json.ts';
import type { FenceEntry, LockFence } from './api.ts';
import { runOutRenewalIn } from './expressions.ts';
import { gapsOf } from './gaps.ts';
import { isIdentityOf, podNameMax, podPattern } from './pods.ts';
import type { Served } from './served.ts';

export interface InstalledFence extends LockFence {
  /** The pattern in its policy. Earlier releases wrote another one for long names. */
  readonly identities: string;
  /** The renew time that its policy knows to have run out. */
  readonly runOutRenewal: string | undefined;
}

/** Selects the policies and bindings of fences. */
export const fenceSelector = 'app.kubernetes.io/component=fence';

/** A policy without a binding, or a binding without a policy, refuses nothing and gives no fence. */
export function installedFences(
  policies: readonly unknown[],
  bindings: readonly unknown[],
): readonly InstalledFence[] {
  const byPolicy = Map.groupBy(bindings, (binding) => textAt(binding, 'spec', 'policyName'));
  return policies.flatMap((policy) => {
    const own = byPolicy.get(textAt(policy, 'metadata', 'name')) ?? [];
    // Bindings that are left over from an earlier version of the fence may differ in their lock or their enforcement.
    const versions = Map.groupBy(own, (binding) =>
      JSON.stringify([objectAt(binding, 'spec', 'paramRef'), listAt(binding, 'spec', 'validationActions')]),
    );
    return [...versions.values()].flatMap((group) => fenceOf(policy, group) ?? []);
  });
}

/** Whether the fence is known to refuse this pod's writes to all of its resources once another pod of the workload holds the lock. */
export function refusesPod(
  fence: InstalledFence,
  pod: { readonly name: string; readonly serviceAccount: string; readonly identity: string },
  served: Served,
): boolean {
  const { name, serviceAccount, identity } = pod;
  const holder = { identity, username: `system:serviceaccount:${fence.namespace}:${serviceAccount}` };
  return (
    fence.enforcement === 'Deny' &&
    name.length <= podNameMax &&
    isIdentityOf(name, identity) &&
    new RegExp(podPattern(fence.candidates.workload ?? '')).test(name) &&
    fence.writes.every(({ apiGroups = [''] }) => apiGroups.every((group) => served.has(group))) &&
    gapsOf(fence, { served, holder }).every(({ isFault }) => !isFault)
  );
}

function fenceOf(policy: unknown, bindings: readonly unknown[]): InstalledFence | null {
  const conditions = listAt(policy, 'spec', 'matchConditions').map((each) => textAt(each, 'expression'));
  const find = (pattern: RegExp): readonly string[] => pattern.exec(conditions.join('\n'))?.slice(1) ?? [];
  const [namespace, serviceAccount] = find(/username == 'system:serviceaccount:([^:']+):([^:']+)'/);
  const [identities, workload] = find(/\bh\.matches\('(\^([-a-z0-9[\].]+)-\([^']+)'\)/);
  const [, name] = /^lockwarden-fence-[^.]+\.(.+)$/.exec(textAt(policy, 'metadata', 'name')) ?? [];
  const [first] = bindings;
  const actions = listAt(first, 'spec', 'validationActions');
  const enforcement = enforcements.find((each) => actions.includes(each));
  if (
    name === undefined ||
    serviceAccount === undefined ||
    identities === undefined ||
    enforcement === undefined
  )
    return null;
  if (namespace !== textAt(first, 'spec', 'paramRef', 'namespace')) return null;
  return {
    name,
    namespace,
    lock: textAt(first, 'spec', 'paramRef', 'name'),
    candidates: { serviceAccount, workload: workload?.replaceAll('[.]', '.') },
    writes: bindings.flatMap((binding) => entriesOf(policy, binding)),
    enforcement,
    identities,
    runOutRenewal: runOutRenewalIn(policy),
  };
}

function entriesOf(policy: unknown, binding: unknown): readonly FenceEntry[] {
  const match = objectAt(binding, 'spec', 'matchResources');
  const own = listAt(match, 'resourceRules');
  const [requirement] = listAt(match, 'namespaceSelector', 'matchExpressions');
  const labels = Object.entries(objectAt(match, 'objectSelector', 'matchLabels'));
  return (own.length > 0 ? own : listAt(policy, 'spec', 'matchConstraints', 'resourceRules')).map((rule) => ({
    apiGroups: listAt(rule, 'apiGroups').map(String),
    resources: [...new Set(listAt(rule, 'resources').map((each) => String(each).replace(/\/.*/, '')))],
    ...(requirement !== undefined && { namespaces: listAt(requirement, 'values').map(String) }),
    ...(labels.length > 0 && {
      objects: Object.fromEntries(labels.map(([key, value]) => [key, String(value)])),
    }),
  }));
}
