/** Which events of an audit log belong to policy tests. */
import { expect, it } from 'vitest';
import { PolicyTestRequests } from '../../../../src/extras/audit-logs/audit-tests.ts';
import { checkAuditEvent } from '../../../../src/extras/audit-logs/audit-check.ts';

const at = (second: number): string => new Date(second * 1_000).toISOString();
const marked = { 'leases.lockwarden.dev/tested-until': at(100) };

function event(second: number, verb: string, annotations = {}, name = 'orders') {
  const objectRef = { apiGroup: 'coordination.k8s.io', resource: 'leases', namespace: 'shop', name };
  const requestObject = { metadata: { labels: marked, annotations: marked } };
  return checkAuditEvent({
    stage: 'ResponseComplete',
    stageTimestamp: at(second),
    verb,
    objectRef,
    annotations,
    requestObject,
  });
}

it.each([
  ['a renewal, which the webhook does not see', event(2, 'update'), true],
  ['another lock, although it copies the mark', event(2, 'update', {}, 'other'), false],
  ['a write after the mark has expired', event(101, 'update'), false],
  ['a real lock of the same name', event(2, 'create'), false],
  [
    'a theft that was checked without the mark',
    event(2, 'update', { 'leases.lockwarden.dev/reason': 'PrematureTakeover' }),
    false,
  ],
])('after a test has created its lock: %s', (_, next, isOfTest) => {
  const tests = new PolicyTestRequests();
  expect([tests.includes(event(1, 'create', marked)), tests.includes(next)]).toEqual([true, isOfTest]);
});
