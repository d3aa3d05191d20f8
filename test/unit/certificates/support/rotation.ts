/** States of a rotation, and facts about them. */
import type { JsonObject } from '../../../../src/general/json.ts';
import {
  caBundleOfState,
  offerInCaSecret,
  type CaSecretState,
} from '../../../../src/certificates/authority-state.ts';
import { carryOutStep } from '../../../../src/certificates/carry-out.ts';
import { defaultLifetimes } from '../../../../src/certificates/lifetimes.ts';
import type { RotationPlanInput, CaSecretAction } from '../../../../src/certificates/plan.ts';
import type { CertificateOffer } from '../../../../src/certificates/source.ts';

export const second = 1000;
export const hour = 3600 * second;
export const day = 24 * hour;
export const t0 = Date.UTC(2026, 0, 2, 3, 4, 5);
export const hosts = ['lockwarden.lockwarden-system.svc', '127.0.0.1'];
export const lifetimes = defaultLifetimes;

export function step(
  state: CaSecretState | null,
  kind: CaSecretAction['kind'],
  nowMs: number,
  extra: Partial<CaSecretAction & Parameters<typeof carryOutStep>[2]> = {},
): Promise<CaSecretState> {
  const action = { writes: 'secret', kind, why: 'test', serveAtOnce: true, ...extra } as const;
  return carryOutStep(action, state, { nowMs, hosts, lifetimes, ...extra });
}

/** A new, confirmed CA. */
export async function stable(nowMs = t0, own = lifetimes): Promise<CaSecretState> {
  return step(await step(null, 'create', nowMs, { lifetimes: own }), 'confirm', nowMs);
}

export async function rotated(state: CaSecretState, nowMs = t0): Promise<CaSecretState> {
  return step(await step(state, 'prepare', nowMs), 'switch', nowMs);
}

export const bundle = (...states: CaSecretState[]): string =>
  states.map((each) => caBundleOfState(each, t0)).join('');

export const offer = (state: CaSecretState, nowMs = t0): CertificateOffer =>
  offerInCaSecret({ kind: 'state', state }, nowMs);

/** Replicas `a`, `b` and `c` that serve the leaves of these states. */
export function serving(...states: (CaSecretState | null)[]): Pick<RotationPlanInput, 'replicas'> {
  const replicas = states.map((state, index) => ({
    name: 'abc'.charAt(index),
    servesLeaf: state?.leaf?.certificate.fingerprint ?? null,
    ...(state?.current && { needs: [state.current.certificate.fingerprint] }),
  }));
  return { replicas };
}

export function configuration(...bundles: readonly string[]): JsonObject {
  const service = { name: 'lockwarden', namespace: 'lockwarden-system' };
  const webhooks = bundles.map((pem, index) => ({
    name: `entry-${index}`,
    clientConfig: { service, caBundle: btoa(pem) },
  }));
  return { metadata: { resourceVersion: '7' }, webhooks };
}

/** By default, `state` was published an hour ago and three replicas serve its leaf. */
export function factsOf(
  state: CaSecretState,
  nowMs: number,
  changed: Partial<RotationPlanInput> = {},
): RotationPlanInput {
  return {
    nowMs,
    authority: { kind: 'state', state },
    bundles: [caBundleOfState(state, nowMs), caBundleOfState(state, nowMs)],
    bundleSinceMs: nowMs - hour,
    hosts,
    lifetimes,
    request: null,
    ...serving(state, state, state),
    ...changed,
  };
}
