import { describe, expect, it } from 'vitest';
import type { FenceEntry } from '../../../../../src/extras/fences/api.ts';
import { lintFenceManifests } from '../../../../../src/extras/fences/lint.ts';
import {
  fenceForWrites,
  type CandidatePodWrite,
} from '../../../../../src/extras/fences/command/suggested-resources.ts';
import { fenceForResources } from '../../../../../src/extras/fences/command/suggested-entries.ts';
import { manifestWith } from '../../../../support/extras/fences/fence.ts';
import { manifestsIn } from '../../../../../src/text/input/manifests.ts';

const write = (
  apiGroup: string,
  resource: string,
  more: Partial<CandidatePodWrite> = {},
): CandidatePodWrite => ({
  pod: 'a',
  role: 'holder',
  apiGroup,
  resource,
  place: 'own namespace',
  outcome: 'stored',
  ...more,
});

const findingsOf = (writes: readonly FenceEntry[]): readonly unknown[] =>
  lintFenceManifests(
    manifestsIn([{ name: 'fence.json', text: JSON.stringify(manifestWith({ writes: [...writes] })) }]),
  ).findings;

it('narrows only the built-in resources that the leader writes in its own namespace alone, and says so', () => {
  const { writes, notes } = fenceForWrites('team', [
    write('example.com', 'orders'),
    write('example.com', 'customers', { place: 'other namespace' }),
    write('gateway.networking.k8s.io', 'httproutes'),
    write('', 'configmaps'),
    write('', 'services'),
    write('', 'services', { place: 'other namespace' }),
    write('', 'nodes', { place: 'cluster' }),
    write('admissionregistration.k8s.io', 'validatingadmissionpolicies', { place: 'cluster' }),
  ]);
  expect(writes).toEqual([
    { resources: ['nodes', 'services'] },
    { resources: ['configmaps'], namespaces: ['team'] },
    { apiGroups: ['example.com'], resources: ['customers', 'orders'] },
    { apiGroups: ['gateway.networking.k8s.io'], resources: ['httproutes'] },
  ]);
  expect(findingsOf(writes)).toEqual([]);
  expect(notes).toEqual([
    expect.stringContaining('covers configmaps only in the namespace `team`'),
    expect.stringContaining('covers services in all namespaces'),
  ]);
});

it.each([
  ['', 'secrets'],
  ['admissionregistration.k8s.io', 'mutatingwebhookconfigurations'],
  ['admissionregistration.k8s.io', 'validatingwebhookconfigurations'],
  ['apiextensions.k8s.io', 'customresourcedefinitions'],
])('warns that standbys may renew certificates in the group `%s`, in %s', (apiGroup, resource) => {
  const { writes, notes } = fenceForWrites('team', [write(apiGroup, resource)]);
  expect(writes).toMatchObject([{ resources: [resource] }]);
  expect(notes).toContainEqual(expect.stringMatching(`^remove ${resource}.*renew certificates`));
});

it('says what it costs to leave out a resource that a former holder wrote late', () => {
  const late = write('', 'configmaps', { pod: 'old', role: 'former holder' });
  const { writes, notes } = fenceForWrites('team', [late, { ...late, pod: 'new', role: 'standby' }]);
  expect(writes).toEqual([]);
  expect(notes[0]).toMatch(/^configmaps is left out: `new` wrote.*does not stop the late writes of.*`old`/);
});

it('leaves out a resource whose writes all failed, because it may not exist', () => {
  const { writes, notes } = fenceForWrites('team', [write('a.io', 'monitors', { outcome: 'attempt' })]);
  expect(writes).toEqual([]);
  expect(notes).toEqual([expect.stringContaining('monitors.a.io is left out: the log has only failed')]);
});

describe('many resources', () => {
  const many = (groups: number, each: number): CandidatePodWrite[] =>
    Array.from({ length: groups * each }, (_, at) => write(`g${at % groups}.example.com`, `kind${at}s`));

  it.each([
    [1, 100, false],
    [32, 15, false],
    [33, 1, true],
    [1, 600, true],
    [200, 5, true],
  ])('fit into a fence for %i groups of %i', (groups, each, isByGroup) => {
    const wanted = many(groups, each);
    const { writes, notes } = fenceForResources(wanted);
    const isCovered = ({ apiGroup, resource }: CandidatePodWrite): boolean =>
      writes.some(
        ({ apiGroups = [], resources }) =>
          apiGroups.includes(apiGroup) && resources.includes(isByGroup ? '*' : resource),
      );
    expect(wanted.every(isCovered)).toBe(true);
    expect(findingsOf(writes)).toEqual([]);
    expect(notes).toHaveLength(isByGroup ? 1 : 0);
  });

  it('are cut at the limit, with a note that names the rest', () => {
    const wanted = many(600, 1);
    const { writes, notes } = fenceForResources(wanted);
    const covered = writes.flatMap(({ apiGroups = [] }) => apiGroups);
    const named = notes.join().match(/g\d+\.example\.com/g) ?? [];
    expect([...covered, ...named].sort()).toEqual(wanted.map(({ apiGroup }) => apiGroup).sort());
    expect(findingsOf(writes)).toEqual([]);
  });

  it('get no `*` for a group in which a standby writes, or for a built-in one', () => {
    const standby = write('g0.example.com', 'reports', { role: 'standby' });
    const { writes } = fenceForWrites('team', [...many(40, 1), standby, write('apps', 'deployments')]);
    expect(writes.filter(({ apiGroups }) => apiGroups?.some((each) => /^(g0\.|apps)/.test(each)))).toEqual([
      { apiGroups: ['apps'], resources: ['deployments'], namespaces: ['team'] },
      { apiGroups: ['g0.example.com'], resources: ['kind0s'] },
    ]);
  });
});
