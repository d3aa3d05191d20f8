/** Tells from an API server's error which part of lockwarden has rejected a write. Pure. */
import type { KubeError } from '../../../kube-client/errors.ts';
import { unansweredTheftPattern } from '../../../webhook/registration/webhook-configuration.ts';

/**
 * The part of lockwarden that rejected a write. `theft entry` and `closed entry` are webhook entries that reject when no replica answers:
 * the first only provable thefts, the second for a policy that fails closed.
 */
export type Rejecter = 'replica' | 'theft entry' | 'closed entry' | 'stand-in';

/** Recognizes the rejecter by the API server's message, which names the webhook or policy. */
const rejecters: readonly (readonly [RegExp, Rejecter])[] = [
  [/admission webhook "[\w.-]+\.lockwarden\.dev" denied/u, 'replica'],
  [unansweredTheftPattern, 'theft entry'],
  [/failed calling webhook "[\w.-]+\.lockwarden\.dev"/u, 'closed entry'],
  [/ValidatingAdmissionPolicy 'lockwarden-switch'/u, 'stand-in'],
];

/** The part of lockwarden that rejected a write. Null if the write failed for another reason. */
export function rejecterOf({ message }: KubeError): Rejecter | null {
  return rejecters.find(([pattern]) => pattern.test(message))?.[1] ?? null;
}
