/** Lets policy tests try fences offline, by evaluating their admission policies. */
import { defaultOwnNamespace } from '../../../commands/cli/command.ts';
import type { WriteResponse } from '../../../commands/test/outcome.ts';
import type { FenceReader, TestedFence } from '../../../commands/test/seams.ts';
import { celRejectionOf } from '../../../inspect/admission/admission-policy.ts';
import { isAdmissionPolicy } from '../../../webhook/registration/admission-paths.ts';
import { coversNothing } from '../api-groups.ts';
import type { LockFence } from '../api.ts';
import { lintFenceManifests } from '../lint.ts';
import { fenceObjects } from '../objects.ts';
import { fencesAmong } from '../parse.ts';

export const fenceReader: FenceReader = {
  lintFenceManifests,
  readTestedFences: (manifests) =>
    fencesAmong(manifests).map(({ manifest, parsed }) => ({
      manifest,
      parsed: 'fence' in parsed ? { fence: testedFenceOf(parsed.fence) } : parsed,
    })),
};

function testedFenceOf(fence: LockFence): TestedFence {
  return { ...fence, answer: (variables) => answerOf(fence, variables) };
}

function answerOf(fence: LockFence, variables: Parameters<TestedFence['answer']>[0]): WriteResponse {
  if (coversNothing(fence)) return { status: 200 };
  const policy = fenceObjects(fence, defaultOwnNamespace).find(isAdmissionPolicy) ?? {};
  const rejection = celRejectionOf(policy, variables);
  if (rejection === null) return { status: 200 };
  if (fence.enforcement === 'Audit') return { status: 200, audited: ['NotTheHolder'] };
  if (fence.enforcement === 'Warn') return { status: 200, warnings: [rejection] };
  return { status: 403, message: rejection };
}
