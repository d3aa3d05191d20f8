import { base64url, generateSecret, SignJWT, UnsecuredJWT } from 'jose';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  Authorizer,
  type AuthenticatedCaller,
} from '../../../../../src/extras/read-api/replica/authorizer.ts';
import { readApiLimits } from '../../../../../src/extras/read-api/replica/limits.ts';
import {
  unauthorizedError,
  type StatusError,
} from '../../../../../src/extras/read-api/replica/status-error.ts';
import { countsOf } from '../../../../support/webhook/https.ts';
import {
  audience,
  issuer,
  signingKey,
  type FakeCluster,
} from '../../../../support/extras/read-api/read-api-cluster.ts';
import { createContext, t0, type TestContext } from '../../../../support/extras/read-api/read-api.ts';
import { patience } from '../../../../support/patience.ts';

let context: TestContext;
let cluster: FakeCluster;
let authorizer: Authorizer;
let token: string;

beforeEach(async () => {
  context = await createContext();
  cluster = context.cluster;
  authorizer = new Authorizer(context);
  token = await cluster.mint('team:reader');
});

const codeOf = (check: Promise<unknown>) =>
  check.then(() => 200).catch((error: unknown) => (error as StatusError).code);
const login = (bearer = token) => codeOf(authorizer.authenticate(`Bearer ${bearer}`));
const access = (caller: AuthenticatedCaller, change = {}) =>
  codeOf(authorizer.authorize(caller, { ...list, ...change }));
const outcomes = () => countsOf(context.metrics.authentications);

const keyRequests = ['GET /.well-known/openid-configuration', 'GET /openid/v1/jwks'];
const tokenReview = 'POST /apis/authentication.k8s.io/v1/tokenreviews';
const accessReview = 'POST /apis/authorization.k8s.io/v1/subjectaccessreviews';
const seconds = t0 / 1_000;

/** Loads the keys into the cache, so that they cause no later requests. */
async function warm(): Promise<void> {
  await login(await cluster.mint('warm:up'));
  cluster.asked.length = 0;
  context.metrics.authentications.reset();
}

const list = { resource: 'rejections', verb: 'list', namespace: 'team' } as const;

