/** The sources that the flags of `lockwarden diagnose` ask for. */

interface Sources {
  readonly log?: readonly string[];
  readonly auditLog?: readonly string[];
  readonly kubeconfig?: string;
  readonly context?: string;
}

/** Files may come from any cluster, so they are combined only with one that is named. */
export function readsCluster({ log = [], auditLog = [], kubeconfig, context }: Sources): boolean {
  return log.length + auditLog.length === 0 || kubeconfig !== undefined || context !== undefined;
}
