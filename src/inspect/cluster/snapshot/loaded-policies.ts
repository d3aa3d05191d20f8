/** The policies that a command has read, with their statuses. Pure. */
import type { KubeError } from '../../../kube-client/errors.ts';
import type { Owner } from '../../../kube-client/owner.ts';
import type { Enforcement } from '../../../core/reasons.ts';
import type { PolicyStatus } from '../../../policy/api.ts';
import type { PolicyRef } from '../../../policy/policy-ref.ts';
import type { StoredPolicy } from '../../../policy/group.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { isPolicyOfTest } from '../../../policy/test-namespaces.ts';
import type { LabelSource } from './mode-source.ts';

export interface LoadedPolicies {
  readonly store: PolicyStore;
  readonly statuses: readonly ReportedPolicyStatus[];
  /** The failed requests. If there are any, `store` may be incomplete. */
  readonly errors: readonly KubeError[];
  /** Why the LockPolicies could not be listed. A team may list those, although it is denied the ClusterLockPolicies. */
  readonly lockPoliciesError?: KubeError | undefined;
  /** The kinds whose CRD is missing. */
  readonly unservedKinds?: readonly PolicyRef['kind'][];
  /** The tool that sets the default enforcement, with the label or else with the flag. */
  readonly defaultOwner?: Owner | null;
  /** Where the label comes from, if it is there and no tool sets it. */
  readonly labelSource?: LabelSource | null;
  /** The replicas' `--enforcement`, which the label overrides. */
  readonly enforcementFlag?: Enforcement;
  /** The webhook configuration could not be read, so `store` may include kinds of lock that the installation excludes. */
  readonly mayBeLeasesOnly?: boolean;
}

export const policiesUnreadMessage = 'what policies say is not complete';

/** The stored policies, without the copies that `lockwarden test --cluster` has made, which affect no real lock. */
export function realPoliciesIn(store: PolicyStore): readonly StoredPolicy[] {
  const ofTests = [...store.namespaces].filter((name) => store.standsFor(name) !== null);
  return [...store.policies].filter(({ ref }) => !ofTests.some((name) => isPolicyOfTest(ref, name)));
}

/** Names a policy for advice to edit it, with the place where an edit lasts if a tool manages it. */
export function policyToEdit({ statuses }: Pick<LoadedPolicies, 'statuses'>, policy: string): string {
  const owner = statuses.find((each) => each.policy === policy)?.owner ?? null;
  return owner === null ? policy : `${policy} (in ${owner.source})`;
}

/**
 * Whether lockwarden lacks the permission to release locks in a namespace. Only lockwarden can check its own permissions, so it reports
 * this in the status of policies.
 */
export function isReleaseDenied({ statuses }: LoadedPolicies, namespace: string): boolean {
  return statuses.some(({ releaseDeniedIn }) => releaseDeniedIn.includes(namespace));
}

/** When each policy's checks last changed, by the policy's name as `describePolicy` gives it. */
export function policyChangesIn({ statuses }: Pick<LoadedPolicies, 'statuses'>): ReadonlyMap<string, number> {
  return new Map(statuses.map(({ policy, changedMs }) => [policy, changedMs]));
}

export interface ReportedPolicyStatus {
  readonly policy: string;
  readonly owner: Owner | null;
  readonly generation: number;
  readonly createdMs: number | null;
  /** When the policy's checks last changed. Infinity if its status does not say so yet. */
  readonly changedMs: number;
  readonly conditions: NonNullable<PolicyStatus['conditions']>;
  readonly releaseDeniedIn: readonly string[];
}
