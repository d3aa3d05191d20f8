/**
 * The Secret's content: every key and certificate of a rotation. So each step is one write, and a leader that dies between two steps
 * leaves nothing half done.
 */
import { distinctCertificates } from './bundle.ts';
import {
  chainPemOfLeaf,
  pemOf,
  type Certificate,
  type CertificateWithKey,
  type LeafCertificate,
} from './certificate.ts';
import { unusableCertificateSource, type CertificateSourceContent } from './source.ts';

export interface PreparedNextAuthority extends CertificateWithKey {
  /** The next CA's key, signed by the current CA. Null if that one had expired or did not exist. */
  readonly cross: Certificate | null;
  readonly preparedAtMs: number;
}

/** INVARIANT: `current` and `leaf` are both null or both not. If they are null, `next` is not. Times are the API server's. */
export interface CaSecretState {
  readonly createdAtMs: number;
  /** The cluster that the CA was created for; null if that was unknown. */
  readonly cluster: string | null;
  readonly current: CertificateWithKey | null;
  readonly next: PreparedNextAuthority | null;
  /** Earlier CAs, latest first. Their keys are deleted, and API servers still trust them for a while. */
  readonly retired: readonly { readonly certificate: Certificate; readonly retiredAtMs: number }[];
  readonly leaf: LeafCertificate | null;
  /** When `current` took over. */
  readonly switchedAtMs: number | null;
  /** When every live replica was seen serving a leaf of `current`. */
  readonly confirmedAtMs: number | null;
  /** The token of the last rotation request that was handled. */
  readonly rotatedFor: string | null;
}

/** The result of reading a Secret. An expired CA is a `state` like any other. */
export type CaSecretReadResult =
  | { readonly kind: 'missing' }
  | { readonly kind: 'broken'; readonly why: string }
  | { readonly kind: 'state'; readonly state: CaSecretState };

/** LIMIT: at this many retired CAs, a requested rotation waits. Before a scheduled rotation, earlier ones have long expired. */
export const retiredAuthoritiesMax = 8;

/** The text of each key of the Secret. A key without text is left out. */
const encoders = {
  'ca.crt': ({ current }) => current?.certificate.pem,
  'ca.key': ({ current }) => current?.keyPem,
  'tls.crt': ({ leaf }) => leaf && chainPemOfLeaf(leaf),
  'tls.key': ({ leaf }) => leaf?.keyPem,
  'next-ca.crt': ({ next }) => next?.certificate.pem,
  'next-ca.key': ({ next }) => next?.keyPem,
  'next-ca-cross.crt': ({ next }) => next?.cross?.pem,
  'retired-ca.crt': ({ retired }) => pemOf(retired.map(({ certificate }) => certificate)),
  'state.json': (state) => `${JSON.stringify(stateJson(state), null, 2)}\n`,
} satisfies Record<string, (state: CaSecretState) => string | null | undefined>;

export type CaSecretDataKey = keyof typeof encoders;
export const caSecretDataKeys = Object.keys(encoders) as readonly CaSecretDataKey[];

/** The `data` of a Secret that stores `state`. Keys of other writers are copied from `before`. */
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

/** The CAs that API servers must trust, in PEM. Empty if all have expired. */
export function caBundleOfSecretState({ current, next, retired }: CaSecretState, nowMs: number): string {
  const all = [current, next, ...retired].flatMap((each) => each?.certificate ?? []);
  return pemOf(distinctCertificates(all).filter((each) => !each.isExpiredAt(nowMs)));
}

export function certificatesInCaSecret(reading: CaSecretReadResult, nowMs: number): CertificateSourceContent {
  if (reading.kind === 'missing') return unusableCertificateSource('the Secret is missing');
  if (reading.kind === 'broken')
    return unusableCertificateSource(`the Secret cannot be used: ${reading.why}`);
  const { leaf, current, confirmedAtMs } = reading.state;
  const caPem = caBundleOfSecretState(reading.state, nowMs);
  if (current === null) return { leaf: null, problem: 'the authority has no leaf yet', caPem };
  return { leaf, caPem, issuer: current, isUnconfirmed: confirmedAtMs === null };
}
