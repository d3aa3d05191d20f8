/** The one place at which features plug into a replica. Each is given the earlier ones that it needs. */
import type { Replica } from '../../webhook/feature.ts';
import { addBypasses } from '../../features/bypasses/replica/plug-in.ts';
import { addLint } from '../../features/lint/replica/plug-in.ts';
import { addLockouts } from '../../features/lockouts/replica/plug-in.ts';
import { addMode } from '../../features/mode/replica/plug-in.ts';
import { addPolicyConditions } from '../../features/policy-conditions/replica/plug-in.ts';
import { addProtection } from '../../features/protection/replica/plug-in.ts';
import type { ProtectionReporter } from '../../features/protection/replica/protection-report.ts';
import { addStandIn } from '../../features/stand-in/replica/plug-in.ts';
import { addSummary } from '../../features/summary/replica/plug-in.ts';
import { addThefts } from '../../features/thefts/replica/plug-in.ts';
import type { NamedPlugIn } from './seams.ts';

/** Adds the product's features, and then the extras. */
export function addFeatures(
  replica: Replica,
  extras: readonly NamedPlugIn[],
): { readonly protection: ProtectionReporter } {
  const standInReconciler = addStandIn(replica.named('stand-in'));
  const lint = addLint(replica.named('lint'));
  const protection = addProtection(replica.named('protection'), standInReconciler);
  const sources = { standInReconciler, checks: lint, protection };
  const conditions = addPolicyConditions(replica.named('policy-conditions'), sources);
  const summary = addSummary(replica.named('summary'));
  addLockouts(replica.named('lockouts'));
  addMode(replica.named('mode'));
  addThefts(replica.named('thefts'));
  const bypasses = addBypasses(replica.named('bypasses'), protection, summary);
  for (const { name, plugIn } of extras) plugIn(replica.named(name), { lint, conditions, summary, bypasses });
  return { protection };
}
