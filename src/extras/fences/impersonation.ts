/**
 * Finds out whether the ServiceAccount of a fence's candidates may impersonate other users. Admission sees only the impersonated user, so
 * no fence can reject such a write. An answer is null if the check failed.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { create, type RequestOptions } from '../../kube-client/requests.ts';
import { subjectAccessReviews } from '../../kube-client/resources.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import type { FenceEntry, LockFence } from './api.ts';
import { serviceAccountGroups } from '../../core/holder/identity.ts';

export interface FencedServiceAccount extends Pick<LockFence, 'namespace' | 'candidates'> {
  readonly writes: readonly FenceEntry[];
}

/**
 * The permissions that allow impersonation. The last two are for constrained impersonation.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
 */
const permissions = [
  { group: '', resource: 'serviceaccounts', verb: 'impersonate' },
  { group: '', resource: 'users', verb: 'impersonate' },
  { group: 'authentication.k8s.io', resource: 'serviceaccounts', verb: 'impersonate:serviceaccount' },
  { group: 'authentication.k8s.io', resource: 'users', verb: 'impersonate:user-info' },
] as const;

/** The permissions that a RoleBinding can grant: only those for ServiceAccounts, because users belong to no namespace. */
const namespacedPermissions = permissions.filter(({ resource }) => resource === 'serviceaccounts');

type Rule = Partial<Record<'apiGroups' | 'resources' | 'verbs', readonly string[]>>;

/** Whether an RBAC rule allows impersonation. `resourceNames` are ignored: one name is enough to get past a fence. */
export function allowsImpersonation(rule: Rule, scope: 'cluster' | 'namespace'): boolean {
  const has = (values: readonly string[] | undefined, wanted: string): boolean =>
    values?.some((value) => value === wanted || value === '*') === true;
  return (scope === 'cluster' ? permissions : namespacedPermissions).some(
    ({ group, resource, verb }) =>
      has(rule.apiGroups, group) && has(rule.resources, resource) && has(rule.verbs, verb),
  );
}

export function fencedUserOf({ namespace, candidates }: FencedServiceAccount): {
  readonly user: string;
  readonly groups: readonly string[];
} {
  return {
    user: `system:serviceaccount:${namespace}:${candidates.serviceAccount}`,
    groups: serviceAccountGroups(namespace),
  };
}

/** The fence's own namespace, and those that its entries name. */
export function namespacesOfFence({ namespace, writes }: FencedServiceAccount): readonly string[] {
  return [...new Set([namespace, ...writes.flatMap((entry) => entry.namespaces ?? [])])];
}

/**
 * Asks the API server whether the candidates may impersonate.
 * LIMIT: a SubjectAccessReview is about one name or all names, so this misses a permission to impersonate only certain names, and one in a
 * namespace that the fence does not name.
 * @throws KubeError
 */
export async function checkImpersonation(
  client: KubeClient,
  fence: FencedServiceAccount,
  options?: RequestOptions,
): Promise<boolean> {
  const isAllowed = async (resourceAttributes: object): Promise<boolean> => {
    const spec = { ...fencedUserOf(fence), resourceAttributes };
    return (await create(client, subjectAccessReviews, { spec }, options)).status?.allowed === true;
  };
  const rounds = [
    permissions,
    ...namespacesOfFence(fence).map((namespace) =>
      namespacedPermissions.map((each) => ({ ...each, namespace })),
    ),
  ];
  for (const round of rounds) if ((await Promise.all(round.map(isAllowed))).includes(true)) return true;
  return false;
}

/** LIMIT: how long an answer is cached. Roles change rarely, and a check usually costs six requests or more. */
const answersMs = 300_000;
/** LIMIT: with `pauseMs`, an authorizer that hangs delays fences by only two seconds in a minute. */
const timeoutMs = 2_000;
/** LIMIT: after a failed review, no more are sent for this long. */
const pauseMs = 60_000;

/** Caches the answers of `checkImpersonation`. A failed check never keeps a fence from being enforced. */
export class ImpersonationCache {
  readonly #client: KubeClient;
  readonly #clock: MonotonicClock;
  #answers = new Map<string, boolean>();
  /** The answers of the previous period. They bridge a brief failure, so that the `Ready` condition does not flap. */
  #earlier = new Map<string, boolean>();
  #expiresAt = -Infinity;
  #pausedUntil = -Infinity;

  constructor({ client, clock }: { readonly client: KubeClient; readonly clock: MonotonicClock }) {
    this.#client = client;
    this.#clock = clock;
  }

  async mayImpersonate(fence: FencedServiceAccount, signal: AbortSignal): Promise<boolean | null> {
    const now = this.#clock.monotonicMs();
    if (now >= this.#expiresAt) {
      this.#earlier = this.#answers;
      this.#answers = new Map<string, boolean>();
      this.#expiresAt = now + answersMs;
    }
    const key = [fencedUserOf(fence).user, ...namespacesOfFence(fence)].join();
    if (!this.#answers.has(key) && now >= this.#pausedUntil)
      try {
        this.#answers.set(key, await checkImpersonation(this.#client, fence, { timeoutMs, signal }));
      } catch (error) {
        if (!(error instanceof KubeError) || signal.aborted) throw error;
        this.#pausedUntil = this.#clock.monotonicMs() + pauseMs;
      }
    return this.#answers.get(key) ?? this.#earlier.get(key) ?? null;
  }
}
