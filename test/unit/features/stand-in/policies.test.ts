/** The policies of the stand-in, as values. */
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { listAt, objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { standInPolicyNames } from '../../../../src/webhook/replica/names.ts';
import {
  noOpStandInObjects,
  objectsValidateNothing,
  standInObjects,
} from '../../../../src/features/stand-in/policies.ts';
import { kindSlashNameOf } from '../../../../src/webhook/registration/admission-paths.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { read } from '../../../project/style/tree.ts';
import { cluster, ownNamespace, storeWith } from '../../../support/policy/policies.ts';
import { admissionObjectPathOf, admissionCollectionPathOf } from '../../../support/paths.ts';

function objectsOf(spec = {}): readonly JsonObject[] {
  const store = storeWith(cluster('p', spec));
  store.putNamespace('team', {});
  return standInObjects({
    scope: standInScopeOf(store, ownNamespace),
    ownNamespace,
    username: 'lockwarden',
  });
}

const variants: readonly (readonly [string, readonly JsonObject[]])[] = [
  ['by default', objectsOf()],
  ['with a policy', objectsOf({ tolerance: '5s', exempt: { groups: ['sre'] } })],
  ['with a policy for a namespace', objectsOf({ match: { namespaces: ['team'] }, tolerance: '5s' })],
  ['as they are installed', noOpStandInObjects],
];

const specOf = (object: JsonObject): JsonObject => objectAt(object, 'spec');
const isBinding = (object: JsonObject): boolean => textAt(object, 'kind').endsWith('Binding');

describe.each(variants)('the objects %s', (_, objects) => {
  it('are two policies and their two bindings, policies first', () => {
    const names = Object.values(standInPolicyNames);
    expect(objects.map(kindSlashNameOf)).toEqual([
      ...names.map((name) => `validatingadmissionpolicy/${name}`),
      'validatingadmissionpolicybinding/lockwarden-stand-in',
      'validatingadmissionpolicybinding/lockwarden-heartbeat',
    ]);
    for (const object of objects)
      expect(admissionObjectPathOf(object).startsWith(`${admissionCollectionPathOf(object)}/`)).toBe(true);
  });

  it('are labelled as lockwarden’s', () => {
    for (const object of objects)
      expect(objectAt(object, 'metadata')).toMatchObject({
        labels: { 'app.kubernetes.io/managed-by': 'lockwarden', 'app.kubernetes.io/component': 'switch' },
      });
  });

  it('reject nothing if the heartbeat is missing', () => {
    const refs = objects.filter(isBinding).map((object) => specOf(object)['paramRef']);
    const guardLease = {
      name: 'lockwarden-guard',
      namespace: ownNamespace,
      parameterNotFoundAction: 'Allow',
    };
    expect(refs.filter((ref) => ref !== undefined)).toEqual([guardLease]);
  });

  it('fail open, and reject with 403', () => {
    for (const spec of objects.filter((each) => !isBinding(each)).map(specOf)) {
      expect(spec['failurePolicy']).toBe('Ignore');
      for (const validation of listAt(spec, 'validations'))
        expect(validation).toMatchObject({ reason: 'Forbidden' });
    }
  });

  it('have every field that is installed, as it is installed', () => {
    for (const [index, inert] of noOpStandInObjects.entries()) {
      expect({ ...objects[index], spec: null }).toEqual({ ...inert, spec: null });
      for (const [field, value] of Object.entries(specOf(inert)))
        expect(specOf(objects[index] ?? {})[field], `${kindSlashNameOf(inert)}: ${field}`).toEqual(value);
    }
  });
});

describe('the stand-in', () => {
  it('is equal for equal policies', () => {
    expect(JSON.stringify(objectsOf({ tolerance: '5s' }))).toBe(
      JSON.stringify(objectsOf({ tolerance: '5s' })),
    );
    expect(objectsOf({ tolerance: '5s' })).not.toEqual(objectsOf({ tolerance: '6s' }));
  });

  it('is inert when no Lease is covered by a Deny, and only then', () => {
    expect(objectsOf({ enforcement: 'Audit' })).toEqual(noOpStandInObjects);
    expect(objectsValidateNothing(objectsOf({ enforcement: 'Audit' }))).toBe(true);
    expect(objectsValidateNothing(objectsOf())).toBe(false);
  });

  it('leaves namespaces that are excluded alone, by the bindings and by the policies', () => {
    const [takeovers, , ofTakeovers] = objectsOf();
    expect(JSON.stringify(specOf(ofTakeovers ?? {})['matchResources'])).toContain('kube-system');
    for (const namespace of ['kube-system', ownNamespace]) {
      expect(JSON.stringify(specOf(takeovers ?? {})['variables'])).toContain(`'${namespace}': -1`);
    }
  });

  it('is bound in kube-system only if a policy covers that namespace', () => {
    const sparedBy = (objects: readonly JsonObject[]) =>
      objects.filter(isBinding).map((each) => {
        const [term] = listAt(each, 'spec', 'matchResources', 'namespaceSelector', 'matchExpressions');
        return listAt(term, 'values').join();
      });
    const covering = objectsOf({ match: { namespaces: ['kube-system'] } });
    expect(sparedBy(objectsOf())).toEqual(['kube-node-lease,kube-system', 'kube-node-lease,kube-system']);
    expect(sparedBy(covering)).toEqual(['kube-node-lease', 'kube-node-lease']);
  });

  it('reads the heartbeat for all that the webhook rejects only while a lease is live', () => {
    const [locks] = objectsOf();
    const spec = specOf(locks ?? {});
    const variables = new Map(
      listAt(spec, 'variables').map((each) => [textAt(each, 'name'), textAt(each, 'expression')]),
    );
    const readsGuardLease = (expression: string): boolean =>
      /\bparams\b/.test(expression) ||
      [...expression.matchAll(/\bvariables\.(?<name>\w+)/g)].some(({ groups }) =>
        readsGuardLease(variables.get(groups?.['name'] ?? '') ?? 'params'),
      );
    const rules = listAt(spec, 'validations').map((each) => [
      /U\d+ \w+/.exec(textAt(each, 'messageExpression'))?.[0],
      readsGuardLease(textAt(each, 'expression')),
    ]);
    expect(rules).toEqual([
      ['U7 StrippedTiming', true],
      ['U19 EvidenceTampered', false],
      ['U19 EvidenceTampered', true],
      ['U18 EvidenceTampered', true],
      ['U15 PrematureTakeover', true],
      // The answer to the question which heartbeat the API server sees.
      [undefined, false],
    ]);
  });
});

describe('manifests/base/stand-in.yaml', () =>
  it('has the inert policies, and before them their bindings', () => {
    const installed = parseAllDocuments(read('manifests/base/stand-in.yaml')).map(
      (document) => document.toJS() as JsonObject,
    );
    expect(installed).toEqual(noOpStandInObjects.toReversed());
  }));
