import { describe, expect, it } from 'vitest';
import { requireAgreement } from '../../../../src/commands/install/agreement.ts';
import { installRequestOf } from '../../../../src/commands/install/command.ts';
import { nothingInstalled, type Installed } from '../../../../src/commands/install/installed.ts';
import { parseSavedFile } from '../../../../src/commands/install/saved-file.ts';
import { keptSource } from '../../../../src/commands/install/source.ts';

const shipped = { image: 'ghcr.io/lockwarden/lockwarden:1', isPublished: false };
const node = 'docker.io/library/node:26';

interface Settings {
  readonly label?: string;
  readonly components?: readonly string[];
  readonly image?: string;
}

/** The objects of a printed file that tell its settings, after the user has edited them. */
function objectsOf({ label, components = [], image = node }: Settings): readonly object[] {
  const declared = components.map((name) => [`components.lockwarden.dev/${name}`, 'true'] as const);
  const annotations = {
    'components.lockwarden.dev/ha': 'false',
    ...Object.fromEntries(declared),
    'lockwarden.dev/install': JSON.stringify({ source: { kind: 'program', image: null } }),
  };
  const volumes = [
    { name: 'code', projected: { sources: [{ secret: { name: 'lockwarden-program-a-00' } }] } },
  ];
  return [
    { kind: 'Namespace', metadata: { name: 'own', labels: { 'lockwarden.dev/enforcement': label } } },
    {
      kind: 'ClusterRoleBinding',
      metadata: { name: 'lockwarden', annotations },
      subjects: [{ namespace: 'own' }],
    },
    {
      kind: 'Deployment',
      metadata: {
        name: 'lockwarden',
        namespace: 'own',
        annotations: { 'lockwarden.dev/default-image': node },
      },
      spec: { template: { spec: { containers: [{ name: 'lockwarden', image }], volumes } } },
    },
  ];
}

const parse = (text: string) => parseSavedFile({ name: 'a.yaml', text });
const textOf = (objects: readonly object[]) => objects.map((each) => JSON.stringify(each)).join('\n---\n');
const fileWith = (settings: Settings) => parse(textOf(objectsOf(settings)));

describe('a saved file', () => {
  it.each([
    [{}, []],
    [{ label: 'Audit', components: ['leases-only'] }, ['audit-only', 'leases-only']],
    [{ components: ['gke', 'no-flow-control', 'monitoring'] }, ['../monitoring', 'gke']],
    // The file has no policy of that component.
    [{ components: ['add-ons'] }, []],
  ])('with %j has the components %j', (settings, components) =>
    expect(fileWith(settings)).toMatchObject({ namespace: 'own', installed: { components } }),
  );

  it.each([
    [node, null],
    ['mirror.example/library/node:26', 'mirror.example/library/node:26'],
    [`${node}@sha256:0`, `${node}@sha256:0`],
  ])('that was edited to run %s keeps the image %s', (image, kept) => {
    const { deployment, record } = fileWith({ image }).installed;
    expect(keptSource(deployment, shipped, record?.source)).toEqual({ kind: 'program', image: kept });
  });

  it.each([0, 1, 2])('is refused without its object %i', (index) =>
    expect(() => parse(textOf(objectsOf({}).toSpliced(index, 1)))).toThrow('not the whole output'),
  );

  it.each([
    ['\n', '`a.yaml` is empty'],
    ['a: 1\nb: [', 'a.yaml:2: '],
  ])('with the text %j is refused', (text, message) => expect(() => parse(text)).toThrow(message));
});

describe('a file that differs from the cluster', () => {
  const check = (file: Settings, live: Installed, flags = {}) =>
    requireAgreement(installRequestOf({ namespace: 'own', ...flags }), fileWith(file), live, shipped);

  it.each([
    [{ label: 'Audit' }, {}, '--no-audit-only', { auditOnly: false }],
    [{}, { label: 'Audit' }, '--audit-only', { auditOnly: true }],
    [
      {},
      { components: ['ha', 'leases-only'] },
      '--component ha leases-only',
      { component: ['ha', 'leases-only'] },
    ],
    [{ components: ['fences'] }, {}, '--remove-component fences', { removeComponent: ['fences'] }],
    [{}, { image: 'node:27' }, '--node-image node:27', { nodeImage: 'node:27' }],
    [{ image: 'node:27' }, {}, '--node-image', { nodeImage: true }],
  ])('as %j from %j is refused until you add %s', (file, cluster, advice, flags) => {
    const live = fileWith(cluster).installed;
    expect(() => check(file, live)).toThrow(new RegExp(`add ${advice}$`));
    expect(() => check(file, live, flags)).not.toThrow();
  });

  it('is refused if a flag settles only one of two differences', () => {
    const live = fileWith({ components: ['leases-only'] }).installed;
    expect(() => check({ label: 'Audit' }, live, { auditOnly: false })).toThrow(/leases-only$/);
    expect(() => check({ label: 'Audit' }, live, { component: ['leases-only'] })).toThrow(/audit-only$/);
  });

  it('is refused by the mode that a label means, and not by its text', () => {
    expect(() => check({}, fileWith({ label: 'Deny' }).installed)).not.toThrow();
    expect(() => check({ label: 'Audit' }, fileWith({ label: 'Warn' }).installed)).toThrow('the same label');
  });

  it('decides what the cluster has lost', () => {
    const lost = { namespace: true, mode: true, components: true, image: true, kinds: [] };
    const file = { label: 'Audit', components: ['ha'], image: 'node:27' };
    expect(() => check(file, { ...nothingInstalled, lost })).not.toThrow();
  });
});
