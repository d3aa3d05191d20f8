import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { Role } from '../../../src/kube-client/objects.ts';
import { lockKindApiInfo, lockKinds } from '../../../src/core/lock.ts';
import { files, read } from './tree.ts';

it.each(lockKinds)('lets lockwarden watch the kind %s, and register its webhook for it', (kind) => {
  const { group, resource } = lockKindApiInfo[kind];
  const role = parseAllDocuments(read('manifests/base/cluster-role.yaml'))[0]?.toJS() as Role;
  const rules = role.rules?.filter(
    (rule) => rule.apiGroups?.includes(group) && rule.resources?.includes(resource),
  );
  expect(rules?.flatMap(({ verbs }) => verbs)).toEqual(expect.arrayContaining(['list', 'watch']));
  expect(read('manifests/base/limits.yaml')).toMatch(
    new RegExp(`apiGroups == \\['${group}'\\] && .*'${resource}'`),
  );
});

it('spells out the kinds of lock in no pattern, where the compiler would miss a new one', () => {
  const spelling = files('src/**/*.ts').filter((path) => /\|configmaps?\|endpoint/i.test(read(path)));
  expect(spelling).toEqual([]);
});
