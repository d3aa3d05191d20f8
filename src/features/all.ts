/** The one place at which features plug into a replica. Each is given the earlier ones that it needs. */
import type { Replica } from '../webhook/feature.ts';
import { addBypasses } from './bypasses/plug-in.ts';
import { addDiagnosis } from './diagnosis/plug-in.ts';
import { addFailover } from './failover/plug-in.ts';
import { addFences } from './fences/plug-in.ts';
import { addLint } from './lint/plug-in.ts';
import { addLockouts } from './lockouts/plug-in.ts';
import { addPolicyConditions } from './policy-conditions/plug-in.ts';
import { addProtection } from './protection/plug-in.ts';
import type { ProtectionReporter } from './protection/protection-report.ts';
import { addReadApi } from './read-api/plug-in.ts';
import { addStandIn } from './stand-in/plug-in.ts';
import { addSummary } from './summary/plug-in.ts';
import { addThefts } from './thefts/plug-in.ts';

export function addFeatures(replica: Replica): { readonly protection: ProtectionReporter } {
  const standInKeeper = addStandIn(replica);
  const lint = addLint(replica);
  addFences(replica, lint);
  const failover = addFailover(replica);
  const protection = addProtection(replica, standInKeeper);
  addPolicyConditions(replica, { standInKeeper, checks: lint, failover, protection });
  const summary = addSummary(replica);
  addLockouts(replica);
  addThefts(replica);
  addDiagnosis(replica, addBypasses(replica, protection, summary), summary);
  addReadApi(replica);
  return { protection };
}
