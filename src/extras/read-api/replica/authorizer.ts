/**
 * Authenticates and authorizes the callers of the read API. INVARIANT: it fails closed. A request is served only if a local check of the
 * token's signature, a TokenReview and a SubjectAccessReview have succeeded, in this order, each within the last minute.
 */
import { createHash } from 'node:crypto';
import type { KubeObject, TokenReview } from '../../../kube-client/objects.ts';
import type { Resource } from '../../../kube-client/paths.ts';
import { create } from '../../../kube-client/requests.ts';
import { subjectAccessReviews, tokenReviews } from '../../../kube-client/resources.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { AnswerCache } from './answer-cache.ts';
import { IssuerKeyCache } from './cluster-keys.ts';
import type { ReadApiDependencies } from './context.ts';
import { readApiRbacGroup, type ReadQuery } from './query.ts';
import { overloadedError, StatusError, unauthorizedError, unavailableError } from './status-error.ts';
import { readApiAudience } from '../../../webhook/replica/names.ts';
import { isWellFormedJwt, verifyToken, type TokenRejectionReason } from './token.ts';

interface User {
  readonly username: string;
  readonly uid: string;
  readonly groups: readonly string[];
  readonly extra: Readonly<Record<string, readonly string[]>>;
}

export interface AuthenticatedCaller {
  readonly user: User;
  /** A hash of the bearer token, so that the caches do not hold the token itself. */
  readonly key: string;
  /** The token's expiry, in Unix milliseconds by the API server's clock. */
  readonly expiresMs: number;
}

type Access = Pick<ReadQuery, 'resource' | 'verb' | 'namespace'>;

/** The result of checking a token. `remembered`: a cached TokenReview accepted the token. `rejected`: the API server did not. */
type Authentication =
  | { readonly outcome: 'accepted' | 'remembered'; readonly caller: AuthenticatedCaller }
  | { readonly outcome: 'missing' | 'rejected' | TokenRejectionReason };

/** LIMIT: a TokenReview or SubjectAccessReview for a user with a thousand groups takes some 100 KiB. */
const answerBytesMax = 1024 * 1024;
/** LIMIT: other log lines already report an unreachable API server. */
const warnEveryMs = 60_000;

type Options = Pick<ReadApiDependencies, 'client' | 'clock' | 'limits' | 'log' | 'metrics' | 'nowMs'>;

export class Authorizer {
  readonly #options: Options;
  readonly #keys: IssuerKeyCache;
  readonly #users: AnswerCache<User | null>;
  readonly #permissions: AnswerCache<boolean>;
  #reviewsInFlight = 0;
  #warnedAt = -Infinity;

  constructor(options: Options) {
    this.#options = options;
    this.#keys = new IssuerKeyCache(options);
    this.#users = new AnswerCache(options.limits.cacheEntriesMax, options.clock);
    this.#permissions = new AnswerCache(options.limits.cacheEntriesMax, options.clock);
  }

