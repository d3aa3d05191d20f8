import type { Replica } from '../../../webhook/feature.ts';
import { LockoutReporter } from './reporter.ts';

export function addLockouts(replica: Replica): void {
  const lockouts = replica.add('background', new LockoutReporter(replica.context));
  replica.onShown((lock, before, after) => lockouts.shown(lock, before, after));
  replica.onDecision((write, decision) => lockouts.decided(write, decision));
}
