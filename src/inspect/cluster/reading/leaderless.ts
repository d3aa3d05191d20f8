/** Notices a lock without a leader, for which a command reads more. */
import type { LockLoader } from './lock-loader.ts';
import { currentHolderOf } from '../snapshot/pods/holder.ts';
import type { ReadScope } from './read.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';

export function hasLeaderlessLock({ ownNamespace }: ReadScope, loader: LockLoader): boolean {
  const elections = [...loader.locks.all()].filter(
    ({ lock, record }) => record !== null && mayBeElectionLock(lock, ownNamespace),
  );
  return elections.some((each) => currentHolderOf(each, loader.now())?.isLive !== true);
}
