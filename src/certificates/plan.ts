/**
 * The next step of a rotation, derived from what is stored and observed now. Nothing is remembered, so a new leader gets the same result.
 *
 * The steps are: `prepare` the next CA in the Secret; `publish` it in every webhook entry, and wait; `switch` to it, with a new leaf;
 * `confirm` that every live replica serves that leaf; `retire` the old CA from the Secret; `narrow` the entries to the remaining CAs.
 */
import {
  caBundleOfSecretState,
  certificatesInCaSecret,
  retiredAuthoritiesMax,
  type CaSecretReadResult,
  type CaSecretState,
} from './authority-state.ts';
import {
  bundleToPublish,
  otherPublishedAuthorities,
  isCaInEveryBundle,
  replicasNotServingLeaf,
  bundleContainsAllCas,
} from './bundle.ts';
import { certificateRenewalDueAtMs } from './lifetimes.ts';
import type { ObservedTrustState } from './observed-bundle.ts';
import { hostsMissingFromCertificate } from './verify.ts';

/** The phases of a rotation, and what each means. */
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

/** A rotation that a user has requested. Each token is handled once. */
export interface RotationRequest {
  readonly what: 'leaf' | 'authority';
  readonly token: string;
}

export interface RotationPlanInput extends ObservedTrustState {
  readonly authority: CaSecretReadResult;
  readonly request: RotationRequest | null;
}

/** A write of the Secret. `carryOutRotationStep` turns it into the state to write. */
export interface CaSecretWriteAction {
  readonly writes: 'secret';
  readonly kind: 'create' | 'replaceBroken' | 'prepare' | 'switch' | 'renewLeaf' | 'confirm' | 'retire';
  readonly why: string;
  /** The request that this step fulfils. It is stored in the same write. */
  readonly token?: string | null;
  /** For `create` and `replaceBroken`: whether to use the new CA without publishing it first. */
  readonly serveAtOnce?: boolean;
  /** For `retire`: the retired CAs that stay. Default: none. */
  readonly keep?: CaSecretState['retired'];
}

/** A write of the webhook configuration. The plan only reports it; `WebhookWriter` carries it out. */
interface BundleAction {
  readonly writes: 'bundle';
  readonly kind: 'publish' | 'narrow';
  readonly why: string;
  readonly bundle: string;
}

export type RotationAction = CaSecretWriteAction | BundleAction;

export interface PendingRotationStep {
  readonly what: string;
  /** When the step is due; null if it waits for a condition. */
  readonly atMs: number | null;
  readonly why: string;
}

export interface RotationPlan {
  readonly phase: RotationPhase;
  /** The steps that are due now: at most one write of each object. Neither has to wait for the other. */
  readonly actions: readonly RotationAction[];
  readonly next: PendingRotationStep;
}

/** An action that is due now, or when it will be due. Null if the step does not apply. */
type RotationStep = CaSecretWriteAction | PendingRotationStep | null;

/** In order of priority: steps that protect callers now come before those that prepare for later. */
const allSteps = [switchStep, renewStep, prepareStep, confirmStep, retireStep, narrowStep];

export function planRotation(facts: RotationPlanInput): RotationPlan {
  const { authority, nowMs } = facts;
  const steps =
    authority.kind === 'state'
      ? allSteps.flatMap((step) => step(authority.state, facts) ?? [])
      : [createStep(facts)];
  const actions = [bundleAction(facts), steps.find((step) => 'writes' in step)].filter(
    (each) => each != null,
  );
  const next =
    actions[0] === undefined
      ? waitToReport(steps.filter((step) => 'what' in step))
      : waiting(actions[0].kind, nowMs, actions.map(({ why }) => why).join('; '));
  return { phase: rotationPhaseOf(facts), actions, next };
}

