/**
 * Finds the terms that were ended by a write that bypassed lockwarden. A replica that has not checked a deletion takes it for a cleanup,
 * and reports no loss. Pure.
 */
import type { LockLossCircumstances } from './circumstances.ts';
import { causesOfLockLoss } from './classify.ts';
import {
  lockLossWithDefaults,
  type DiagnosisFact,
  type DiagnosisFactOfKind,
  type LockLoss,
} from './evidence.ts';

type Bypass = DiagnosisFactOfKind<'bypass'>;

/**
 * The bypassing writes that end a term. The holder's next renewal undoes any other one, unless somebody takes the lock, and a replica
 * reports that loss itself.
 */
const endsOfTerms: readonly Bypass['change'][] = ['delete', 'create', 'takeover'];
/** LIMIT: the steps of one theft lie within a lease, and few leases are longer. */
const sameTermMs = 60_000;

/** One loss for each term that a bypass has ended, unless it is an incident in `known`. */
export function lockLossesFromWebhookBypasses(
  facts: readonly DiagnosisFact[],
  known: readonly LockLossCircumstances[],
): readonly LockLoss[] {
  const incidents = known.filter((around) => around.bypass !== null && causesOfLockLoss(around).length > 0);
  const explained = new Set(incidents.map(({ bypass }) => bypass));
  return termsOf(facts.filter((fact) => fact.kind === 'bypass'))
    .filter((steps) => !steps.some((step) => explained.has(step)))
    .flatMap(lossIn);
}

/** Groups the bypasses that concern one term, oldest first. */
function termsOf(bypasses: readonly Bypass[]): readonly (readonly Bypass[])[] {
  const terms: Bypass[][] = [];
  const latest = new Map<string, Bypass[]>();
  for (const bypass of bypasses.toSorted((a, b) => a.atMs - b.atMs)) {
    const key = `${bypass.lock} ${bypass.holder}`;
    const known = latest.get(key) ?? [];
    const steps = bypass.atMs - (known[0]?.atMs ?? -Infinity) <= sameTermMs ? known : [];
    if (steps.length === 0) terms.push(steps);
    steps.push(bypass);
    latest.set(key, steps);
  }
  return terms;
}

function lossIn(steps: readonly Bypass[]): readonly LockLoss[] {
  const ends = steps.filter(({ change }) => endsOfTerms.includes(change));
  const [first] = ends;
  const taking = ends.findLast(({ newHolder }) => newHolder !== null);
  if (first === undefined || taking?.newHolder === first.holder) return [];
  const { lock, holder, atMs } = first;
  const next = taking === undefined ? null : { holder: taking.newHolder, atMs: taking.atMs };
  const ending = first.change === 'takeover' ? 'taken' : 'replaced';
  return [lockLossWithDefaults({ lock, holder, ending, atMs, next })];
}
