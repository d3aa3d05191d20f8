import { base64url, generateSecret, SignJWT, UnsecuredJWT } from 'jose';
import { beforeEach, describe, expect, it } from 'vitest';
import { Authorizer, type Caller } from '../../src/read-api/authorizer.ts';
import { readLimits } from '../../src/read-api/limits.ts';
import { unauthorized, type Refusal } from '../../src/read-api/refusal.ts';
import { countsOf } from '../webhook/edge.ts';
import { audience, issuer, signingKey, type FakeCluster } from './support/fake-cluster.ts';
import { createContext, t0, type TestContext } from './support/serving.ts';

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
  check.then(() => 200).catch((error: unknown) => (error as Refusal).code);
const login = (bearer = token) => codeOf(authorizer.authenticate(`Bearer ${bearer}`));
const access = (caller: Caller, change = {}) => codeOf(authorizer.authorize(caller, { ...list, ...change }));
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
  it('that the cluster has signed for lockwarden, and still knows, opens; the API server is asked by it and by the audience', async () => {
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
    await expect(authorizer.authenticate(header)).rejects.toBe(unauthorized);
    expect(await outcomes()).toEqual({ missing: 1 });
    expect(cluster.asked).toEqual([]);
  });

  const bad: readonly (readonly [string, string, () => Promise<string> | string])[] = [
    ['is garbage', 'malformed', () => 'garbage'],
    ['is three parts of garbage', 'malformed', () => 'a.b.c'],
    ['is longer than any', 'malformed', () => `${'a'.repeat(9_000)}.b.c`],
    ['has a bare string for its claims', 'malformed', () => jws({ alg: 'ES256' }, '"x"')],
    ['is not signed', 'malformed', () => new UnsecuredJWT({}).setIssuer(issuer).encode()],
    ['says that it needs no signature', 'malformed', () => jws({ alg: 'none' }, JSON.stringify(claims))],
    ['is signed by a shared secret', 'malformed', hmac],
    ['is of another issuer', 'issuer', () => cluster.mint('x:y', { iss: 'https://evil.example' })],
    ['is for the API server', 'audience', () => cluster.mint('x:y', { aud: [issuer] })],
    ['is for nobody', 'audience', () => cluster.mint('x:y', { aud: [] })],
    ['has expired', 'expired', () => cluster.mint('x:y', { exp: seconds - 10 })],
    ['is of the future', 'notYetValid', () => cluster.mint('x:y', { nbf: seconds + 60 })],
    ['never ends', 'malformed', () => cluster.mint('x:y', { exp: undefined })],
    ['is of nobody', 'malformed', () => cluster.mint('x:y', { sub: undefined })],
    ['has another’s signature', 'signature', forged],
    ['was changed', 'signature', changed],
    [
      'demands what is not understood',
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
    'that %s is refused, with the same words as all, and the API server is not asked',
    async (_what, outcome, make) => {
      const token = await make();
      await warm();
      await expect(authorizer.authenticate(`Bearer ${token}`)).rejects.toBe(unauthorized);
      expect(await outcomes()).toEqual({ [outcome]: 1 });
      expect(cluster.asked).toEqual([]);
    },
  );

  it('that is garbage costs the API server nothing, however many there are', async () => {
    await warm();
    const evil = await signingKey('key-1');
    const forgeries = await Promise.all(
      Array.from({ length: 300 }, (_, index) => cluster.mint(`x:${String(index)}`, {}, evil)),
    );
    const garbage = Array.from({ length: 3_000 }, (_, index) => `garbage.${String(index)}.x`);
    await Promise.all([...forgeries, ...garbage].map((token) => login(token)));
    expect(await outcomes()).toEqual({ malformed: 3_000, signature: 300 });
    expect(cluster.asked).toEqual([]);
    // Valid tokens still work.
    await login();
    expect(cluster.asked).toEqual([tokenReview]);
  });

  it('that names a key nobody knows has keys looked for once in a while, and only if it is meant for lockwarden', async () => {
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
    context.time.advance(readLimits.keysCooldownMs);
    await flood({});
    expect(cluster.asked).toHaveLength(4);
  });

  it('that is signed by a new key opens as soon as it is asked with, and by an old one no longer than keys count', async () => {
    const next = await signingKey('key-2');
    await warm();
    cluster.published = [next];
    expect(await login(await cluster.mint('team:reader', {}, next))).toBe(200);
    expect(await login(token)).toBe(401);
  });

  it('that was revoked is refused, and asked about again only after a while', async () => {
    await warm();
    cluster.users.delete(token);
    for (let times = 0; times < 5; times += 1) expect(await login(token)).toBe(401);
    expect(await outcomes()).toEqual({ rejected: 5 });
    expect(cluster.asked).toEqual([tokenReview]);
    context.time.advance(readLimits.deniedTtlMs);
    await login(token);
    expect(cluster.asked).toHaveLength(2);
  });

  it.each([[null], [[]], [['https://kubernetes.default.svc']]])(
    'that the API server says is for %j is refused',
    async (audiences) => {
      cluster.reviewedAudiences = audiences;
      expect(await login(token)).toBe(401);
    },
  );

  it.each([[{}], [{ username: '' }], [{ username: 'system:anonymous' }]])(
    'that is of the user %j is refused',
    async (user) => {
      cluster.users.set(token, user);
      expect(await login(token)).toBe(401);
    },
  );

  it('is asked about once by all who show it at once, and again when its answer is old', async () => {
    await warm();
    await Promise.all(Array.from({ length: 20 }, () => login(token)));
    expect(cluster.asked).toEqual([tokenReview]);
    context.time.advance(readLimits.allowedTtlMs - 1);
    await login(token);
    expect(cluster.asked).toHaveLength(1);
    context.time.advance(1);
    cluster.users.delete(token);
    expect(await login(token)).toBe(401);
    expect(cluster.asked).toHaveLength(2);
  });

  it('that ends meanwhile is refused from then on, whatever is remembered', async () => {
    const token = await cluster.mint('team:reader', { exp: seconds + 2 });
    expect(await login(token)).toBe(200);
    // The tolerance for clocks, which the API server has the last word on: nothing is remembered over the end.
    context.time.advance(3_000);
    cluster.users.delete(token);
    expect(await login(token)).toBe(401);
    context.time.advance(5_000);
    await login(token);
    expect(await outcomes()).toEqual({ accepted: 1, rejected: 1, expired: 1 });
  });
});

