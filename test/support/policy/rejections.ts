/** Policies that the CRDs' CEL rules reject: each of them once. */
import type { PolicyRef } from '../../../src/policy/policy-ref.ts';

export interface Rejection {
  readonly name: string;
  readonly kind: PolicyRef['kind'];
  readonly spec: object;
  readonly field: string;
  readonly message: string;
  /** Whether parsePolicy lets it pass, because it does no harm, or may be stored. */
  readonly harmless?: true;
}

const byBoth = [
  {
    name: 'a tolerance as long as a lease',
    spec: { tolerance: '10001ms' },
    field: 'spec.tolerance',
    message: 'at most 10s',
  },
  {
    name: 'bounds the wrong way round',
    spec: { leaseDuration: { min: '1m', max: '15s' } },
    field: 'spec.leaseDuration',
    message: 'min must not be longer than max',
  },
] as const;

const ofCluster: readonly Omit<Rejection, 'kind'>[] = [
  {
    name: 'no scope',
    spec: {},
    field: 'spec',
    message:
      "a ClusterLockPolicy must say where it applies, and `metadata.namespace` does not count, nor does a key that lacks the space after its colon: list the namespaces in `spec.match.namespaces`, or give a `namespaceSelector` that is not empty; for the whole cluster, write `namespaces: ['*']` under `match`",
    harmless: true,
  },
  {
    name: 'In without values',
    spec: {
      match: { namespaceSelector: { matchExpressions: [{ key: 'team', operator: 'In' }] } },
    },
    field: 'spec.match.namespaceSelector.matchExpressions[0]',
    message: 'values go with In and NotIn, and only with those',
  },
  {
    name: 'Exists with values',
    spec: {
      match: {
        namespaceSelector: { matchExpressions: [{ key: 'team', operator: 'Exists', values: ['a'] }] },
      },
    },
    field: 'spec.match.namespaceSelector.matchExpressions[0]',
    message: 'values go with In and NotIn, and only with those',
  },
  {
    name: 'a ServiceAccount without its namespace',
    spec: { candidates: { serviceAccounts: ['team/orders', 'orders'] } },
    field: 'spec',
    message: 'candidates.serviceAccounts of a ClusterLockPolicy need `namespace/name`',
  },
  {
    name: 'Fail for a namespace of the system',
    spec: { failurePolicy: 'Fail', match: { namespaces: ['team', 'kube-system'] } },
    field: 'spec',
    message:
      'the control plane is never made to wait for lockwarden: failurePolicy Fail is not allowed for kube-system, kube-public or kube-node-lease',
    harmless: true,
  },
];

export const rejections: readonly Rejection[] = [
  ...byBoth.map((each): Rejection => ({ ...each, kind: 'LockPolicy' })),
  ...[...byBoth, ...ofCluster].map((each): Rejection => ({ ...each, kind: 'ClusterLockPolicy' })),
];