describe('a token', () => {
  it('that is valid is accepted after a TokenReview for lockwarden’s audience', async () => {
    const caller = await authorizer.authenticate(`Bearer ${token}`);
    expect(caller).toMatchObject({
      user: {
        username: 'system:serviceaccount:team:reader',
        uid: 'u',
        groups: ['g'],
        extra: { 'a/b': ['c'] },
      },
      expiresMs: t0 + 3_600_000,
    });
    expect(cluster.asked.toSorted()).toEqual([...keyRequests, tokenReview].toSorted());
    expect(cluster.reviews).toMatchObject([{ spec: { token, audiences: [audience] } }]);
    expect(await outcomes()).toEqual({ accepted: 1 });
    expect(JSON.stringify(caller)).not.toContain(token);
  });

  it.each([
    ['nothing at all', undefined],
    ['another scheme', 'Basic YTpi'],
    ['two words', 'Bearer a b'],
    ['no token', 'Bearer '],
  ])('cannot be %s', async (_what, header) => {
    await warm();
    await expect(authorizer.authenticate(header)).rejects.toBe(unauthorizedError);
    expect(await outcomes()).toEqual({ missing: 1 });
    expect(cluster.asked).toEqual([]);
  });

  const bad: readonly (readonly [string, string, () => Promise<string> | string])[] = [
    ['is garbage', 'malformed', () => 'garbage'],
    ['is three parts of garbage', 'malformed', () => 'a.b.c'],
    ['is too long', 'malformed', () => `${'a'.repeat(9_000)}.b.c`],
    ['has a bare string for its claims', 'malformed', () => jws({ alg: 'ES256' }, '"x"')],
    ['is not signed', 'malformed', () => new UnsecuredJWT({}).setIssuer(issuer).encode()],
    ['says that it needs no signature', 'malformed', () => jws({ alg: 'none' }, JSON.stringify(claims))],
    ['is signed by a shared secret', 'malformed', hmac],
    ['has another issuer', 'issuer', () => cluster.mint('x:y', { iss: 'https://evil.example' })],
    ['is for the API server', 'audience', () => cluster.mint('x:y', { aud: [issuer] })],
    ['has no audience', 'audience', () => cluster.mint('x:y', { aud: [] })],
    ['has expired', 'expired', () => cluster.mint('x:y', { exp: seconds - 10 })],
    ['is not valid yet', 'notYetValid', () => cluster.mint('x:y', { nbf: seconds + 60 })],
    ['has no expiry', 'malformed', () => cluster.mint('x:y', { exp: undefined })],
    ['has no subject', 'malformed', () => cluster.mint('x:y', { sub: undefined })],
    ['is signed with another key', 'signature', forged],
    ['was changed', 'signature', changed],
    [
      'has an unknown critical header',
      'signature',
      () => jws({ alg: 'ES256', kid: 'key-1', crit: ['x'], x: 1 }, JSON.stringify(claims)),
    ],
  ];

  const claims = { iss: issuer, aud: audience, sub: 'x', exp: seconds + 600 };

  function jws(header: object, payload: string): string {
    return [JSON.stringify(header), payload, 'signature'].map((part) => base64url.encode(part)).join('.');
  }

  async function hmac(): Promise<string> {
    return new SignJWT(claims)
      .setProtectedHeader({ alg: 'HS256', kid: 'key-1' })
      .sign(await generateSecret('HS256'));
  }

  async function forged(): Promise<string> {
    return cluster.mint('x:y', {}, await signingKey('key-1'));
  }

  async function changed(): Promise<string> {
    const [header = '', , signature = ''] = (await cluster.mint('x:y')).split('.');
    return [header, base64url.encode(JSON.stringify({ ...claims, sub: 'admin' })), signature].join('.');
  }

  it.each(bad)(
    'that %s gets the common rejection, without a request to the API server',
    async (_what, outcome, make) => {
      const token = await make();
      await warm();
      await expect(authorizer.authenticate(`Bearer ${token}`)).rejects.toBe(unauthorizedError);
      expect(await outcomes()).toEqual({ [outcome]: 1 });
      expect(cluster.asked).toEqual([]);
    },
  );

  it('that is invalid causes no request, even in large numbers', async () => {
    await warm();
    const evil = await signingKey('key-1');
    const forgeries = await Promise.all(
      Array.from({ length: 300 }, (_, index) => cluster.mint(`x:${index}`, {}, evil)),
    );
    const garbage = Array.from({ length: 3_000 }, (_, index) => `garbage.${index}.x`);
    await Promise.all([...forgeries, ...garbage].map((token) => login(token)));
    expect(await outcomes()).toEqual({ malformed: 3_000, signature: 300 });
    expect(cluster.asked).toEqual([]);
    // Valid tokens still work.
    await login();
    expect(cluster.asked).toEqual([tokenReview]);
  });

  it('with an unknown key refreshes the keys once per cooldown, and only if it is for lockwarden', async () => {
    await warm();
    const stranger = await signingKey('key-9');
    const flood = async (change: object): Promise<void> => {
      const tokens = await Promise.all(
        Array.from({ length: 50 }, () => cluster.mint('x:y', change, stranger)),
      );
      for (const token of tokens) await login(token);
    };
    await flood({ aud: ['another'] });
    expect(cluster.asked).toEqual([]);
    await flood({});
    expect(cluster.asked.toSorted()).toEqual(keyRequests);
    context.time.advance(readApiLimits.keysCooldownMs);
    await flood({});
    expect(cluster.asked).toHaveLength(4);
  });

  it('with a new key is accepted at once, and one with a removed key is rejected', async () => {
    const next = await signingKey('key-2');
    await warm();
    cluster.published = [next];
    expect(await login(await cluster.mint('team:reader', {}, next))).toBe(200);
    expect(await login(token)).toBe(401);
  });

  it('that was revoked is rejected, and the rejection is cached', async () => {
    await warm();
    cluster.users.delete(token);
    for (let times = 0; times < 5; times += 1) expect(await login(token)).toBe(401);
    expect(await outcomes()).toEqual({ rejected: 5 });
    expect(cluster.asked).toEqual([tokenReview]);
    context.time.advance(readApiLimits.deniedTtlMs);
    await login(token);
    expect(cluster.asked).toHaveLength(2);
  });

  it.each([[null], [[]], [['https://kubernetes.default.svc']]])(
    'that the API server says is for %j is rejected',
    async (audiences) => {
      cluster.reviewedAudiences = audiences;
      expect(await login(token)).toBe(401);
    },
  );

  it.each([[{}], [{ username: '' }], [{ username: 'system:anonymous' }]])(
    'of the user %j is rejected',
    async (user) => {
      cluster.users.set(token, user);
      expect(await login(token)).toBe(401);
    },
  );

  it('is reviewed once for concurrent callers, and again when the cache expires', async () => {
    await warm();
    await Promise.all(Array.from({ length: 20 }, () => login(token)));
    expect(cluster.asked).toEqual([tokenReview]);
    context.time.advance(readApiLimits.allowedTtlMs - 1);
    await login(token);
    expect(cluster.asked).toHaveLength(1);
    context.time.advance(1);
    cluster.users.delete(token);
    expect(await login(token)).toBe(401);
    expect(cluster.asked).toHaveLength(2);
  });

  it('is not cached beyond its expiry', async () => {
    const token = await cluster.mint('team:reader', { exp: seconds + 2 });
    expect(await login(token)).toBe(200);
    // Within the clock tolerance, the API server decides.
    context.time.advance(3_000);
    cluster.users.delete(token);
    expect(await login(token)).toBe(401);
    context.time.advance(5_000);
    await login(token);
    expect(await outcomes()).toEqual({ accepted: 1, rejected: 1, expired: 1 });
  });
});

