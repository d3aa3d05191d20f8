/** The sources that the flags of `lockwarden diagnose` ask for. */
import type { KubeconfigFlags } from '../../inspect/cluster/connect.ts';

interface Sources extends KubeconfigFlags {
  readonly log?: readonly string[];
  readonly auditLog?: readonly string[];
}

/**
 * Whether `diagnose` reads a cluster.
 * Log files may come from any cluster, so with files it reads one only if a flag names it.
 */
export function diagnoseNeedsCluster({ log = [], auditLog = [], kubeconfig, context }: Sources): boolean {
  return log.length + auditLog.length === 0 || kubeconfig !== undefined || context !== undefined;
}
