import { describe, expect, it } from 'vitest';
import { imagePatch, programPatch } from '../../../../src/commands/install/pods.ts';
import { packProgram } from '../../../../src/commands/install/program.ts';
import { keptSource } from '../../../../src/commands/install/source.ts';

const checkout = { image: 'ghcr.io/lockwarden/lockwarden:0.2.0', isPublished: false };
const release = { image: 'ghcr.io/owner/lockwarden:0.3.0', isPublished: true };
const earlier = 'ghcr.io/owner/lockwarden:0.2.0';
const program = packProgram({}, { base: 'node:24.1.0', command: [], env: {} });
const applied = (image: string) => ({
  spec: { template: { spec: { containers: [{ name: 'lockwarden', image }] } } },
});

describe('what the pods run after `lockwarden install` without flags', () => {
  it.each([
    ['nothing, from a checkout', null, checkout, 'program', null],
    ['nothing, from a release', null, release, 'image', null],
    ['an earlier default base', programPatch(null, program), checkout, 'program', null],
    ['a program, from a release', programPatch(null, program), release, 'program', null],
    ['a mirror’s base', programPatch('mirror/node:24', program), release, 'program', 'mirror/node:24'],
    [
      'an image that the user named',
      imagePatch('own/lockwarden:1', ''),
      checkout,
      'image',
      'own/lockwarden:1',
    ],
    ['a published image that the user named', imagePatch(earlier, release.image), release, 'image', earlier],
    ['the default image of an earlier release', imagePatch(null, earlier), release, 'image', null],
    ['the manifests of an earlier release', applied(earlier), release, 'image', null],
    ['the placeholder', applied(checkout.image), checkout, 'program', null],
  ])('over %s', (_, deployment, shipped, kind, image) =>
    expect(keptSource(deployment, shipped)).toEqual({ kind, image }),
  );

  it('is an image that was set with kubectl afterwards', () => {
    const edited = { ...imagePatch(null, earlier), ...applied('own/lockwarden:2') };
    expect(keptSource(edited, release)).toEqual({ kind: 'image', image: 'own/lockwarden:2' });
  });

  it.each([
    ['program', programPatch(null, program), 'node:', 'mirror/node:24.1.0'],
    ['image', imagePatch(null, earlier), 'ghcr.io/', 'mirror/ghcr.io/owner/lockwarden:0.2.0'],
  ])('is the mirror of the %s that was written throughout a saved file', (kind, printed, start, image) => {
    const edited = JSON.parse(JSON.stringify(printed).replaceAll(start, `mirror/${start}`)) as typeof printed;
    expect(keptSource(edited, release)).toEqual({ kind, image });
  });

  const node = 'node:24.1.0';
  it.each([
    ['a policy has moved it at admission', node, 'mirror/library/node:24.1.0', 'lockwarden', null],
    ['a policy has replaced its tag by a digest', node, 'node@sha256:0', 'kubectl-client-side-apply', null],
    ['a policy has moved it later', node, 'mirror/node:24.1.0@sha256:0', 'background-controller', null],
    ['a rollback has restored a moved one', 'node:24.2.0', 'mirror/node:24.1.0', 'kubectl', null],
    ['a policy has moved the user’s own', 'own/node:24', 'mirror/own/node:24', 'lockwarden', 'own/node:24'],
    ['the user has set a mirror', node, 'mirror/node:24.1.0', 'kubectl-set', 'mirror/node:24.1.0'],
    ['an editor has set a mirror', node, 'mirror/node:24.1.0', 'k9s', 'mirror/node:24.1.0'],
    [
      'the user has applied a mirror',
      'mirror/node:24.1.0',
      'mirror/node:24.1.0',
      'kubectl-client-side-apply',
      'mirror/node:24.1.0',
    ],
    ['a controller has chosen another tag', node, 'node:24.5.0', 'image-controller', 'node:24.5.0'],
  ])('follows the image that was asked for if %s', (_, sent, live, manager, image) => {
    const container = { 'k:{"name":"lockwarden"}': { 'f:image': {} } };
    const fieldsV1 = { 'f:spec': { 'f:template': { 'f:spec': { 'f:containers': container } } } };
    const annotations = {
      'lockwarden.dev/default-image': node,
      'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(applied(sent)),
    };
    const metadata = { annotations, managedFields: [{ manager, fieldsV1 }] };
    expect(keptSource({ ...programPatch(live, program), metadata }, checkout)).toEqual({
      kind: 'program',
      image,
    });
  });

  it('is not decided for a user’s own manifests', () =>
    expect(() => keptSource(applied('localhost:5000/lockwarden:1'), checkout)).toThrow(
      'your own image `localhost:5000/lockwarden:1`, so nothing was changed',
    ));
});
