import { expect, test } from 'vitest';
import { bundleToPublish } from '../../../src/certificates/bundle.ts';
import { neededFingerprints } from '../../../src/certificates/needs.ts';
import { unusableOffer, type CertificateOffer } from '../../../src/certificates/source.ts';
import { bundle, factsOf, offer, stable, step, t0 } from './support/rotation.ts';

const ours = await stable();
const theirs = await stable();
const stray = await stable();
const ourCa = ours.current!.certificate.fingerprint;
const theirCa = theirs.current!.certificate.fingerprint;
const bundles = [bundle(ours, theirs, stray)];
const external: CertificateOffer = { leaf: ours.leaf, caPem: bundle(stray, ours) };
const prepared = await step(ours, 'prepare', t0);

test.each([
  ['the CA of its leaf, and not the rest of ca.crt', external, ours, [ourCa]],
  ['the CA of a leaf that it does not serve yet', external, null, [ourCa]],
  ['the CA of an older leaf that it still serves', external, theirs, [ourCa, theirCa]],
  ['that CA while its source is unusable', unusableOffer('junk'), theirs, [theirCa]],
  ['nothing without any certificate', unusableOffer('junk'), null, []],
  ['all of lockwarden’s own CAs', offer(prepared), ours, [ourCa, prepared.next!.certificate.fingerprint]],
])('a replica needs %s', (_, offered, served, expected) =>
  expect(neededFingerprints(offered, served?.leaf ?? null, factsOf(ours, t0, { bundles }))).toEqual(expected),
);

test.each([
  ['has its own leaf of the same CA', { needs: [ourCa] }, bundle(ours)],
  ['needs another CA', { needs: [theirCa] }, bundle(ours, theirs)],
  ['names a CA that is not published', { needs: ['ff'] }, bundle(ours)],
  ['has no valid list in its report', {}, bundle(ours, theirs, stray)],
])('the leader keeps the right CAs if a replica %s', (_, line, expected) => {
  const replicas = [{ name: 'a', servesLeaf: 'another', ...line }];
  expect(bundleToPublish(offer(ours), factsOf(ours, t0, { bundles, replicas }))).toBe(expected);
});

test('a replica that serves its offered leaf needs no CA that only the webhooks have for it', async () => {
  const switched = await step(prepared, 'switch', t0);
  const newCa = switched.current!.certificate;
  const facts = factsOf(switched, t0);
  expect(neededFingerprints({ leaf: switched.leaf, caPem: newCa.pem }, switched.leaf, facts)).toEqual([
    newCa.fingerprint,
  ]);
});
