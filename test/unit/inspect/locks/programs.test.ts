/** The recorded writes of published programs (test/fixtures/programs), checked as `preflight` checks an audit log. */
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import { jsonValueAt, objectAt, textAt } from '../../../../src/general/json.ts';
import { readDurationlessLock, type DurationlessProgram } from '../../../../src/core/locks/durationless.ts';
import { storedRecordOf } from '../../../../src/core/locks/lock-object.ts';
import { eve, replaced, type AuditEvent } from '../../../support/inspect/audit-events.ts';
import { auditReport, newHistory, clusterPolicy } from '../../../support/inspect/reports.ts';

const folder = new URL('../../../fixtures/programs/', import.meta.url);

const withLease = [
  'cert-manager',
  'coordinated',
  'kube-scheduler',
  'flink',
  'java-operator-sdk',
  'knative',
  'codedependant',
  'sherlock',
  'kubernetes-asyncio',
];

const withoutLease: Readonly<Record<string, DurationlessProgram>> = {
  'camel-configmap': 'Apache Camel',
  'operator-lib': 'operator-lib',
  opentofu: 'Terraform or OpenTofu',
  pekko: 'Pekko or Akka',
  spring: 'Spring Cloud Kubernetes',
};

/** The lock of a coordinated election is in kube-system, which is checked only by name. */
const policy = clusterPolicy('match: { namespaces: [kube-system] }, enforcement: Deny');
/** lockwarden released cert-manager's lock once, as this user. A recording lacks the pod's status, which proved the holder's end. */
const withRelease = clusterPolicy(
  'match: { namespaces: [kube-system] }, enforcement: Deny, exempt: { users: [sandbox-admin] }',
);

function eventsOf(name: string): readonly AuditEvent[] {
  const lines = readFileSync(new URL(`${name}.jsonl`, folder), 'utf8')
    .trim()
    .split('\n');
  return lines.map((line) => JSON.parse(line) as AuditEvent);
}

function holderInResponse(event: AuditEvent | undefined): string {
  const object = objectAt(event, 'responseObject');
  return (
    storedRecordOf(jsonValueAt(object, 'spec') === undefined ? 'ConfigMap' : 'Lease', object)?.holder ?? ''
  );
}

/** Somebody else takes the lock in place of its last renewal. */
function withTheft(events: readonly AuditEvent[]): readonly AuditEvent[] {
  const index = events.findLastIndex(
    (event, place) =>
      holderInResponse(event) !== '' && holderInResponse(event) === holderInResponse(events[place - 1]),
  );
  return [
    ...events.slice(0, index),
    { ...replaced(events[index], holderInResponse(events[index]), 'thief'), user: eve },
  ];
}

it('tests every recording', () =>
  expect(readdirSync(folder).filter((name) => name.endsWith('.jsonl'))).toEqual(
    ['camel', ...withLease, ...Object.keys(withoutLease)].map((name) => `${name}.jsonl`).sort(),
  ));

describe.each(withLease)('the lease of %s', (name) => {
  const history = () => newHistory(name === 'cert-manager' ? withRelease : policy);

  it('changes hands without a rejection', () => {
    const { conclusion } = auditReport(eventsOf(name), history());
    expect(conclusion).toMatchObject({ denied: 0, startWith: 'defaults' });
    expect(conclusion.holderChanges).toBeGreaterThan(1);
  });

  it('cannot be stolen', () =>
    expect(auditReport(withTheft(eventsOf(name)), history()).conclusion.denied).toBe(1));
});

it('the API server’s own handovers cause no warning', () =>
  expect(auditReport(eventsOf('coordinated'), newHistory(policy)).locks).toMatchObject([{ offences: [] }]));

describe.each(Object.entries(withoutLease))('the lock of %s', (name, program) => {
  const objects = eventsOf(name)
    .map((event) => objectAt(event, 'responseObject'))
    .filter((object) => jsonValueAt(object, 'metadata', 'uid') !== undefined);

  it('is recognised after each write, with its holders', () => {
    const found = objects.map((object) => readDurationlessLock(textAt(object, 'kind') as LockKind, object));
    expect(new Set(found.map((each) => each?.program))).toEqual(new Set([program]));
    expect(
      new Set(found.flatMap((each) => each?.holders.map(({ identity }) => identity))).size,
    ).toBeGreaterThan(1);
  });

  it('is neither rejected nor warned of', () =>
    expect(auditReport(eventsOf(name)).conclusion).toMatchObject({ denied: 0, warned: 0 }));
});

describe('the Lease of Camel', () => {
  const events = eventsOf('camel');

  it('gets its policy from preflight before any takeover was seen, and that policy lets all writes pass', () => {
    const { conclusion, suggestedPolicies } = auditReport(events.slice(0, 2));
    expect(conclusion).toMatchObject({ denied: 0, startWith: 'audit-only' });
    expect(conclusion.verdict).toContain('takes live locks by design');
    expect(auditReport(events).conclusion.denied).toBeGreaterThan(0);
    expect(auditReport(events, newHistory(suggestedPolicies))).toMatchObject({
      conclusion: { denied: 0, startWith: 'defaults' },
      suggestedPolicies: '',
    });
  });
});
