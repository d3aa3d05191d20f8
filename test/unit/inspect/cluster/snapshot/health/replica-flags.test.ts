import { expect, it } from 'vitest';

import { deployedFlagsOf } from '../../../../../../src/inspect/cluster/snapshot/health/replica-flags.ts';

it.each([
  [{ args: ['serve', '--enforcement=Audit'] }, { enforcement: 'Audit' }],
  [{ args: ['serve', '--enforcement', 'Warn'] }, { enforcement: 'Warn' }],
  [{ args: ['serve', '--leases-only', '--fences'] }, { leasesOnly: true }],
  [{ args: ['serve'], env: [{ name: 'LOCKWARDEN_LEASES_ONLY', value: 'true' }] }, { leasesOnly: true }],
  [{ args: ['serve', '--enforcement=Deny'], env: [{ name: 'LOCKWARDEN_ENFORCEMENT', value: 'Audit' }] }, {}],
  [{ args: ['serve', '--leases-only=false'] }, {}],
])('the container %j differs from the defaults in %j', (container, flags) => {
  const containers = [
    { name: 'proxy', args: ['proxy'] },
    { name: 'lockwarden', ...container },
  ];
  const defaults = { enforcement: 'Deny', leasesOnly: false, tlsSecret: '' };
  expect(deployedFlagsOf({ spec: { template: { spec: { containers } } } })).toEqual({
    ...defaults,
    ...flags,
  });
});