describe('where the API server cannot be asked', () => {
  it.each([
    ['its keys', '/openid/v1/jwks'],
    ['who issues', '/.well-known/openid-configuration'],
    ['whose token it is', '/apis/authentication.k8s.io/v1/tokenreviews'],
  ])('for %s, nobody is let in', async (_what, path) => {
    cluster.broken.add(path);
    expect([await login(), await login()]).toEqual([503, 503]);
    await expect(authorizer.authenticate(`Bearer ${token}`)).rejects.toMatchObject({ retryAfterSeconds: 1 });
    expect(await outcomes()).toEqual({ unavailable: 3 });
    expect(context.logged.lines).toEqual(['warn read API cannot let anybody in']);
    expect(JSON.stringify(context.logged.fields)).not.toContain(token);
  });

  it('nobody is let in by keys that are old, nor may see anything', async () => {
    const caller = await authorizer.authenticate(`Bearer ${token}`);
    for (const path of ['/openid/v1/jwks', '/apis/authorization.k8s.io/v1/subjectaccessreviews'])
      cluster.broken.add(path);
    expect(await access(caller)).toBe(503);
    context.time.advance(readLimits.keysTtlMs);
    expect(await login(token)).toBe(503);
  });

  it('its failure is not asked after by everybody', async () => {
    cluster.broken.add('/openid/v1/jwks');
    for (let times = 0; times < 20; times += 1) await login(token);
    expect(cluster.asked.length).toBeLessThanOrEqual(2);
    cluster.broken.clear();
    context.time.advance(1_000);
    expect(await login(token)).toBe(200);
  });

  it('keys of no use, and answers of any size, let nobody in', async () => {
    cluster.published = [];
    expect(await login()).toBe(503);
    context.time.advance(2_000);
    const key = await signingKey('big');
    cluster.published = [{ ...key, publicJwk: { ...key.publicJwk, x: 'x'.repeat(100_000) } }];
    expect(await login()).toBe(503);
  });

  it('more questions than may be under way are not put', async () => {
    await warm();
    const held = Promise.withResolvers<undefined>();
    cluster.holding = held.promise;
    const tokens = await Promise.all(Array.from({ length: 20 }, () => cluster.mint('team:reader')));
    const pending = tokens.map((token) => login(token));
    await expect.poll(() => cluster.asked.length).toBe(readLimits.reviewsInFlightMax);
    held.resolve(undefined);
    expect((await Promise.all(pending)).filter((code) => code !== 200)).toEqual([503, 503, 503, 503]);
    expect(await outcomes()).toEqual({ accepted: 16, overload: 4 });
  });
});

