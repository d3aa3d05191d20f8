/** What the log of a pod that never leads shows: for whom it waits, or why it cannot stand. */
import { expect, it } from 'vitest';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { findWaitingCandidates } from '../../../../../src/extras/diagnosis/command/waiting.ts';
import { diagnosed, klog } from '../../../../support/extras/diagnosis/diagnosis.ts';

const standing = 'attempting to acquire leader lease team/orders...';
const acquired = 'successfully acquired lease team/orders';
const held = (holder: string): string => `lock is held by ${holder} and has not yet expired`;
const failed = (error: string): string => `error initially creating leader election record: ${error}`;
const invalid = (error: string): string => failed(`Lease.coordination.k8s.io "orders" is invalid: ${error}`);
const timed = (lines: readonly string[]): string[] => lines.map((line, index) => klog(2 * index, line));

it.each<[readonly string[], readonly (string | null)[]]>([
  [[standing], [null]],
  [[standing, held('a_1'), held('b_2')], ['b_2']],
  [[standing, '"Lease is held by and has not yet expired" lock="team/orders" holder="a_1"'], ['a_1']],
  [[standing, '"New leader elected" identity="a_1"'], ['a_1']],
  [[standing, acquired, 'failed to renew lease team/orders: timed out', standing], [null]],
  [[standing, held('a_1'), acquired], []],
  [[standing, acquired, 'failed to renew lease team/orders: timed out', 'new leader elected: b_2'], []],
  [[standing, failed('leases.coordination.k8s.io is forbidden: User "a" cannot create')], []],
  [['new leader elected: broker-2'], []],
])('after %j, waits for %j', (lines, holders) => {
  const evidence = emptyEvidence();
  diagnosed([timed(lines)], evidence);
  expect(findWaitingCandidates(evidence, 0)).toMatchObject(
    holders.map((waitsFor) => ({ lock: 'lease/team/orders', waitsFor })),
  );
});

it.each([
  ['InvalidLock', invalid('metadata.name: Invalid value: "orders.": a lowercase RFC 1123'), /valid name/],
  [
    'InvalidLock',
    invalid('spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0'),
    /at least a second/,
  ],
  ['InvalidLock', 'error retrieving resource lock team/: resource name may not be empty', /name of its lock/],
  [
    'InvalidLock',
    '"problem running manager" err="leaseDuration must be greater than renewDeadline"',
    /durations/,
  ],
  ['InvalidLock', '"unable to start manager" err="LeaderElectionID must be configured"', /name of its lock/],
  ['InvalidLock', 'error creating lock: endpoints lock is removed, migrate to leases', /use `leases`/],
  [
    'NamespaceMissing',
    'unable to find leader election namespace: not running in-cluster',
    /not know the namespace/,
  ],
  [
    'BlockedByAdmission',
    failed('leases.coordination.k8s.io "orders" is forbidden: exceeded quota: few'),
    /ResourceQuota/,
  ],
  [
    'Unknown',
    invalid('metadata.resourceVersion: Invalid value: 0x0: must be specified'),
    /none of the usual/,
  ],
  ['Unknown', 'Failed to update lock: resource name may not be empty', /none of the usual/],
])('names %s for %s', (cause, line, advice) => {
  expect(diagnosed([timed([line])]).incidents).toMatchObject([
    { cause, advice: expect.stringMatching(advice) as string, remedy: null },
  ]);
});
