/** References to policies. */

/** Identifies a policy. `namespace` is empty for a ClusterLockPolicy. */
export interface PolicyRef {
  readonly kind: 'LockPolicy' | 'ClusterLockPolicy';
  readonly namespace: string;
  readonly name: string;
}

/** `clusterlockpolicy/NAME` or `lockpolicy/NAMESPACE/NAME`. Used in messages and as a unique key. */
export function describePolicy({ kind, namespace, name }: PolicyRef): string {
  return kind === 'LockPolicy' ? `lockpolicy/${namespace}/${name}` : `clusterlockpolicy/${name}`;
}

/** Whether `source`, as records name the source of their rules, is a policy and not one of the built-in defaults. */
export function isPolicyRefString(source: string): boolean {
  return /^(?:cluster)?lockpolicy\//.test(source);
}
