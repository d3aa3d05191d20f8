/**
 * Plans the next step in renewing lockwarden's CA and serving certificate, from the CA Secret and the observed cluster alone. The planner
 * keeps no state, so a new leader continues where the previous one stopped.
 *
 * A CA rotation has these steps:
 * - `prepare`: store the next CA in the Secret.
 * - `publish`: add it to every webhook's `caBundle`, and wait for API servers to load it.
 * - `switch`: make it the current CA, and issue a new leaf (the serving certificate).
 * - `confirm`: record that every live replica serves the new leaf.
 * - `retire`: remove the old CA from the Secret.
 * - `narrow`: remove the old CA from every `caBundle`.
 */
import {
  caBundleOfState,
  offerInCaSecret,
  retiredAuthoritiesMax,
  type CaSecretReading,
  type CaSecretState,
} from './authority-state.ts';
import {
  bundleToPublish,
  publishedCasExcept,
  isTrustedByAll,
  replicasWithoutLeaf,
  trustsAll,
} from './bundle.ts';
import { renewalDueAtMs } from './lifetimes.ts';
import type { TrustState } from './observed-bundle.ts';
import { hostsMissingFrom } from './verify.ts';

export const rotationPhases = {
  Missing: 'there is no authority',
  Broken: 'the Secret cannot be used',
  Unpublished: 'not every entry trusts the authority in use',
  Prepared: 'not every entry trusts the next authority yet',
  Published: 'every entry trusts the next authority, and API servers are given time to load it',
  Switched: 'not every replica was seen with the new leaf yet',
  Confirmed: 'every replica serves under the new authority, and the old one is still trusted',
  Stable: 'none is under way',
} as const;

export type RotationPhase = keyof typeof rotationPhases;

/** A user's request for a new leaf or CA. Each token is carried out only once. */
export interface RotationRequest {
  readonly what: 'leaf' | 'authority';
  readonly token: string;
}

export interface RotationPlanInput extends TrustState {
  readonly authority: CaSecretReading;
  readonly request: RotationRequest | null;
}

/** A due step that writes the CA Secret. */
export interface CaSecretAction {
  readonly writes: 'secret';
  readonly kind: 'create' | 'replaceBroken' | 'prepare' | 'switch' | 'renewLeaf' | 'confirm' | 'retire';
  readonly why: string;
  /** The request that this step fulfils. The same write stores the token, to mark it as done. */
  readonly token?: string | null;
  /** For `create` and `replaceBroken`: use the new CA without publishing it first. */
  readonly serveAtOnce?: boolean;
  /** For `retire`: the replaced CAs that stay in the Secret. By default, all are removed. */
  readonly keep?: CaSecretState['retired'];
}

/** A due change of the `caBundle`. It is planned only for reporting; `WebhookWriter` writes it. */
interface BundleAction {
  readonly writes: 'bundle';
  readonly kind: 'publish' | 'narrow';
  readonly why: string;
  readonly bundle: string;
}

export type RotationAction = CaSecretAction | BundleAction;

interface PendingStep {
  readonly what: string;
  /** When the step is due, in Unix milliseconds; null if the step waits for a condition and not for a time. */
  readonly atMs: number | null;
  readonly why: string;
}

export interface RotationPlan {
  readonly phase: RotationPhase;
  /** The due steps: at most one write of the Secret and one of the webhook configuration, in any order. */
  readonly actions: readonly RotationAction[];
  readonly next: PendingStep;
}

/** The result of planning one step: it is due, it waits, or it does not apply (null). */
type RotationStep = CaSecretAction | PendingStep | null;

/** The planners of all steps, by priority: steps that keep webhook calls working come before those that prepare or clean up. */
const allSteps = [switchStep, renewStep, prepareStep, confirmStep, retireStep, narrowStep];

/** Returns the phase of the rotation, the writes that are due, and the step that comes next. */
export function planRotation(facts: RotationPlanInput): RotationPlan {
  const { authority, nowMs } = facts;
  const steps =
    authority.kind === 'state'
      ? allSteps.flatMap((step) => step(authority.state, facts) ?? [])
      : [createStep(facts)];
  const dueStep = steps.find((step) => 'writes' in step);
  const pendingSteps = steps.filter((step) => 'what' in step);
  const actions = [bundleAction(facts), dueStep].filter((each) => each != null);
  const next =
    actions[0] === undefined
      ? waitToReport(pendingSteps)
      : waiting(actions[0].kind, nowMs, actions.map(({ why }) => why).join('; '));
  return { phase: rotationPhaseOf(facts), actions, next };
}

