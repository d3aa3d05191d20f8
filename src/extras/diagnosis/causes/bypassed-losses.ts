/**
 * Finds the terms that were ended by a bypass: a write that the API server stored without lockwarden's approval. Replicas do not report all
 * of them, because they take an unchecked deletion for a cleanup. Pure.
 */
import type { Circumstances } from './circumstances.ts';
import { causesOfLockLoss } from './classify.ts';
import { newLoss, type DiagnosisFactOfKind } from '../evidence/evidence.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';

type Bypass = DiagnosisFactOfKind<'bypass'>;

/**
 * The kinds of bypass that end a term. Any other bypass is undone by the holder's next renewal, unless somebody takes the lock, which a
 * replica reports itself.
 */
const endsOfTerms: readonly Bypass['change'][] = ['delete', 'create', 'takeover'];
/** LIMIT: bypasses against one holder within a minute are one theft. A theft happens within one lease, and few leases are longer. */
const sameTermMs = 60_000;

/** Returns one loss for each term that a bypass ended, unless an incident in `known` covers it. */
export function lossesFromBypasses(
  facts: readonly DiagnosisFact[],
  known: readonly Circumstances[],
): readonly LockLoss[] {
  const incidents = known.filter((around) => around.bypass !== null && causesOfLockLoss(around).length > 0);
  const explained = new Set(incidents.map(({ bypass }) => bypass));
  return termsOf(facts.filter((fact) => fact.kind === 'bypass'))
    .filter((steps) => !steps.some((step) => explained.has(step)))
    .flatMap(lossIn);
}

/** Groups the bypasses by term, oldest first. */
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

/** The loss that the bypasses against one holder add up to. Empty if none ended the term, or the holder got the lock back. */
function lossIn(steps: readonly Bypass[]): readonly LockLoss[] {
  const ends = steps.filter(({ change }) => endsOfTerms.includes(change));
  const [first] = ends;
  const taking = ends.findLast(({ newHolder }) => newHolder !== null);
  if (first === undefined || taking?.newHolder === first.holder) return [];
  const { lock, holder, atMs } = first;
  const next = taking === undefined ? null : { holder: taking.newHolder, atMs: taking.atMs };
  const ending = first.change === 'takeover' ? 'taken' : 'replaced';
  return [newLoss({ lock, holder, ending, atMs, next })];
}
