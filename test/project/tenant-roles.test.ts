/** The permissions that an installation adds to the roles `view`, `edit` and `admin` of every namespace. */
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { asText, listAt, objectAt, textAt } from '../../src/general/json.ts';
import { files, read } from './style/tree.ts';

const objects = files('manifests/{base,components/*}/*.yaml')
  .flatMap((path) => parseAllDocuments(read(path)))
  .map((document): unknown => document.toJS());

function permissionsOfRole(role: unknown): readonly string[] {
  return listAt(role, 'rules').flatMap((rule) =>
    listAt(rule, 'resources').flatMap((resource) =>
      listAt(rule, 'verbs').map((verb) => `${asText(verb)} ${asText(resource)}`),
    ),
  );
}

function addedTo(...roles: readonly string[]): readonly string[] {
  const labels = roles.map((role) => `rbac.authorization.k8s.io/aggregate-to-${role}`);
  return objects
    .filter((each) => labels.some((label) => objectAt(each, 'metadata', 'labels')[label] === 'true'))
    .flatMap(permissionsOfRole);
}

const isWrite = (right: string): boolean => !/^(get|list|watch) /.test(right);

it('`view` may read policies and fences', () =>
  expect(addedTo('view')).toEqual(expect.arrayContaining(['list lockpolicies', 'list lockfences'])));

it('`admin` has every permission of the read API’s reader, so it may bind that role', () => {
  const reader = objects.find((each) => textAt(each, 'metadata', 'name') === 'lockwarden-review-reader');
  expect(permissionsOfRole(reader)).toContain('list rejections');
  expect(addedTo('admin')).toEqual(expect.arrayContaining([...permissionsOfRole(reader)]));
});

it('only `admin` may write, and only LockPolicies', () => {
  expect(addedTo('view', 'edit').filter(isWrite)).toEqual([]);
  expect(addedTo('admin').filter((right) => isWrite(right) && !right.endsWith(' lockpolicies'))).toEqual([]);
});
