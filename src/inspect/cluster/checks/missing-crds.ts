/** Explains an installation without the CRDs of policies. Pure. */
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { notesLostPolicies } from '../../../webhook/registration/lost-policies.ts';
import { limiting, type Found } from './answer.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { partlyAtBest, type LockSurvey } from './survey.ts';
import { foundOrNull } from '../snapshot/object-read.ts';

interface MissingCrds {
  readonly clause: string;
  readonly remedy: string;
  /** A replica has seen that policies were deleted with the CRDs. */
  readonly arePoliciesLost: boolean;
}

/** Reports policies that were deleted with their CRDs. */
export function policiesLost(snapshot: ClusterSnapshot, survey: LockSurvey): Found {
  const found = findMissingCrds(snapshot);
  if (found?.arePoliciesLost !== true) return null;
  return { ...limiting(partlyAtBest(survey), found.clause), remedy: found.remedy, fails: 'always' };
}

/** Reports missing CRDs that took no policies with them. The CRDs are optional, so the answer and the exit code stay. */
export function noCrds(snapshot: ClusterSnapshot): Found {
  const found = findMissingCrds(snapshot);
  return found?.arePoliciesLost === false ? { why: found.clause, remedy: found.remedy } : null;
}

/** Says which CRDs are missing, and how to get them. Null if the CRDs exist, or lockwarden is not installed. */
function findMissingCrds({ context, objects, own }: ClusterSnapshot): MissingCrds | null {
  const { unservedKinds: kinds = [] } = context.policies;
  if (kinds.length === 0 || own.state === 'NotInstalled' || own.state === 'Elsewhere') return null;
  const isOne = kinds.length === 1;
  const missing = `the ${isOne ? 'CRD' : 'CRDs'} of ${kinds.join(' and ')} ${isOne ? 'is' : 'are'} missing`;
  if (notesLostPolicies(foundOrNull(objects.configuration)))
    return {
      clause: `${missing}, and the policies were deleted with ${isOne ? 'it' : 'them'}`,
      remedy: `To restore the CRDs, ${reinstallAdvice()}. Then apply your policies again, from their files or a backup: the CRDs come back empty.`,
      arePoliciesLost: true,
    };
  return {
    clause: `${missing}, so there is no such policy`,
    remedy:
      'If you want policies, install their CRDs, and apply any policies that you had again (docs/reference/status.md#missing-crds).',
    arePoliciesLost: false,
  };
}