  /**
   * Identifies the caller by the `Authorization` header.
   * @throws StatusError
   */
  async authenticate(authorization = ''): Promise<AuthenticatedCaller> {
    const { authentications } = this.#options.metrics;
    const result = await this.#identify(authorization).catch((error: unknown) => {
      authentications.inc({ outcome: error === overloadedError ? 'overload' : 'unavailable' });
      return this.#failClosed(error);
    });
    authentications.inc({ outcome: result.outcome });
    if ('caller' in result) return result.caller;
    throw unauthorizedError;
  }

  /**
   * Checks that RBAC allows the caller this access.
   * @throws StatusError if the permission is missing or cannot be checked
   */
  async authorize({ user, key }: AuthenticatedCaller, access: Access): Promise<void> {
    const { resource, verb, namespace } = access;
    const { allowedTtlMs, deniedTtlMs } = this.#options.limits;
    const isAllowed = await this.#permissions.get(
      JSON.stringify([key, resource, verb, namespace]),
      () => this.#reviewAccess(user, access).catch((error: unknown) => this.#failClosed(error)),
      (allowed) => (allowed ? allowedTtlMs : deniedTtlMs),
    );
    if (isAllowed) return;
    // The message has the API server's wording. INVARIANT: it does not reveal whether the namespace exists, or what is in it.
    const scope = namespace === null ? 'at the cluster scope' : `in the namespace "${namespace}"`;
    const message = `you cannot ${verb} resource "${resource}" in API group "${readApiRbacGroup}" ${scope}`;
    throw new StatusError(403, 'Forbidden', message);
  }

  async #identify(authorization: string): Promise<Authentication> {
    const { limits, nowMs } = this.#options;
    // SOURCE: https://www.rfc-editor.org/rfc/rfc6750#section-2.1 (the word "Bearer" is case-insensitive)
    const token = /^bearer +(\S+)$/i.exec(authorization)?.[1];
    if (token === undefined) return { outcome: 'missing' };
    const expiry = await this.#verify(token);
    if (typeof expiry !== 'number') return { outcome: expiry };

    // INVARIANT: the signature is verified by now, so a forged token costs neither a TokenReview nor a cache entry.
    const key = createHash('sha256').update(token).digest('base64url');
    const outcome = this.#users.peek(key) === undefined ? 'accepted' : 'remembered';
    const user = await this.#users.get(
      key,
      () => this.#reviewToken(token),
      (found) => (found === null ? limits.deniedTtlMs : Math.min(limits.allowedTtlMs, expiry - nowMs())),
    );
    return user === null ? { outcome: 'rejected' } : { outcome, caller: { user, key, expiresMs: expiry } };
  }

  async #verify(token: string): Promise<number | TokenRejectionReason> {
    const { limits, nowMs } = this.#options;
    if (!isWellFormedJwt(token, limits.tokenLengthMax)) return 'malformed';
    const keys = await this.#keys.current();
    const result = await verifyToken(token, keys, nowMs());
    const newer = result === 'unknownKey' ? await this.#keys.newerThan(keys) : null;
    return newer === null ? result : verifyToken(token, newer, nowMs());
  }

  /** Asks the API server whose token it is. Null if it is invalid, or not for lockwarden's audience. */
  async #reviewToken(token: string): Promise<User | null> {
    const spec = { token, audiences: [readApiAudience] };
    const { status } = await this.#review(tokenReviews, { kind: 'TokenReview', spec });
    // INVARIANT: the status must confirm lockwarden's audience. An authenticator without audience support omits the audiences, and the
    // token may then be meant for any service.
    const isForUs = status?.audiences?.includes(readApiAudience) === true;
    if (status?.authenticated !== true || !isForUs) return null;
    const user = readUser(status.user);
    return user.username === '' || user.username === 'system:anonymous' ? null : user;
  }

  async #reviewAccess({ username, ...details }: User, access: Access): Promise<boolean> {
    const { resource, verb, namespace } = access;
    const spec = {
      user: username,
      ...details,
      // SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/authorization-resources/subject-access-review-v1/
      // An empty namespace means all namespaces.
      resourceAttributes: {
        group: readApiRbacGroup,
        version: 'v1',
        resource,
        verb,
        namespace: namespace ?? '',
      },
    };
    const { status } = await this.#review(subjectAccessReviews, { kind: 'SubjectAccessReview', spec });
    return status?.allowed === true && status.denied !== true;
  }

  async #review<T extends KubeObject>(resource: Resource<T>, review: NoInfer<T>): Promise<T> {
    const { client, limits } = this.#options;
    if (this.#reviewsInFlight >= limits.reviewsInFlightMax) throw overloadedError;
    this.#reviewsInFlight += 1;
    try {
      const options = { timeoutMs: limits.reviewTimeoutMs, bytesMax: answerBytesMax };
      return await create(client, resource, { apiVersion: resource.apiVersion, ...review }, options);
    } finally {
      this.#reviewsInFlight -= 1;
    }
  }

  #failClosed(error: unknown): never {
    if (error === overloadedError) throw overloadedError;
    const now = this.#options.clock.monotonicMs();
    if (now - this.#warnedAt >= warnEveryMs) {
      this.#warnedAt = now;
      this.#options.log.warn({ reason: messageOf(error) }, 'read API cannot let anybody in');
    }
    throw unavailableError;
  }
}

function readUser(user: NonNullable<TokenReview['status']>['user']): User {
  // A precaution against prototype pollution.
  const extra = Object.entries(user?.extra ?? {}).filter(([key]) => key !== '__proto__');
  return {
    username: user?.username ?? '',
    uid: user?.uid ?? '',
    groups: user?.groups ?? [],
    extra: Object.fromEntries(extra.map(([key, values]) => [key, values ?? []])),
  };
}
