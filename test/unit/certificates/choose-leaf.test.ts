import { describe, expect, it } from 'vitest';
import { offerInCaSecret, type CaSecretState } from '../../../src/certificates/authority-state.ts';
import { chooseLeaf } from '../../../src/certificates/choose-leaf.ts';
import type { RotationPlanInput } from '../../../src/certificates/plan.ts';
import { untrustedMessage } from '../../../src/certificates/verify.ts';
import {
  bundle,
  day,
  factsOf,
  hour,
  lifetimes,
  rotated,
  second,
  stable,
  step,
  t0,
} from './support/rotation.ts';

const first = await stable();
const other = await stable();
const switched = await rotated(first);
const nearExpiry = t0 + 29 * day;
const renewed = await step(first, 'renewLeaf', nearExpiry);
const lost = { authority: { kind: 'missing' } } as const;

/** The choice of a replica that serves the leaf of `served`, while the Secret has `stored`. */
function choose(
  stored: CaSecretState,
  served: CaSecretState | null,
  changed: Partial<RotationPlanInput> = {},
) {
  const facts = factsOf(stored, changed.nowMs ?? t0, changed);
  const choice = chooseLeaf(offerInCaSecret(facts.authority, facts.nowMs), served?.leaf ?? null, facts);
  return { leaf: choice.leaf, problem: choice.problem, works: choice.works, issuer: choice.issuer };
}

function serves({ leaf }: CaSecretState, problem: string | null = null, works = true) {
  return { leaf, problem, works, issuer: null };
}

const nothing = (problem: string) => ({ leaf: null, problem, works: false, issuer: null });
const expired = nothing('the certificate expired at 2026-02-01T03:04:05Z');

describe('a replica', () => {
  it('serves the leaf in the Secret, even before there is a configuration', () => {
    expect(choose(first, null)).toEqual(serves(first));
    expect(choose(first, first)).toEqual(serves(first));
    expect(choose(first, null, { bundles: [] })).toEqual(serves(first));
  });

  it('serves a renewed or cross-signed leaf at once', async () => {
    const early = await step(first, 'renewLeaf', t0);
    expect(choose(early, first, { bundleSinceMs: t0 })).toEqual(serves(early));
    for (const bundles of [[bundle(first)], [bundle(switched)], [bundle(first), bundle(switched)]])
      expect(choose(switched, first, { bundleSinceMs: t0, bundles })).toEqual(serves(switched));
  });

  it('does not switch to a leaf that an entry rejects', () => {
    expect(choose(other, first, { bundles: [bundle(first, other), bundle(first)] })).toEqual(serves(first));
    expect(choose(other, null, { bundles: [bundle(first)] })).toEqual(nothing(untrustedMessage));
  });

  it('serves the remaining entries if one was overwritten', async () => {
    const bundles = [bundle(first), bundle(other)];
    for (const served of [first, null, await stable()])
      expect(choose(first, served, { bundles })).toEqual(serves(first, untrustedMessage));
    expect(choose(first, first, { bundles: ['', bundle(first)] }).works).toBe(true);
  });

  it('keeps its leaf and reports the problem if all entries reject it', () => {
    const empty = 'the webhook configuration trusts no authority';
    expect(choose(first, first, { bundles: [''] })).toEqual(serves(first, empty, false));
    expect(choose(first, first, { bundles: [bundle(other)] })).toEqual(
      serves(first, untrustedMessage, false),
    );
    expect(choose(other, first, lost)).toEqual(serves(first, untrustedMessage, false));
  });

  it('gives API servers time to load an unrelated CA, unless they reject the old leaf anyway', () => {
    const bundles = [bundle(first, other)];
    expect(choose(other, first, { bundles, bundleSinceMs: t0 - 29_999 })).toEqual(serves(first));
    expect(choose(other, first, { bundles, bundleSinceMs: t0 - 30_000 })).toEqual(serves(other));
    expect(choose(other, first, { bundleSinceMs: t0 })).toEqual(serves(other));
  });

  it.each([
    [29 * day, serves(first)],
    [3_001, serves(first)],
    [3_000, nothing('the certificate expires within seconds')],
    [0, expired],
  ])('keeps its leaf without a Secret, until shortly before it expires: %i ms left', (leftMs, expected) =>
    expect(choose(first, first, { ...lost, nowMs: t0 + 30 * day - leftMs })).toEqual(expected),
  );

  it('waits while the Secret has no usable leaf', async () => {
    const created = await step(null, 'create', t0, { serveAtOnce: false });
    expect(choose(created, first, { bundles: [bundle(first, created)] })).toEqual(serves(first));
    expect(choose(created, null)).toEqual(nothing('the authority has no leaf yet'));
    expect(choose(first, null, lost)).toEqual(nothing('the Secret is missing'));
    const authority = { kind: 'broken', why: 'junk' } as const;
    expect(choose(first, null, { authority })).toEqual(nothing('the Secret cannot be used: junk'));
  });
});