export function rotationPhaseOf(
  facts: Pick<RotationPlanInput, 'authority' | 'bundles' | 'nowMs'>,
): RotationPhase {
  const { authority, bundles, nowMs } = facts;
  if (authority.kind !== 'state') return authority.kind === 'missing' ? 'Missing' : 'Broken';
  const { next, retired, confirmedAtMs } = authority.state;
  if (next !== null) return isCaInEveryBundle(bundles, next.certificate.pem) ? 'Published' : 'Prepared';
  const caPem = caBundleOfSecretState(authority.state, nowMs);
  if (!isCaInEveryBundle(bundles, caPem)) return 'Unpublished';
  if (confirmedAtMs === null) return 'Switched';
  return retired.length > 0 || otherPublishedAuthorities(caPem, facts).length > 0 ? 'Confirmed' : 'Stable';
}

/** The wait to show in the status: a running rotation, then a step that waits for a condition (an operator can help), then the earliest. */
function waitToReport(waits: readonly PendingRotationStep[]): PendingRotationStep {
  const running = waits.find(({ what }) => what === 'switch' || what === 'confirm');
  const [earliest] = waits.toSorted((one, other) => (one.atMs ?? 0) - (other.atMs ?? 0));
  return running ?? earliest ?? waiting('prepare', null, 'nothing can be renewed');
}

function bundleAction(facts: RotationPlanInput): BundleAction | null {
  const offer = certificatesInCaSecret(facts.authority, facts.nowMs);
  const bundle = bundleToPublish(offer, facts);
  if (bundle === null) return null;
  const lacking = facts.bundles.filter((each) => !bundleContainsAllCas(each, offer.caPem)).length;
  if (lacking > 0) {
    const why = `${lacking} of ${facts.bundles.length} webhook entries do not trust every authority in use`;
    return { writes: 'bundle', kind: 'publish', why, bundle };
  }
  const extra = otherPublishedAuthorities(bundle, facts).length;
  const why = `webhook entries trust ${extra === 1 ? 'an authority' : `${extra} authorities`} that nobody needs`;
  return extra === 0 ? null : { writes: 'bundle', kind: 'narrow', why, bundle };
}

function createStep(facts: RotationPlanInput): CaSecretWriteAction {
  const { authority, replicas, request } = facts;
  const action =
    authority.kind === 'broken'
      ? due('replaceBroken', `the authority cannot be used: ${authority.why}`, request?.token)
      : due('create', 'there is no authority yet', request?.token);
  // INVARIANT: replicas that still serve a leaf of the lost CA continue until API servers trust the new one.
  const isServing = replicas.some(({ servesLeaf }) => servesLeaf !== null);
  return { ...action, serveAtOnce: !isServing || otherPublishedAuthorities('', facts).length === 0 };
}

function switchStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const { bundles, bundleSinceMs, nowMs, lifetimes } = facts;
  const next = state.next?.certificate;
  if (next === undefined) return null;
  if (next.notBeforeMs > nowMs)
    return waiting('switch', next.notBeforeMs, 'the next authority is not valid yet');
  const atMs = bundleSinceMs + lifetimes.publishDwellMs;
  const skipReason = reasonToSkipWait(state, facts);
  if (
    next.isExpiredAt(nowMs) ||
    !isCaInEveryBundle(bundles, next.pem) ||
    (skipReason === null && nowMs < atMs)
  )
    return waiting('switch', atMs, 'API servers are given time to hear of the next authority');
  const why = skipReason ?? 'every webhook entry has trusted the next authority for long enough';
  // A switch issues a new leaf too, so it fulfils a request for one.
  return due('switch', why, pendingToken('leaf', state, facts));
}

function reasonToSkipWait(
  state: CaSecretState,
  { bundles, replicas, nowMs }: ObservedTrustState,
): string | null {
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
  const missing = hostsMissingFromCertificate(leaf, hosts);
  if (missing.length > 0) return due('renewLeaf', `the leaf does not name ${missing.join(', ')}`);
  const atMs = certificateRenewalDueAtMs(leaf, lifetimes.leafValidityMs);
  if (nowMs < atMs) return waiting('renewLeaf', atMs, 'the leaf is renewed before it comes near its end');
  // INVARIANT: a leaf that expires with its CA gains nothing by renewal, and would be renewed for ever.
  if (Math.min(nowMs + lifetimes.leafValidityMs, current.notAfterMs) < leaf.notAfterMs + 1000) return null;
  return due('renewLeaf', leaf.isExpiredAt(nowMs) ? 'the leaf has expired' : 'the leaf is near its end');
}

function prepareStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const { nowMs, lifetimes } = facts;
  const { current, next, retired } = state;
  const token = pendingToken('authority', state, facts);
  const prepare = (why: string): RotationStep => due('prepare', why, token);
  const newest = (next ?? current)?.certificate;
  if (newest === undefined) return prepare('there is no authority in use');
  const atMs = certificateRenewalDueAtMs(newest, lifetimes.caValidityMs);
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
 * A CA that was lost with the Secret is dropped right after `confirm`, while a retired one stays trusted. So this step waits for a replica
 * that may only be cut off, and would come back with a leaf of the lost CA.
 */
function waitForUnheard(state: CaSecretState, facts: ObservedTrustState): PendingRotationStep | null {
  const { unheard = [], bundleSinceMs, nowMs, lifetimes } = facts;
  const names = replicasNotServingLeaf(
    state.leaf,
    unheard.filter(({ servesLeaf }) => servesLeaf !== null),
  );
  const isOver = nowMs >= bundleSinceMs + lifetimes.retireAfterMs;
  if (
    names.length === 0 ||
    isOver ||
    otherPublishedAuthorities(caBundleOfSecretState(state, nowMs), facts).length === 0
  )
    return null;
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
  const atMs = (confirmedAtMs ?? Infinity) + lifetimes.retireAfterMs;
  const wait = waitForReplicas('retire', state, facts);
  if (nowMs >= atMs && wait === null)
    return due('retire', 'every replica has served under the new authority for long enough');
  const keep = retired.filter(({ certificate }) => !certificate.isExpiredAt(nowMs));
  if (keep.length < retired.length) return { ...due('retire', 'an old authority has expired'), keep };
  if (nowMs >= atMs) return wait;
  const why =
    pendingToken('authority', state, facts) !== null && retired.length >= retiredAuthoritiesMax
      ? 'the new authority that was asked for waits until earlier ones have retired'
      : 'the old authority stays trusted for a while, should an API server not have heard of the new one';
  return waiting('retire', Math.min(atMs, ...retired.map(({ certificate }) => certificate.notAfterMs)), why);
}

/** Waits while entries trust extra CAs that a replica may still need. Afterwards `bundleAction` removes them. */
function narrowStep(state: CaSecretState, facts: RotationPlanInput): RotationStep {
  const extra = otherPublishedAuthorities(caBundleOfSecretState(state, facts.nowMs), facts);
  return extra.length === 0 ? null : waitForReplicas('narrow', state, facts);
}

/** Which replicas a step still waits for. Null once every live replica serves the leaf in the Secret. */
function waitForReplicas(
  what: RotationAction['kind'],
  state: CaSecretState,
  facts: ObservedTrustState,
): PendingRotationStep | null {
  // INVARIANT: an empty list of replicas does not count as confirmation by all.
  if (facts.replicas.length === 0) return waiting(what, null, 'no live replica was seen yet');
  const names = replicasNotServingLeaf(state.leaf, facts.replicas);
  if (names.length === 0) return null;
  return waiting(what, null, `waits for ${names.join(', ')} to be seen serving the leaf in the Secret`);
}

function pendingToken(what: RotationRequest['what'], state: CaSecretState, { request }: RotationPlanInput) {
  return request?.what === what && request.token !== state.rotatedFor ? request.token : null;
}

function due(
  kind: CaSecretWriteAction['kind'],
  why: string,
  token: string | null = null,
): CaSecretWriteAction {
  return { writes: 'secret', kind, why, token };
}

function waiting(what: RotationAction['kind'], atMs: number | null, why: string): PendingRotationStep {
  return { what, atMs, why };
}
