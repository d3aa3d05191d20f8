import type { Replica } from '../../webhook/feature.ts';
import { CandidateLockoutReporter } from './reporter.ts';

export function addLockouts(replica: Replica): void {
  const lockouts = replica.add('background', new CandidateLockoutReporter(replica.context));
  replica.onDecision((write, decision) => lockouts.decided(write, decision));
}