describe('if the API server fails', () => {
  it.each([
    ['its keys', '/openid/v1/jwks'],
    ['its issuer', '/.well-known/openid-configuration'],
    ['a TokenReview', '/apis/authentication.k8s.io/v1/tokenreviews'],
  ])('to provide %s, nobody is authenticated', async (_what, path) => {
    cluster.broken.add(path);
    expect([await login(), await login()]).toEqual([503, 503]);
    await expect(authorizer.authenticate(`Bearer ${token}`)).rejects.toMatchObject({ retryAfterSeconds: 1 });
    expect(await outcomes()).toEqual({ unavailable: 3 });
    expect(context.logged.lines).toEqual(['warn read API cannot let anybody in']);
    expect(JSON.stringify(context.logged.fields)).not.toContain(token);
  });

  it('nobody is authorized, and expired keys are not used', async () => {
    const caller = await authorizer.authenticate(`Bearer ${token}`);
    for (const path of ['/openid/v1/jwks', '/apis/authorization.k8s.io/v1/subjectaccessreviews'])
      cluster.broken.add(path);
    expect(await access(caller)).toBe(503);
    context.time.advance(readApiLimits.keysTtlMs);
    expect(await login(token)).toBe(503);
  });

  it('the keys are requested at most once a second', async () => {
    cluster.broken.add('/openid/v1/jwks');
    for (let times = 0; times < 20; times += 1) await login(token);
    expect(cluster.asked.length).toBeLessThanOrEqual(2);
    cluster.broken.clear();
    context.time.advance(1_000);
    expect(await login(token)).toBe(200);
  });

  it('with an empty or oversized key set, nobody is authenticated', async () => {
    cluster.published = [];
    expect(await login()).toBe(503);
    context.time.advance(2_000);
    const key = await signingKey('big');
    cluster.published = [{ ...key, publicJwk: { ...key.publicJwk, x: 'x'.repeat(100_000) } }];
    expect(await login()).toBe(503);
  });

  it('to keep up, reviews beyond the limit are rejected', async () => {
    await warm();
    const held = Promise.withResolvers<undefined>();
    cluster.holding = held.promise;
    const tokens = await Promise.all(Array.from({ length: 20 }, () => cluster.mint('team:reader')));
    const pending = tokens.map((token) => login(token));
    await expect.poll(() => cluster.asked.length, patience).toBe(readApiLimits.reviewsInFlightMax);
    held.resolve(undefined);
    expect((await Promise.all(pending)).filter((code) => code !== 200)).toEqual([503, 503, 503, 503]);
    expect(await outcomes()).toEqual({ accepted: 16, overload: 4 });
  });
});

