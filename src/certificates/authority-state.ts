/**
 * The content of the Secret in which lockwarden keeps its own CA and the *leaf*, the TLS certificate that replicas serve. It holds all keys
 * and certificates, so each step of a rotation is a single write, and a leader that dies between two steps leaves nothing half done.
 */
import { distinctCertificates } from './bundle.ts';
import {
  chainPemOf,
  pemOf,
  type Certificate,
  type CertificateWithKey,
  type LeafCertificate,
} from './certificate.ts';
import { unusableOffer, type CertificateOffer } from './source.ts';

/** The CA that a rotation has prepared, and that does not sign leaves yet. */
export interface NextAuthority extends CertificateWithKey {
  /** Its public key, signed by the current CA. Null if no valid CA could sign it. */
  readonly cross: Certificate | null;
  readonly preparedAtMs: number;
}

/**
 * The parsed content of the CA Secret. Times are by the API server's clock.
 *
 * INVARIANT: `current` and `leaf` exist together or not at all. While they do not exist, `next` does.
 */
export interface CaSecretState {
  readonly createdAtMs: number;
  /** The cluster that the CA was created for, to detect a copied Secret. Null if it was unknown. */
  readonly cluster: string | null;
  readonly current: CertificateWithKey | null;
  readonly next: NextAuthority | null;
  /** Replaced CAs, latest first. Their keys are deleted, but they stay in the `caBundle` for a while. */
  readonly retired: readonly { readonly certificate: Certificate; readonly retiredAtMs: number }[];
  readonly leaf: LeafCertificate | null;
  /** When the current CA began to sign the leaf; null before the first CA is in use. */
  readonly switchedAtMs: number | null;
  /** When every live replica was seen serving a leaf of the current CA; null until then. */
  readonly confirmedAtMs: number | null;
  /** The token of the last manual request that was carried out, so that it is not repeated. */
  readonly rotatedFor: string | null;
}

/** The result of parsing the CA Secret. A Secret whose CA has expired is not broken. */
export type CaSecretReading =
  | { readonly kind: 'missing' }
  | { readonly kind: 'broken'; readonly why: string }
  | { readonly kind: 'state'; readonly state: CaSecretState };

/**
 * LIMIT: a manual rotation waits while this many replaced CAs are still trusted. A scheduled one needs no limit, because earlier CAs have
 * long expired by then.
 */
export const retiredAuthoritiesMax = 8;

/** How each data key of the Secret is written. A key with an empty value is left out. */
const encoders = {
  'ca.crt': ({ current }) => current?.certificate.pem,
  'ca.key': ({ current }) => current?.keyPem,
  'tls.crt': ({ leaf }) => leaf && chainPemOf(leaf),
  'tls.key': ({ leaf }) => leaf?.keyPem,
  'next-ca.crt': ({ next }) => next?.certificate.pem,
  'next-ca.key': ({ next }) => next?.keyPem,
  'next-ca-cross.crt': ({ next }) => next?.cross?.pem,
  'retired-ca.crt': ({ retired }) => pemOf(retired.map(({ certificate }) => certificate)),
  'state.json': (state) => `${JSON.stringify(stateJson(state), null, 2)}\n`,
} satisfies Record<string, (state: CaSecretState) => string | null | undefined>;

export type CaSecretDataKey = keyof typeof encoders;
export const caSecretDataKeys = Object.keys(encoders) as readonly CaSecretDataKey[];

/** Encodes a state as the Secret's `data`. Keys that other writers have added are copied from `before`. */
export function encodeCaSecretData(state: CaSecretState, before: object = {}): Record<string, string> {
  const data = new Map<string, string>(Object.entries(before));
  for (const key of caSecretDataKeys) {
    const text = encoders[key](state);
    if (text) data.set(key, Buffer.from(text).toString('base64'));
    else data.delete(key);
  }
  return Object.fromEntries(data);
}

function stateJson(state: CaSecretState): object {
  const date = (ms?: number | null): Date | null => (ms == null ? null : new Date(ms));
  return {
    version: 1,
    cluster: state.cluster,
    created: date(state.createdAtMs),
    prepared: date(state.next?.preparedAtMs),
    switched: date(state.switchedAtMs),
    confirmed: date(state.confirmedAtMs),
    retired: state.retired.map(({ retiredAtMs }) => date(retiredAtMs)),
    rotatedFor: state.rotatedFor,
  };
}

/** The unexpired current, next and retired CAs, in PEM. Empty if all have expired. */
export function caBundleOfState({ current, next, retired }: CaSecretState, nowMs: number): string {
  const all = [current, next, ...retired].flatMap((each) => each?.certificate ?? []);
  return pemOf(distinctCertificates(all).filter((each) => !each.isExpiredAt(nowMs)));
}

/** The leaf and the CAs that the CA Secret offers to a replica, or why it has no leaf. */
export function offerInCaSecret(reading: CaSecretReading, nowMs: number): CertificateOffer {
  if (reading.kind === 'missing') return unusableOffer('the Secret is missing');
  if (reading.kind === 'broken') return unusableOffer(`the Secret cannot be used: ${reading.why}`);
  const { leaf, current, confirmedAtMs } = reading.state;
  const caPem = caBundleOfState(reading.state, nowMs);
  if (current === null) return { leaf: null, problem: 'the authority has no leaf yet', caPem };
  return { leaf, caPem, issuer: current, isUnconfirmed: confirmedAtMs === null };
}