describe('a replica issues its own leaf', () => {
  const issuer = first.current;

  it('on the last day of the stored one, or after an outage', () => {
    expect(choose(first, first, { nowMs: nearExpiry - second })).toEqual(serves(first));
    expect(choose(first, first, { nowMs: nearExpiry })).toEqual({ ...serves(first), issuer });
    expect(choose(first, null, { nowMs: t0 + 100 * day })).toEqual({ ...expired, issuer });
  });

  it('in the last seconds, if the break-glass time is shorter than those', () => {
    const changed = {
      nowMs: t0 + 30 * day - 2 * second,
      lifetimes: { ...lifetimes, selfIssueBeforeMs: second },
    };
    expect(choose(first, null, changed).issuer).toBe(issuer);
  });

  it('and serves it until it nears expiry too, or a leader has renewed the stored one', async () => {
    expect(choose(first, renewed, { nowMs: nearExpiry + 2 * day })).toEqual(serves(renewed));
    expect(choose(first, renewed, { nowMs: nearExpiry + 29 * day }).issuer).toBe(issuer);
    const stored = await step(first, 'renewLeaf', nearExpiry);
    expect(choose(stored, renewed, { nowMs: nearExpiry })).toEqual(serves(stored));
  });

  it('only once if the CA expires as soon', async () => {
    const endMs = t0 + 365 * day;
    const last = await step(first, 'renewLeaf', endMs - hour);
    expect(choose(first, null, { nowMs: endMs - hour }).issuer).toBe(issuer);
    expect(choose(first, last, { nowMs: endMs - hour })).toEqual(serves(last));
    expect(choose(last, null, { nowMs: endMs - 3_500 })).toEqual(serves(last));
    expect(choose(last, null, { nowMs: endMs - 2_000 })).toMatchObject({ leaf: null, issuer: null });
  });

  it('or keeps the stored one on its last day if the CA is not trusted', () => {
    const stored = { ...first, current: other.current };
    const changed = { nowMs: nearExpiry + hour, bundles: [bundle(first)] };
    for (const served of [null, first]) expect(choose(stored, served, changed)).toEqual(serves(first));
  });

  it('only with a CA of its own that is valid and trusted', () => {
    expect(choose(first, null, { nowMs: t0 + 100 * day, bundles: [bundle(other)] })).toEqual(expired);
    expect(choose(first, null, { nowMs: t0 + 366 * day })).toEqual(expired);
    const external = { leaf: first.leaf, caPem: bundle(first) };
    for (const served of [null, first.leaf])
      expect(chooseLeaf(external, served, factsOf(first, nearExpiry))).toMatchObject(serves(first));
  });
});

describe('while API servers may not have loaded the CA of the stored leaf, a replica', () => {
  it('keeps its leaf if one entry needs that, and one of its CAs is enough', async () => {
    // The old CA verifies both leaves of `switched`, but not one without the intermediate.
    const bare = await step(switched, 'retire', t0);
    const bundles = [bundle(bare), bundle(switched)];
    expect(choose(bare, switched, { bundles, bundleSinceMs: t0 })).toEqual(serves(switched));
  });

  it('does not keep a leaf that is near its expiry', async () => {
    const fresh = await stable(nearExpiry);
    const changed = { nowMs: nearExpiry, bundles: [bundle(first, fresh)], bundleSinceMs: nearExpiry };
    expect(choose(fresh, first, changed)).toEqual(serves(fresh));
  });
});

it('a replica keeps a leaf that every entry trusts on its last day, if only some trust the stored one', () => {
  const bundles = [bundle(first, other), bundle(first)];
  expect(choose(other, first, { nowMs: nearExpiry, bundles })).toEqual(serves(first));
});
