/** The one place at which features plug into a replica. Each is given the earlier ones that it needs. */
import type { Replica } from '../../webhook/feature.ts';
import { addBypasses } from '../../features/bypasses/replica/plug-in.ts';
import { addDiagnosis } from '../../diagnosis/replica/plug-in.ts';
import { addFailover } from '../../features/failover/replica/plug-in.ts';
import { addFences } from '../../features/fences/replica/plug-in.ts';
import { addLint } from '../../features/lint/replica/plug-in.ts';
import { addLockouts } from '../../features/lockouts/replica/plug-in.ts';
import { addMode } from '../../features/mode/replica/plug-in.ts';
import { addPolicyConditions } from '../../features/policy-conditions/replica/plug-in.ts';
import { addProtection } from '../../features/protection/replica/plug-in.ts';
import type { ProtectionReporter } from '../../features/protection/replica/protection-report.ts';
import { addReadApi } from '../../features/read-api/replica/plug-in.ts';
import { addStandIn } from '../../features/stand-in/replica/plug-in.ts';
import { addSummary } from '../../features/summary/replica/plug-in.ts';
import { addThefts } from '../../features/thefts/replica/plug-in.ts';

export function addFeatures(replica: Replica): { readonly protection: ProtectionReporter } {
  const standInReconciler = addStandIn(replica.named('stand-in'));
  const lint = addLint(replica.named('lint'));
  addFences(replica.named('fences'), lint);
  const failover = addFailover(replica.named('failover'));
  const protection = addProtection(replica.named('protection'), standInReconciler);
  addPolicyConditions(replica.named('policy-conditions'), {
    standInReconciler,
    checks: lint,
    failover,
    protection,
  });
  const summary = addSummary(replica.named('summary'));
  addLockouts(replica.named('lockouts'));
  addMode(replica.named('mode'));
  addThefts(replica.named('thefts'));
  const bypasses = addBypasses(replica.named('bypasses'), protection, summary);
  addDiagnosis(replica.named('diagnosis'), bypasses, summary);
  addReadApi(replica.named('read-api'));
  return { protection };
}
