import type { Replica } from '../../webhook/feature.ts';
import { PolicyMistakeChecker } from './policy-checks.ts';
import { ServiceAccountNameWatch } from './service-accounts.ts';

export function addLint(replica: Replica): PolicyMistakeChecker {
  const { context, store, holders } = replica;
  const accounts = replica.add('background', new ServiceAccountNameWatch(context));
  const checks = new PolicyMistakeChecker({ ...context, store, holders, accounts });
  replica.warnOnPolicies((request) => checks.reviewer.warningsFor(request));
  return checks;
}
