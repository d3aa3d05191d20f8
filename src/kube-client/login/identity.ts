/**
 * Creates ServiceAccounts, pods that never run, and tokens bound to those pods, as for the demo and policy tests. The pods exist only so
 * that the API server puts a pod name into the user info of requests with these tokens.
 */
import { KubeConfig } from '@kubernetes/client-node';
import {
  pods,
  roleBindings,
  roles,
  selfSubjectAccessReviews,
  serviceAccounts,
  serviceAccountTokens,
} from '../resources.ts';
import { create, type RequestOptions } from '../requests.ts';
import type { KubeClient } from '../client.ts';
import { nullOnErrorKind } from '../errors.ts';
import { readOwnUserInfo } from '../own-user.ts';
import { pollUntil } from '../../runtime/until.ts';
import type { Role, RoleBinding } from '../objects.ts';

export interface NamespacedName {
  readonly namespace: string;
  readonly name: string;
}

export type PolicyRule = NonNullable<Role['rules']>[number];

export type RbacSubject = NonNullable<RoleBinding['subjects']>[number];

export interface TokenBoundPod extends NamespacedName {
  readonly uid: string;
}

/** LIMIT: the API server accepts a new pod-bound token once the pod is in its cache, which catches up within moments. */
const authenticatedMs = 10_000;

const resources = { cpu: '100m', memory: '128Mi' };
/** The container of the unscheduled pods. It never runs, but must pass the usual admission rules for pods. */
const idleContainer = {
  name: 'main',
  image: 'none:0',
  resources: { requests: resources, limits: resources },
  livenessProbe: { httpGet: { path: '/livez', port: 8080 } },
  readinessProbe: { httpGet: { path: '/readyz', port: 8080 } },
  securityContext: {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
  },
};

export async function createServiceAccount(
  admin: KubeClient,
  { namespace, name }: NamespacedName,
): Promise<void> {
  await create(admin, { ...serviceAccounts, namespace }, { metadata: { name } });
}

/** Creates a Role with `rules`, and a RoleBinding of the same name for `subjects`. */
export async function grantRole(
  admin: KubeClient,
  { namespace, name }: NamespacedName,
  { rules, subjects }: { readonly rules: readonly PolicyRule[]; readonly subjects: readonly RbacSubject[] },
): Promise<void> {
  await create(admin, { ...roles, namespace }, { metadata: { name }, rules });
  await create(
    admin,
    { ...roleBindings, namespace },
    {
      metadata: { name },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name },
      subjects,
    },
  );
}

/** Creates a pod of the ServiceAccount `account` that no scheduler picks up, so that a token can be bound to it. */
export async function createUnscheduledPod(
  admin: KubeClient,
  { namespace, name }: NamespacedName,
  account: string,
): Promise<TokenBoundPod> {
  const pod = await create(
    admin,
    { ...pods, namespace },
    {
      metadata: { name, labels: { 'app.kubernetes.io/name': 'lockwarden-test' } },
      spec: {
        serviceAccountName: account,
        schedulerName: 'nobody',
        automountServiceAccountToken: false,
        // SOURCE: required by https://kubernetes.io/docs/concepts/security/pod-security-standards/#restricted
        securityContext: {
          runAsNonRoot: true,
          runAsGroup: 65_532,
          seccompProfile: { type: 'RuntimeDefault' },
        },
        containers: [idleContainer],
      },
    },
  );
  return { namespace, name, uid: pod.metadata?.uid ?? '' };
}

type TokenOptions = Readonly<{ pod: TokenBoundPod | null; expirationSeconds: number; audiences?: string[] }>;

/** Requests a token for a ServiceAccount, bound to `pod` unless that is null. */
export async function requestToken(
  admin: KubeClient,
  { namespace, name }: NamespacedName,
  { pod, expirationSeconds, audiences = [] }: TokenOptions,
): Promise<string> {
  const boundObjectRef =
    pod === null ? {} : { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: pod.name, uid: pod.uid } };
  const request = await create(
    admin,
    { ...serviceAccountTokens, namespace, name },
    {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: { audiences, expirationSeconds, ...boundObjectRef },
    },
  );
  return request.status?.token ?? '';
}

/** Creates a KubeConfig for the same cluster that authenticates with `token`. */
export function kubeConfigWithToken(config: KubeConfig, token: string): KubeConfig {
  const cluster = config.getCurrentCluster();
  const other = new KubeConfig();
  if (cluster !== null) other.loadFromClusterAndUser(cluster, { name: 'token', token });
  return other;
}

/** Waits until the API server accepts the client's credentials. `who` names the user in the timeout message. */
export async function waitUntilAuthenticated(
  client: KubeClient,
  who: string,
  signal: AbortSignal,
): Promise<void> {
  const check = () => readOwnUserInfo(client).catch(nullOnErrorKind('unauthorized'));
  await pollUntil(check, { what: `the API server knows ${who}`, timeoutMs: authenticatedMs, signal });
}

export interface ResourceAccess {
  readonly namespace?: string;
  readonly name?: string;
  readonly group: string;
  readonly resource: string;
  readonly subresource?: string;
  readonly verb: string;
}

/** Asks the API server whether the client's user has this permission. @throws KubeError */
export async function isAllowedByRbac(
  client: KubeClient,
  resourceAttributes: ResourceAccess,
  options?: RequestOptions,
): Promise<boolean> {
  const review = await create(client, selfSubjectAccessReviews, { spec: { resourceAttributes } }, options);
  return review.status?.allowed === true;
}

/** Waits until the client's user has this permission. `who` names the user in the timeout message. */
export async function waitUntilRbacAllows(
  client: KubeClient,
  access: ResourceAccess,
  who: string,
  signal: AbortSignal,
): Promise<void> {
  const check = async (): Promise<true | null> =>
    (await isAllowedByRbac(client, access).catch(nullOnErrorKind('unauthorized'))) === true ? true : null;
  const what = `the API server lets ${who} ${access.verb} ${access.resource}`;
  await pollUntil(check, { what, timeoutMs: authenticatedMs, signal });
}