export function rotationPhaseOf(
  facts: Pick<RotationPlanInput, 'authority' | 'bundles' | 'nowMs'>,
): RotationPhase {
  const { authority, bundles, nowMs } = facts;
  if (authority.kind !== 'state') return authority.kind === 'missing' ? 'Missing' : 'Broken';
  const { next, retired, confirmedAtMs } = authority.state;
  if (next !== null) return isTrustedByAll(bundles, next.certificate.pem) ? 'Published' : 'Prepared';
  const caPem = caBundleOfState(authority.state, nowMs);
  if (!isTrustedByAll(bundles, caPem)) return 'Unpublished';
  if (confirmedAtMs === null) return 'Switched';
  return retired.length > 0 || publishedCasExcept(caPem, facts).length > 0 ? 'Confirmed' : 'Stable';
}

/**
 * Chooses which waiting step to report. A step of a running CA rotation comes first, then one that waits for a condition (an operator may
 * be able to help), then the one that is due soonest.
 */
function waitToReport(waits: readonly PendingStep[]): PendingStep {
  const running = waits.find(({ what }) => what === 'switch' || what === 'confirm');
  const [earliest] = waits.toSorted((one, other) => (one.atMs ?? 0) - (other.atMs ?? 0));
  return running ?? earliest ?? waiting('prepare', null, 'nothing can be renewed');
}

function bundleAction(facts: RotationPlanInput): BundleAction | null {
  const offer = offerInCaSecret(facts.authority, facts.nowMs);
  const bundle = bundleToPublish(offer, facts);
  if (bundle === null) return null;
  const lacking = facts.bundles.filter((each) => !trustsAll(each, offer.caPem)).length;
  if (lacking > 0) {
    const why = `${lacking} of ${facts.bundles.length} webhook entries do not trust every authority in use`;
    return { writes: 'bundle', kind: 'publish', why, bundle };
  }
  const extra = publishedCasExcept(bundle, facts).length;
  const why = `webhook entries trust ${extra === 1 ? 'an authority' : `${extra} authorities`} that nobody needs`;
  return extra === 0 ? null : { writes: 'bundle', kind: 'narrow', why, bundle };
}

function createStep(facts: RotationPlanInput): CaSecretAction {
  const { authority, replicas, request } = facts;
  const action =
    authority.kind === 'broken'
      ? due('replaceBroken', `the authority cannot be used: ${authority.why}`, request?.token)
      : due('create', 'there is no authority yet', request?.token);
  // INVARIANT: if the Secret was lost while replicas still serve leaves of its CA, they keep those until API servers trust the new CA.
  const isServing = replicas.some(({ servesLeaf }) => servesLeaf !== null);
  const isAnyCaPublished = publishedCasExcept('', facts).length > 0;
  return { ...action, serveAtOnce: !isServing || !isAnyCaPublished };
}

function switchStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const { bundles, bundleSinceMs, nowMs, lifetimes } = facts;
  const next = state.next?.certificate;
  if (next === undefined) return null;
  if (next.notBeforeMs > nowMs)
    return waiting('switch', next.notBeforeMs, 'the next authority is not valid yet');
  const atMs = bundleSinceMs + lifetimes.publishDwellMs;
  const skipReason = reasonToSkipWait(state, facts);
  const isUsable = !next.isExpiredAt(nowMs) && isTrustedByAll(bundles, next.pem);
  const isTooEarly = skipReason === null && nowMs < atMs;
  if (!isUsable || isTooEarly)
    return waiting('switch', atMs, 'API servers are given time to hear of the next authority');
  const why = skipReason ?? 'every webhook entry has trusted the next authority for long enough';
  // A switch also issues a new leaf, so it fulfils a pending request for one.
  return due('switch', why, pendingToken('leaf', state, facts));
}

function reasonToSkipWait(state: CaSecretState, { bundles, replicas, nowMs }: TrustState): string | null {
  if (bundles.length === 0) return 'no webhook entry exists, so nobody has to be told first';
  if (state.current?.certificate.isExpiredAt(nowMs))
    return 'the authority in use has expired, so no call can fail that would not have failed';
  if (replicas.length > 0 && replicas.every(({ servesLeaf }) => servesLeaf === null))
    return 'no replica serves anything, so no call can fail that would not have failed';
  return null;
}

function renewStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const { hosts, nowMs, lifetimes } = facts;
  const current = state.current?.certificate;
  const leaf = state.leaf?.certificate;
  if (leaf === undefined || !current?.isValidAt(nowMs)) return null;
  const token = pendingToken('leaf', state, facts);
  if (token !== null) return due('renewLeaf', 'a new leaf was asked for', token);
  const missing = hostsMissingFrom(leaf, hosts);
  if (missing.length > 0) return due('renewLeaf', `the leaf does not name ${missing.join(', ')}`);
  const atMs = renewalDueAtMs(leaf, lifetimes.leafValidityMs);
  if (nowMs < atMs) return waiting('renewLeaf', atMs, 'the leaf is renewed before it comes near its end');
  // INVARIANT: do not renew a leaf that already expires with its CA. The new one would expire no later, and be renewed in an endless loop.
  const renewedUntilMs = Math.min(nowMs + lifetimes.leafValidityMs, current.notAfterMs);
  if (renewedUntilMs < leaf.notAfterMs + 1000) return null;
  return due('renewLeaf', leaf.isExpiredAt(nowMs) ? 'the leaf has expired' : 'the leaf is near its end');
}

function prepareStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const { nowMs, lifetimes } = facts;
  const { current, next, retired } = state;
  const token = pendingToken('authority', state, facts);
  const prepare = (why: string): RotationStep => due('prepare', why, token);
  const newest = (next ?? current)?.certificate;
  if (newest === undefined) return prepare('there is no authority in use');
  const atMs = renewalDueAtMs(newest, lifetimes.caValidityMs);
  if (next !== null) return nowMs < atMs ? null : prepare('the next authority grew old before it was used');
  if (newest.isExpiredAt(nowMs)) return prepare('the authority has expired');
  if (nowMs >= atMs) return prepare('the authority is near its end');
  if (token !== null && retired.length < retiredAuthoritiesMax)
    return prepare('a new authority was asked for');
  return waiting('prepare', atMs, 'the authority is renewed before it comes near its end');
}

function confirmStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  if (state.leaf === null || state.confirmedAtMs !== null) return null;
  const wait = waitForReplicas('confirm', state, facts) ?? waitForUnheard(state, facts);
  return wait ?? due('confirm', 'every live replica serves a leaf of the authority in use');
}

/**
 * Waits for silent replicas if the previous CA was lost with its Secret. Unlike a retired CA, a lost one leaves the `caBundle` right after
 * `confirm`. A replica that was only cut off would then return with a leaf that API servers reject.
 */
function waitForUnheard(state: CaSecretState, facts: TrustState): PendingStep | null {
  const { unheard = [], bundleSinceMs, nowMs, lifetimes } = facts;
  const names = replicasWithoutLeaf(
    state.leaf,
    unheard.filter(({ servesLeaf }) => servesLeaf !== null),
  );
  const isOver = nowMs >= bundleSinceMs + lifetimes.retireAfterMs;
  if (names.length === 0 || isOver) return null;
  const lostCas = publishedCasExcept(caBundleOfState(state, nowMs), facts);
  if (lostCas.length === 0) return null;
  return waiting(
    'confirm',
    null,
    `waits some minutes for ${names.join(', ')}, which may still need the lost authority`,
  );
}

function retireStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const { nowMs, lifetimes } = facts;
  const { retired, confirmedAtMs } = state;
  if (retired.length === 0) return null;
  const atMs = confirmedAtMs === null ? Infinity : confirmedAtMs + lifetimes.retireAfterMs;
  const wait = waitForReplicas('retire', state, facts);
  if (nowMs >= atMs && wait === null)
    return due('retire', 'every replica has served under the new authority for long enough');
  const keep = retired.filter(({ certificate }) => !certificate.isExpiredAt(nowMs));
  if (keep.length < retired.length) return { ...due('retire', 'an old authority has expired'), keep };
  if (nowMs >= atMs) return wait;
  const delaysRequest =
    pendingToken('authority', state, facts) !== null && retired.length >= retiredAuthoritiesMax;
  const why = delaysRequest
    ? 'the new authority that was asked for waits until earlier ones have retired'
    : 'the old authority stays trusted for a while, should an API server not have heard of the new one';
  return waiting('retire', Math.min(atMs, ...retired.map(({ certificate }) => certificate.notAfterMs)), why);
}

/** Only reports the wait for replicas that may still need old CAs. `bundleAction` plans the removal. */
function narrowStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const extra = publishedCasExcept(caBundleOfState(state, facts.nowMs), facts);
  return extra.length === 0 ? null : waitForReplicas('narrow', state, facts);
}

/** Makes the step `what` wait for the replicas. Null once all live replicas serve the leaf in the Secret. */
function waitForReplicas(
  what: RotationAction['kind'],
  state: CaSecretState,
  facts: TrustState,
): PendingStep | null {
  // INVARIANT: an empty list does not prove that all replicas serve the new leaf.
  if (facts.replicas.length === 0) return waiting(what, null, 'no live replica was seen yet');
  const names = replicasWithoutLeaf(state.leaf, facts.replicas);
  if (names.length === 0) return null;
  return waiting(what, null, `waits for ${names.join(', ')} to be seen serving the leaf in the Secret`);
}

function pendingToken(what: RotationRequest['what'], state: CaSecretState, { request }: RotationPlanInput) {
  return request?.what === what && request.token !== state.rotatedFor ? request.token : null;
}

function due(kind: CaSecretAction['kind'], why: string, token: string | null = null): CaSecretAction {
  return { writes: 'secret', kind, why, token };
}

function waiting(what: RotationAction['kind'], atMs: number | null, why: string): PendingStep {
  return { what, atMs, why };
}
