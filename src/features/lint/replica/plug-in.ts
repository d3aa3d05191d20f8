import type { Replica } from '../../../webhook/feature.ts';
import { suspensionIn } from '../../../webhook/judge/suspension.ts';
import { PolicyChecker } from './policy-checks.ts';
import { asWarnings } from './policy-review.ts';
import { ServiceAccountWatch } from './service-accounts.ts';

/** Plugs the checks of policies into a replica, with the watch of ServiceAccounts and the check of each one that is written. */
export function addLint(replica: Replica): PolicyChecker {
  const { context, store, holders } = replica;
  const accounts = replica.add('background', new ServiceAccountWatch(context));
  const checks = new PolicyChecker({ ...context, store, holders, accounts });
  replica.reviewDeclarations((request) => {
    const review = checks.reviewer.review(request);
    // A suspension stops every rejection.
    return suspensionIn(context.controls, request.namespace) === null ? review : asWarnings(review);
  });
  return checks;
}
