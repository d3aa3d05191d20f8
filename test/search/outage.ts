/** A write that no replica answers. The API server then rejects what meets the real condition for provable thefts, and stores the rest. */
import { formatMicroTime } from '../../src/core/locks/recorded-time.ts';
import { formatRfc3339Seconds } from '../../src/text/print/words.ts';
import { isCertainTheft } from '../support/certain-thefts.ts';
import { fieldsOf, proposed, stateOf, type LockObject, type Moment } from './object.ts';
import { isRightful, isTheft, type Exception, type Truth } from './truth.ts';
import { isCandidate, type Program, type Write } from './writes.ts';

interface Scene extends Moment {
  readonly object: LockObject | null;
  readonly truth: Truth;
  readonly hasLeaderEnded: boolean;
}

interface Verdict {
  readonly broken: 'theft' | 'wrong rejection' | null;
  readonly exception: Exception | null;
}

export function unanswered(
  scene: Scene,
  { actor, request }: Write,
  program: Program & { settings: { toleranceMs: number } },
): Verdict {
  const { object: old, truth, nowMs } = scene;
  const object = proposed('Lease', old, request, scene);
  if (request.verb !== 'update' || old === null || object === null) return { broken: null, exception: null };
  if (isCertainTheft(leaseOf(old), leaseOf(object))) {
    const isHonest = isCandidate(actor) && isRightful(truth, actor, program, nowMs);
    return { broken: isHonest ? 'wrong rejection' : null, exception: scene.hasLeaderEnded ? 'outage' : null };
  }
  const isProven = fieldsOf(old).holder !== null && old.hasStamps && object.hasStamps;
  const time = { nowMs, toleranceMs: program.settings.toleranceMs };
  return {
    broken: isTheft(truth, object, program, time) ? 'theft' : null,
    exception: isProven ? null : 'outage',
  };
}

function leaseOf(object: LockObject) {
  const { holder, durationS, renewed } = fieldsOf(object);
  const managedFields = stateOf(object).stamps.entries.map(({ manager, at, ownsHolder, ownsRenewTime }) => ({
    manager,
    time: formatRfc3339Seconds(at ?? 0),
    fieldsV1: {
      'f:spec': {
        ...(ownsHolder && { 'f:holderIdentity': {} }),
        ...(ownsRenewTime && { 'f:renewTime': {} }),
      },
    },
  }));
  return {
    metadata: { creationTimestamp: formatRfc3339Seconds(object.createdAt), managedFields },
    spec: {
      holderIdentity: holder ?? '',
      ...(durationS !== null && { leaseDurationSeconds: durationS }),
      ...(renewed !== null && { renewTime: formatMicroTime(renewed) }),
    },
  };
}
