/**
 * Finds whether the ServiceAccount of a fence may impersonate. Admission sees only the impersonated user, so no fence can reject such a
 * write. An answer is null if it could not be found.
 */
import type { KubeClient } from '../../api-server/client.ts';
import { KubeError } from '../../api-server/errors.ts';
import { create, type RequestOptions } from '../../api-server/requests.ts';
import { subjectAccessReviews } from '../../api-server/resources.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import type { FencedResourceRule, LockFence } from './api.ts';

export interface FencedServiceAccount extends Pick<LockFence, 'namespace' | 'candidates'> {
  readonly writes: readonly FencedResourceRule[];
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

/** Users belong to no namespace, so a RoleBinding cannot grant their impersonation. */
const namespacedPermissions = permissions.filter(({ resource }) => resource === 'serviceaccounts');

type Rule = Partial<Record<'apiGroups' | 'resources' | 'verbs', readonly string[]>>;

/** Whether an RBAC rule allows impersonation. `resourceNames` do not matter: one name is enough to pass a fence. */
export function allowsImpersonation(rule: Rule, scope: 'cluster' | 'namespace'): boolean {
  const has = (values: readonly string[] | undefined, wanted: string): boolean =>
    values?.some((value) => value === wanted || value === '*') === true;
  return (scope === 'cluster' ? permissions : namespacedPermissions).some(
    ({ group, resource, verb }) =>
      has(rule.apiGroups, group) && has(rule.resources, resource) && has(rule.verbs, verb),
  );
}

export function fencedServiceAccountUserOf({ namespace, candidates }: FencedServiceAccount): {
  readonly user: string;
  readonly groups: readonly string[];
} {
  return {
    user: `system:serviceaccount:${namespace}:${candidates.serviceAccount}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'],
  };
}

/** The fence's own namespace, and those in its entries. */
export function namespacesOfFence({ namespace, writes }: FencedServiceAccount): readonly string[] {
  return [...new Set([namespace, ...writes.flatMap((entry) => entry.namespaces ?? [])])];
}

/**
 * Asks the API server's authorizers whether the fence's ServiceAccount may impersonate. LIMIT: they answer only about one name or all
 * names, so this misses a permission for single names, and one in a namespace that the fence does not name. @throws KubeError
 */
export async function checkImpersonationPermission(
  client: KubeClient,
  fence: FencedServiceAccount,
  options?: RequestOptions,
): Promise<boolean> {
  const isAllowed = async (resourceAttributes: object): Promise<boolean> => {
    const spec = { ...fencedServiceAccountUserOf(fence), resourceAttributes };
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

/** LIMIT: roles change rarely, and each fence costs at least six requests. */
const answersMs = 300_000;
/** LIMIT: an authorizer that hangs delays the policies of fences by two seconds in a minute. */
const [timeoutMs, pauseMs] = [2_000, 60_000];

/** Caches whether the ServiceAccounts of fences may impersonate. A failed review never holds up a fence. */
export class ImpersonationPermissionCache {
  readonly #client: KubeClient;
  readonly #clock: MonotonicClock;
  #answers = new Map<string, boolean>();
  /** The answers of the period before. They bridge a short failure, so that a condition does not flap. */
  #earlier = new Map<string, boolean>();
  #expiresAt = -Infinity;
  #pausedUntil = -Infinity;

  constructor({ client, clock }: { readonly client: KubeClient; readonly clock: MonotonicClock }) {
    this.#client = client;
    this.#clock = clock;
  }

  async mayImpersonate(fence: FencedServiceAccount, signal: AbortSignal): Promise<boolean | null> {
    const now = this.#clock.monotonicMs();
    if (now >= this.#expiresAt)
      [this.#earlier, this.#answers, this.#expiresAt] = [
        this.#answers,
        new Map<string, boolean>(),
        now + answersMs,
      ];
    const key = [fencedServiceAccountUserOf(fence).user, ...namespacesOfFence(fence)].join();
    if (!this.#answers.has(key) && now >= this.#pausedUntil)
      try {
        this.#answers.set(
          key,
          await checkImpersonationPermission(this.#client, fence, { timeoutMs, signal }),
        );
      } catch (error) {
        if (!(error instanceof KubeError) || signal.aborted) throw error;
        this.#pausedUntil = this.#clock.monotonicMs() + pauseMs;
      }
    return this.#answers.get(key) ?? this.#earlier.get(key) ?? null;
  }
}
