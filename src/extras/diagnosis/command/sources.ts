import type { KubeconfigFlags } from '../../../inspect/cluster/reading/connect.ts';

interface Sources extends KubeconfigFlags {
  readonly log?: readonly string[];
  readonly auditLog?: readonly string[];
}

/**
 * Whether `diagnose` reads a cluster. Log files may come from any cluster, so with files, `diagnose` reads a cluster only if `--kubeconfig`
 * or `--context` names one.
 */
export function diagnoseNeedsCluster({ log = [], auditLog = [], kubeconfig, context }: Sources): boolean {
  return log.length + auditLog.length === 0 || kubeconfig !== undefined || context !== undefined;
}
