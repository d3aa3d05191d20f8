import { expect, test } from 'vitest';

import { failuresAsWarnings, failuresInWarnings } from '../../../../src/webhook/replica/stored-failures.ts';

const failure = { replica: 'one', task: 'Summary', reason: 'full' };

test('failures are read from warnings, and other or broken warnings are skipped', () => {
  const warning = 'replica failure: {"replica":"one","task":"Summary","reason":"full"}';
  expect(failuresAsWarnings([failure])).toEqual([warning]);
  const others = [warning.replace('replica', 'another'), warning.slice(0, -1), 'replica failure: {}'];
  expect(failuresInWarnings([...others, warning])).toEqual([failure]);
});

test('the last failures are left out if the warnings would get too long', () => {
  const failures = ['a', 'b', 'c'].map((letter) => ({ ...failure, reason: letter.repeat(1_000) }));
  expect(failuresInWarnings(failuresAsWarnings(failures))).toEqual(failures.slice(0, 2));
});

test('each denial is left out before a failure is', () => {
  const denial = 'a'.repeat(600);
  const failures = ['a', 'b', 'c'].map((task) => ({ ...failure, task, reason: denial, denial }));
  expect(failuresInWarnings(failuresAsWarnings(failures)).map(({ task }) => task)).toEqual(['a', 'b', 'c']);
});

test.each([
  ['another writer keeps emptying it', { cause: 'Emptied' }],
  ['another writer keeps emptying it, with the field manager fleet', { cause: 'Emptied', writer: 'fleet' }],
  ['the API server does not accept the credentials: Unauthorized', { cause: 'TokenRejected' }],
  [
    '`lw` may not list pods in the whole cluster; grant it the verb `list` on `pods` of the core API group',
    { cause: 'PermissionMissing', denial: '`lw` may not list pods in the whole cluster' },
  ],
  ['exceeded quota', {}],
])('a failure that was stored without a cause gets one: %s', (reason, expected) => {
  const stored = { ...failure, task: 'WebhookConfiguration', reason };
  expect(failuresInWarnings(failuresAsWarnings([stored]))).toEqual([{ ...stored, ...expected }]);
});

test('only a failure to keep the webhook configuration blames another writer', () => {
  const stored = { ...failure, task: 'StandIn', reason: 'another writer keeps emptying it' };
  expect(failuresInWarnings(failuresAsWarnings([stored]))).toEqual([stored]);
});
