import type { Replica } from '../../../webhook/feature.ts';
import { createEventRecorder } from '../../../webhook/replica/events.ts';
import { LockoutReporter } from './reporter.ts';

export function addLockouts(replica: Replica): void {
  // The commands read these Events, so a flood of rejections must not displace them.
  const events = replica.add('background', createEventRecorder(replica.context));
  const lockouts = replica.add('background', new LockoutReporter({ ...replica.context, events }));
  replica.onShown((lock, before, after) => lockouts.shown(lock, before, after));
  replica.onDecision((write, decision) => lockouts.decided(write, decision));
}
