/** Sums up the protection of a cluster in one word and one sentence, for `status`, `resume` and the page. Pure. */
import { describeLock } from '../../core/lock.ts';
import { span } from '../../core/span.ts';
import { clusterProtection, protectionStates, type ClusterProtection } from '../../judge/protection.ts';
import { describeSuspension } from '../../judge/suspension.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { counted } from '../../print/words.ts';
import type { ClusterView } from '../locks/cluster-view.ts';
import type { GuardReading } from './guard.ts';

export interface Verdict extends Pick<ClusterProtection, 'byDefault' | 'locks'> {
  /** `yes` only if a theft is refused wherever the built-in defaults would refuse it. */
  readonly answer: 'yes' | 'partly' | 'no' | 'not known';
  readonly sentence: string;
  /** False if the user may not read something that the states depend on. */
  readonly isCertain: boolean;
}

type View = Pick<ClusterView, 'store' | 'locks' | 'ownNamespace' | 'policyDoubt'>;

export function verdictOf(reading: GuardReading, view: View): Verdict {
  const locks = [...view.locks.all()].flatMap(({ lock, last }) =>
    last === null ? [] : [[lock, last.state] as const],
  );
  const protection = clusterProtection(reading.guard, view.store, view.ownNamespace, locks);
  const [answer, sentence] = answerOf(reading, protection, view);
  return {
    answer,
    sentence,
    isCertain: (reading.doubt ?? view.policyDoubt) === null,
    byDefault: protection.byDefault,
    locks: protection.locks,
  };
}

function answerOf(
  reading: GuardReading,
  protection: ClusterProtection,
  view: View,
): [Verdict['answer'], string] {
  const { suspension, obstacle, lastProof } = reading;
  const { byDefault, locks, weakened } = protection;
  if (suspension !== null) {
    const isOverdue = Date.parse(suspension.until ?? '') < reading.nowMs;
    return [
      'no',
      `${describeSuspension(suspension)}${isOverdue ? '; its time is over, but no replica has ended it' : ''}`,
    ];
  }
  if (obstacle !== null) return ['no', obstacle.why];
  const doubt = reading.doubt ?? view.policyDoubt;
  if (doubt !== null) return ['not known', `an API server asks lockwarden, but ${doubt}`];
  const answer =
    locks.Enforcing === 0 && (byDefault !== 'Enforcing' || weakened.length > 0) ? 'no' : 'partly';
  if (byDefault !== 'Enforcing')
    return [answer, `${protectionStates[byDefault].join(': ')}; ${remedyOf(view)}`];
  const [first] = weakened;
  if (first !== undefined)
    return [
      answer,
      `policies let the theft of ${counted(weakened.length, 'lock')} pass; see \`lockwarden explain ${describeLock(first)}\``,
    ];
  const when = lastProof === null ? 'just now' : `${span(Math.max(0, lastProof.ageMs))} ago`;
  return ['yes', `an API server asked lockwarden ${when}`];
}

/** A label that was set by hand survives an apply of other manifests, so the command that removes it is spelled out. */
function remedyOf({ store, ownNamespace }: View): string {
  if (store.enforcement === 'Deny') return 'a ClusterLockPolicy says so';
  if (store.labelsOf(ownNamespace)[enforcementLabel] === undefined)
    return 'the replicas run with --enforcement (the Helm value auditOnly)';
  return `to enforce: kubectl label namespace ${ownNamespace} ${enforcementLabel}-`;
}
