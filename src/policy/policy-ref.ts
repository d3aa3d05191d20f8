/** Identifies a LockPolicy or ClusterLockPolicy by its kind, namespace and name, and formats that reference as text. */

/** Identifies a policy. `namespace` is empty for a ClusterLockPolicy. */
export interface PolicyRef {
  readonly kind: 'LockPolicy' | 'ClusterLockPolicy';
  readonly namespace: string;
  readonly name: string;
}

/** Formats a policy reference as `clusterlockpolicy/NAME` or `lockpolicy/NAMESPACE/NAME`, for messages and as a unique key. */
export function describePolicy({ kind, namespace, name }: PolicyRef): string {
  return kind === 'LockPolicy' ? `lockpolicy/${namespace}/${name}` : `clusterlockpolicy/${name}`;
}

/**
 * Whether a text that names the source of a setting refers to a policy, like `lockpolicy/NAMESPACE/NAME`, rather than to another source
 * such as the built-in defaults.
 */
export function isPolicyRefString(source: string): boolean {
  return /^(?:cluster)?lockpolicy\//.test(source);
}
