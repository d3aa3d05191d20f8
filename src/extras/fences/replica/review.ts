/** Checks a LockFence at admission, so that `kubectl apply` shows its errors and warnings. */
import { asUnchecked } from '../../../general/json.ts';
import { apiVersion } from '../../../policy/api.ts';
import { formatFieldPath } from '../../../policy/policy.ts';
import type { DeclarationReview } from '../../../webhook/judge/handler.ts';
import type { AdmissionRequest } from '../../../webhook/judge/review.ts';
import { describeLintRemark } from '../../../features/lint/policy-remarks.ts';
import { countFenceNames, fenceNamesMax, tooManyNamesMessage } from '../limits.ts';
import { lintSingleFence } from '../lint.ts';
import { parseFence } from '../parse.ts';

/** The errors and the warnings of a fence. The caller has already rejected unknown and blank fields. */
export function reviewFence({
  kind: { kind },
  namespace,
  name,
  object,
}: AdmissionRequest): DeclarationReview {
  const { spec } = asUnchecked<{ spec: unknown }>(object);
  if (countFenceNames(spec) > fenceNamesMax) {
    const warning = `this fence has no effect unless an administrator allows it: ${tooManyNamesMessage}`;
    return { errors: [], warnings: [warning] };
  }
  const parsed = parseFence({ apiVersion, kind, metadata: { namespace, name: name || 'generated' }, spec });
  if ('fence' in parsed)
    return { errors: [], warnings: lintSingleFence(parsed.fence).map(describeLintRemark) };
  const errors = parsed.faults.map(({ path, message }) => `${formatFieldPath(path)}: ${message}`);
  return { errors, warnings: [] };
}