describe('a permission', () => {
  async function newCaller() {
    const caller = await authorizer.authenticate(`Bearer ${await cluster.mint('team:reader')}`);
    cluster.asked.length = 0;
    cluster.reviews.length = 0;
    return caller;
  }

  it('is checked with a SubjectAccessReview for a virtual resource', async () => {
    cluster.permissions.add('reader list rejections team');
    expect(await access(await newCaller())).toBe(200);
    expect(cluster.reviews).toEqual([
      {
        apiVersion: 'authorization.k8s.io/v1',
        kind: 'SubjectAccessReview',
        spec: {
          user: 'system:serviceaccount:team:reader',
          uid: 'u',
          groups: ['g'],
          extra: { 'a/b': ['c'] },
          resourceAttributes: {
            group: 'review.lockwarden.dev',
            version: 'v1',
            resource: 'rejections',
            verb: 'list',
            namespace: 'team',
          },
        },
      },
    ]);
  });

  it('applies to one namespace, verb and resource', async () => {
    cluster.permissions.add('reader list rejections team');
    const caller = await newCaller();
    const others = [{ namespace: 'other' }, { namespace: null }, { verb: 'watch' }, { resource: 'locks' }];
    for (const change of others) expect(await access(caller, change)).toBe(403);
    expect(await access(caller)).toBe(200);
  });

  it('applies to one user', async () => {
    cluster.permissions.add('reader list rejections team');
    expect(await access(await newCaller())).toBe(200);
    const other = await authorizer.authenticate(`Bearer ${await cluster.mint('team:other')}`);
    expect(await access(other)).toBe(403);
  });

  it('is cached, and a denial for a shorter time', async () => {
    const caller = await newCaller();
    await access(caller);
    cluster.permissions.add('reader list rejections team');
    expect(await access(caller)).toBe(403);
    context.time.advance(readApiLimits.deniedTtlMs);
    expect(await access(caller)).toBe(200);
    cluster.permissions.clear();
    context.time.advance(readApiLimits.allowedTtlMs - 1);
    expect(await access(caller)).toBe(200);
    context.time.advance(1);
    expect(await access(caller)).toBe(403);
    expect(cluster.asked).toEqual([accessReview, accessReview, accessReview]);
  });

  it('stops working within a minute of its revocation', () => {
    const { allowedTtlMs, reauthorizeMs, reviewTimeoutMs } = readApiLimits;
    expect(allowedTtlMs + reauthorizeMs + 1_000 + 2 * reviewTimeoutMs).toBeLessThanOrEqual(60_000);
  });

  it('is evicted from a full cache', async () => {
    const caller = await newCaller();
    const { cacheEntriesMax } = readApiLimits;
    for (let index = 0; index <= cacheEntriesMax; index += 1)
      await access(caller, { namespace: `n${index}` });
    cluster.asked.length = 0;
    await access(caller, { namespace: `n${cacheEntriesMax}` });
    expect(cluster.asked).toEqual([]);
    await access(caller, { namespace: 'n0' });
    expect(cluster.asked).toEqual([accessReview]);
  });
});
