import { describe, expect, it } from 'vitest';
import { lastAppliedKey } from '../../../src/core/last-applied.ts';
import { whyNotInForce } from '../../../src/features/policy-conditions/status.ts';
import type { LockPolicyObject } from '../../../src/policy/api.ts';
import { checkedPolicyKinds, slipsIn } from '../../../src/policy/slips.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { readPolicyObject } from '../../../src/policy/stored-object.ts';

const kind = 'ClusterLockPolicy';
const errorsOf = (object: object) =>
  slipsIn(object, checkedPolicyKinds[kind]).map(({ field, why }) => `${field}: ${why}`);

describe('an unknown field', () => {
  it.each([
    ['spec.match.namespace', 'did you mean `namespaces`?', { spec: { match: { namespace: ['batch'] } } }],
    ['spec.enforcment', 'did you mean `enforcement`?', { spec: { enforcment: null } }],
    ['spec.rules[1].reasn', 'did you mean `reason`?', { spec: { rules: [{}, { reasn: 'x' }] } }],
    ['spec.leaseDuration.maximum', 'it has `min`, `max`', { spec: { leaseDuration: { maximum: '60s' } } }],
    ['spec.namespaces', 'did you mean `spec.match.namespaces`?', { spec: { namespaces: ['batch'] } }],
    ['match', 'did you mean `spec.match`?', { spec: {}, match: { namespaces: ['batch'] } }],
    ['spec.match.n\\u{430}mes', 'did you mean `names`?', { spec: { match: { nаmes: [] } } }],
  ])('is named: %s', (field, advice, object) =>
    expect(errorsOf(object)).toEqual([expect.stringContaining(`${field}: unknown field (${advice}`)]),
  );

  it('may belong to the other kind of policy', () => {
    const [slip] = slipsIn({ spec: { floor: {} } }, checkedPolicyKinds.LockPolicy);
    expect(slip?.why).toContain('only a ClusterLockPolicy has it');
  });

  it('is not found among labels, or in the metadata and the status', () => {
    const match = { namespaceSelector: { matchLabels: { any: 'label' } } };
    const metadata = { newer: 1, creationTimestamp: null };
    expect(errorsOf({ metadata, spec: { match, message: null }, status: { newer: 1 } })).toEqual([]);
  });

  it('gives a short message, however long or many the names are', () => {
    const names = Array.from({ length: 200 }, (_, index) => `${index}\n`.padEnd(1_000, '\u0007'));
    const errors = errorsOf({ spec: Object.fromEntries(names.map((name) => [name, 1])) });
    expect(errors).toHaveLength(10);
    expect(errors.join('; ')).toMatch(/^[ -~]{1,8000}$/);
  });
});