describe('a right', () => {
  async function newCaller() {
    const caller = await authorizer.authenticate(`Bearer ${await cluster.mint('team:reader')}`);
    cluster.asked.length = 0;
    cluster.reviews.length = 0;
    return caller;
  }

  it('is asked for as a verb on a virtual resource of one namespace, for the whole user', async () => {
    cluster.rights.add('reader list rejections team');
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

  it('in one namespace is none in another, nor in all, nor to another verb or resource', async () => {
    cluster.rights.add('reader list rejections team');
    const caller = await newCaller();
    const others = [{ namespace: 'other' }, { namespace: null }, { verb: 'watch' }, { resource: 'locks' }];
    for (const change of others) expect(await access(caller, change)).toBe(403);
    expect(await access(caller)).toBe(200);
  });

  it('of one user is not another’s', async () => {
    cluster.rights.add('reader list rejections team');
    expect(await access(await newCaller())).toBe(200);
    const other = await authorizer.authenticate(`Bearer ${await cluster.mint('team:other')}`);
    expect(await access(other)).toBe(403);
  });

  it('is remembered for a while, and a refusal for less', async () => {
    const caller = await newCaller();
    await access(caller);
    cluster.rights.add('reader list rejections team');
    expect(await access(caller)).toBe(403);
    context.time.advance(readLimits.deniedTtlMs);
    expect(await access(caller)).toBe(200);
    cluster.rights.clear();
    context.time.advance(readLimits.allowedTtlMs - 1);
    expect(await access(caller)).toBe(200);
    context.time.advance(1);
    expect(await access(caller)).toBe(403);
    expect(cluster.asked).toEqual([accessReview, accessReview, accessReview]);
  });

  it('counts no longer than a minute, from the answers to its last use', () => {
    const { allowedTtlMs, reauthorizeMs, reviewTimeoutMs } = readLimits;
    expect(allowedTtlMs + reauthorizeMs + 1_000 + 2 * reviewTimeoutMs).toBeLessThanOrEqual(60_000);
  });

  it('takes bounded room', async () => {
    const caller = await newCaller();
    const { cacheEntriesMax } = readLimits;
    for (let index = 0; index <= cacheEntriesMax; index += 1)
      await access(caller, { namespace: `n${String(index)}` });
    cluster.asked.length = 0;
    await access(caller, { namespace: `n${String(cacheEntriesMax)}` });
    expect(cluster.asked).toEqual([]);
    await access(caller, { namespace: 'n0' });
    expect(cluster.asked).toEqual([accessReview]);
  });
});
