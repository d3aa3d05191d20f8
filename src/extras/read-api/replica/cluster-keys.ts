/**
 * Caches the public keys that verify ServiceAccount tokens. A token with an unknown key, as after a rotation, triggers an early refresh.
 * One cooldown for all callers limits these.
 */
import { createLocalJWKSet, type JSONWebKeySet } from 'jose';
import { isObject, listAt, textAt } from '../../../general/json.ts';
import type { ReadApiDependencies } from './context.ts';
import type { IssuerKeys } from './token.ts';

/** LIMIT: an RSA key takes 500 bytes. A cluster has one or two, and a few more during a rotation. */
const answerBytesMax = 64 * 1024;
const keysMax = 32;
/** LIMIT: a failed fetch is retried soon, but not for every request. */
const failedMs = 1_000;

type Options = Pick<ReadApiDependencies, 'client' | 'clock' | 'limits'>;

export class IssuerKeyCache {
  readonly #options: Options;
  #keys: IssuerKeys | null = null;
  #fetching: Promise<IssuerKeys> | null = null;
  #failure: { readonly error: unknown; readonly at: number } | null = null;
  #fetchedAt = -Infinity;
  #refreshedAt = -Infinity;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * The cached keys, or newly fetched ones.
   * INVARIANT: they are never older than `keysTtlMs`.
   * @throws if they cannot be fetched, so that nobody is authenticated
   */
  async current(): Promise<IssuerKeys> {
    const now = this.#options.clock.monotonicMs();
    if (this.#keys !== null && now - this.#fetchedAt < this.#options.limits.keysTtlMs) return this.#keys;
    return this.#sharedFetch(now);
  }

  /** Keys that are newer than `known`, fetched early if necessary. Null if the last such fetch is too recent. */
  async newerThan(known: IssuerKeys): Promise<IssuerKeys | null> {
    if (this.#keys !== known) return this.#keys;
    if (this.#fetching !== null) return this.#fetching;
    const now = this.#options.clock.monotonicMs();
    if (now - this.#refreshedAt < this.#options.limits.keysCooldownMs) return null;
    this.#refreshedAt = now;
    return this.#sharedFetch(now);
  }

  #sharedFetch(now: number): Promise<IssuerKeys> {
    if (this.#failure !== null && now - this.#failure.at < failedMs) throw this.#failure.error;
    return (this.#fetching ??= this.#fetch(now));
  }

  async #fetch(now: number): Promise<IssuerKeys> {
    try {
      const [discovery, keySet] = await Promise.all([
        this.#get('/.well-known/openid-configuration'),
        // The document's `jwks_uri` is ignored, because it may point anywhere. The API server's identity is verified.
        this.#get('/openid/v1/jwks'),
      ]);
      const issuer = textAt(discovery, 'issuer');
      if (issuer === '') throw new Error('the API server does not say who issues its tokens');
      this.#keys = { issuer, find: createLocalJWKSet(keySetOf(keySet)) };
      this.#fetchedAt = now;
      return this.#keys;
    } catch (error) {
      this.#failure = { error, at: this.#options.clock.monotonicMs() };
      throw error;
    } finally {
      this.#fetching = null;
    }
  }

  async #get(path: string): Promise<unknown> {
    const { client, limits } = this.#options;
    const { body } = await client.request({
      method: 'GET',
      path,
      accept: 'application/json, application/jwk-set+json',
      timeoutMs: limits.reviewTimeoutMs,
      bytesMax: answerBytesMax,
    });
    return body;
  }
}

/**
 * Reads the API server's key set.
 * INVARIANT: only RSA and EC keys are kept, the kinds that API servers sign with. Anybody who can read a symmetric key could forge tokens
 * with it.
 */
function keySetOf(body: unknown): JSONWebKeySet {
  const keys = listAt(body, 'keys')
    .filter(isObject)
    .filter((key) => ['RSA', 'EC'].includes(textAt(key, 'kty')));
  if (keys.length === 0 || keys.length > keysMax) {
    throw new Error(`the API server lists ${keys.length} keys for signing tokens`);
  }
  return { keys };
}