describe('a replica that starts, or a command', () => {
  const ref = { kind, namespace: '', name: 'batch' } as const;
  const auditing = (match: object) => ({ match, enforcement: 'Audit' });
  const correct = auditing({ namespaces: ['batch'] });
  const misspelt = auditing({ namespace: ['batch'] });
  const blank = auditing({ namespaces: null });
  const noSpace = auditing({ 'namespaces:batch': null });
  const empty = auditing({});

  interface Circumstances {
    /** The `spec` in the annotation of `kubectl apply`, or the annotation's text. */
    readonly applied?: object | string;
    readonly lastValid?: readonly [generation: number, spec: object];
    /** The generation that the status calls invalid. */
    readonly invalid?: number;
  }

  function read(spec: object, { applied = '', lastValid, invalid }: Circumstances = {}) {
    const manifest = { kind, metadata: { name: ref.name }, spec: applied };
    const annotations = {
      [lastAppliedKey]: typeof applied === 'string' ? applied : JSON.stringify(manifest),
    };
    const status = {
      ...(lastValid && { lastValid: { generation: lastValid[0], spec: JSON.stringify(lastValid[1]) } }),
      ...(invalid && { observedGeneration: invalid, conditions: [{ reason: 'FieldInvalid' }] }),
    };
    const object = { kind, metadata: { name: ref.name, generation: 2, annotations }, spec, status };
    const store = new PolicyStore('lockwarden');
    const why = whyNotInForce(store.put(readPolicyObject(ref, object as unknown as LockPolicyObject)));
    const auditOnlyIn = ['batch', 'shop'].filter((namespace) => {
      const effective = store.effectiveFor({ kind: 'Lease', namespace, name: 'a' });
      return effective?.settings.enforcement.PrematureTakeover === 'Audit';
    });
    return { why, auditOnlyIn };
  }

  describe.each<[string, object, Circumstances, string]>([
    ['an unknown field', misspelt, {}, 'namespace: unknown field'],
    ['a blank field', blank, {}, 'namespaces: it has no value'],
    ['a blank field that kubectl has removed', empty, { applied: blank }, 'namespaces: it has no value'],
    ['an unknown field that kubectl has removed', empty, { applied: noSpace }, 'namespaces:batch: unknown'],
    ['a field that was dropped', empty, { applied: misspelt, invalid: 2 }, 'namespace: the API server'],
  ])('with %s', (_, spec, circumstances, error) => {
    it('gives a new policy no effect', () => {
      const { why, auditOnlyIn } = read(spec, circumstances);
      expect(auditOnlyIn).toEqual([]);
      expect(why).toMatch(new RegExp(`spec.match.${error}.* has no say`));
    });

    it('keeps the last valid version', () => {
      const { why, auditOnlyIn } = read(spec, { ...circumstances, lastValid: [1, correct] });
      expect(auditOnlyIn).toEqual(['batch']);
      expect(why).toContain('generation 1 stays in force until');
    });
  });

  describe('after an edit that an older CRD has stored', () => {
    const all = { namespaces: ['*'] };
    const selected = { namespaceSelector: { matchLabels: { stage: 'test' } } };
    const whyAfter = (before: object, after: object, circumstances: Circumstances = {}) =>
      read(auditing(after), { lastValid: [1, auditing(before)], ...circumstances }).why;

    it.each([
      [{ namespaces: ['lab'] }, {}, "`namespaces: ['*']`"],
      [selected, { namespaceSelector: { matchLabels: {} } }, "`namespaces: ['*']`"],
      [{ excludeNamespaces: ['prod'], names: ['a'] }, { names: ['a'] }, "`namespaces: ['*']`"],
      [{ ...all, ...selected }, { ...all, namespaceSelector: {} }, 'delete `namespaceSelector`'],
      [{ names: ['a'] }, {}, "`names: ['*']`"],
      [{ ...all, names: ['a'] }, all, "`names: ['*']`"],
      [{ kinds: ['ConfigMap'] }, {}, "`names: ['*']`"],
    ])('keeps %j in force instead of %j', (before, after, advice) => {
      expect(whyAfter(before, after)).toContain(advice);
      expect(whyAfter(before, after)).toContain('generation 1 stays in force');
    });

    it.each([
      [{ namespaces: ['lab'] }, all],
      [{ namespaces: ['lab'] }, selected],
      [{ ...all, ...selected }, all],
      [{ ...all, names: ['*'] }, {}],
      [{ excludeNamespaces: ['prod'] }, all],
      [{ excludeNames: ['a'] }, {}],
      [{ kinds: ['Lease'], names: ['a'] }, { names: ['*'] }],
    ])('replaces %j by %j', (before, after) => expect(whyAfter(before, after)).toBeNull());

    it('keeps the last exclusion if the status says that it holds', () =>
      expect(whyAfter({ excludeNames: ['a'] }, {}, { invalid: 2 })).toContain('generation 1 stays'));

    it('leaves a policy without names in force if it was accepted', () =>
      expect(read(correct, { lastValid: [2, correct] }).why).toBeNull());
  });

  it.each([
    ['spec.leaseDuration.max', { leaseDuration: {} }, { leaseDuration: { max: null } }],
    ['spec.leaseDuration', {}, { leaseDuration: null }],
    ['spec.leaseDuratio', {}, { leaseDuratio: null }],
  ])('keeps the last valid version if kubectl has removed %s', (field, stored, applied) => {
    const lastValid = [1, { ...correct, leaseDuration: { max: '60s' } }] as const;
    const { why } = read({ ...correct, ...stored }, { applied: { ...correct, ...applied }, lastValid });
    expect(why).toMatch(new RegExp(`${field}: .* generation 1 stays in force`));
  });

  it('finds a blank field behind many that have changed nothing', () => {
    const others =
      'profile rules tolerance leaseDuration candidates deletion exempt conditions floor deadHolder';
    const blanks = Object.fromEntries(others.split(' ').map((field) => [field, null]));
    const applied = { ...blanks, ...auditing({ namespaces: ['batch'], names: null }) };
    const lastValid = [1, auditing({ namespaces: ['batch'], names: ['orders'] })] as const;
    expect(read(correct, { applied, lastValid }).why).toContain('spec.match.names: it has no value');
  });

  it('gives no effect to the applied export of an invalid policy', () => {
    const status = { observedGeneration: 2, conditions: [{ reason: 'FieldInvalid' }] };
    const applied = JSON.stringify({
      kind,
      metadata: { name: ref.name, generation: 2 },
      spec: empty,
      status,
    });
    expect(read(empty, { applied }).auditOnlyIn).toEqual([]);
  });

  it('keeps in force what an earlier version has accepted', () => {
    const everywhere = ['batch', 'shop'];
    expect(read(empty, { applied: blank, lastValid: [2, empty] })).toEqual({
      why: null,
      auditOnlyIn: everywhere,
    });
    const reported = read(empty, { applied: misspelt, lastValid: [2, empty], invalid: 2 });
    expect(reported.auditOnlyIn).toEqual(everywhere);
    expect(reported.why).toMatch(/spec\.match\.namespace: .* generation 2 stays in force/);
  });

  it('accepts a correction that has left the old annotation behind', () =>
    expect(read(correct, { applied: misspelt, invalid: 1 })).toEqual({ why: null, auditOnlyIn: ['batch'] }));

  it('does not ignore a field that a later version has accepted', () => {
    const later = auditing({ namespaces: ['batch'], laterField: 1 });
    const { why, auditOnlyIn } = read(later, { lastValid: [2, later] });
    expect(auditOnlyIn).toEqual([]);
    expect(why).toContain('spec.match.laterField');
  });

  it('is not stopped by an unknown field that is nested without limit', () => {
    const deep: unknown = JSON.parse(`${'['.repeat(9_000)}${']'.repeat(9_000)}`);
    expect(read({ ...correct, deep }).why).toContain('spec.deep: unknown field');
  });

  it.each(['{"spec":', 'null', '"text"', '[{"spec":{"a":1}}]', '{"spec":7}', '['.repeat(2e5)])(
    'ignores an annotation that holds no manifest (%#)',
    (applied) => expect(read(correct, { applied })).toEqual({ why: null, auditOnlyIn: ['batch'] }),
  );
});
