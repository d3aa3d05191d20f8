import { expect, it } from 'vitest';
import { isOutdated } from '../../../../../../src/inspect/cluster/snapshot/health/outdated-replicas.ts';

it('during an upgrade, only the failure of a replica that still has the older version is outdated', () => {
  const reports = [
    { name: 'old', version: '0.7.0' },
    { name: 'new', version: '0.8.0' },
  ];
  const outdated = (replica: string, installed = '0.8.0') =>
    isOutdated({ replica, task: 'StandIn', reason: '' }, { installed, reports });
  expect([outdated('old'), outdated('new'), outdated('old', '')]).toEqual([true, false, false]);
});
