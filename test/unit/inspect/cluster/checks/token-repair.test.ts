import { expect, it } from 'vitest';
import { credentialsRejected } from '../../../../../src/kube-client/errors.ts';
import type { ReplicaReport } from '../../../../../src/webhook/replica/presence.ts';
import type { ReplicaTaskFailure } from '../../../../../src/webhook/replica/tasks.ts';
import { replicasWithoutToken } from '../../../../../src/inspect/cluster/checks/token-repair.ts';

const rejected: ReplicaTaskFailure = {
  replica: 'a',
  task: 'Heartbeat',
  reason: credentialsRejected,
  cause: 'TokenRejected',
};
const forbidden = { ...rejected, cause: 'PermissionMissing' } as const;
const reportOf = (name: string, ...failures: ReplicaTaskFailure[]) =>
  ({ name, failures }) as unknown as ReplicaReport;

it.each([
  ['only another replica has stored that', [reportOf('a'), reportOf('b', rejected)], ['a']],
  ['it has stored another failure', [reportOf('a', forbidden)], ['a']],
  ['it has stored that of another replica', [reportOf('a', { ...rejected, replica: 'b' })], ['a']],
  ['it has stored that itself, among others', [reportOf('a', forbidden, rejected), reportOf('b')], []],
])('whether a replica’s token is still rejected if %s', (_, reports, expected) =>
  expect(replicasWithoutToken([rejected], reports)).toEqual(expected),
);
