import { expect, it } from 'vitest';
import { newLoss, emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { t0 } from '../../../../support/inspect/leases.ts';
import type { LockLoss } from '../../../../../src/symptoms/loss.ts';

const ofAddOn = 'lease/kube-system/issuer';
const ofTeam = 'lease/team/orders';
const web = 'web-7d4b9c6f5d-x2b4k';
const usual = { lock: ofAddOn, leaseMs: 15_000, isElection: true };
const recorded = (known: Partial<LockLoss>): LockLoss =>
  newLoss({
    ...usual,
    ending: 'expired',
    atMs: t0,
    isLastRenewal: true,
    next: { holder: 'b', atMs: t0 + 60_000 },
    ...known,
  });
const logged = (pod: string, process: string): LockLoss =>
  newLoss({
    ...usual,
    ending: 'gaveUp',
    atMs: t0 + 12_000,
    gaveUpMs: t0 + 12_000,
    pod,
    process,
  });

it.each<[string, string | null, LockLoss[]]>([
  [
    'a node that an earlier release took for a pod',
    null,
    [recorded({ holder: 'worker-1', pod: 'kube-system/worker-1' })],
  ],
  ['a node that holds a tenant’s lock', null, [recorded({ lock: ofTeam, holder: 'worker-1' })]],
  [
    'a pod that a token has shown',
    'team/worker-1',
    [recorded({ lock: ofTeam, holder: 'worker-1', pod: 'team/worker-1', isPodKnown: true })],
  ],
  [
    'a StatefulSet that is named like its lock',
    'team/orders-1',
    [recorded({ lock: ofTeam, holder: 'orders-1' })],
  ],
  ['a Deployment beside its lock', `team/${web}`, [recorded({ lock: ofTeam, holder: web })]],
  ['an add-on whose namespace is not known', null, [recorded({ holder: web })]],
  ['the saved log of an add-on', web, [logged(`kube-system/${web}`, 'a.log')]],
  [
    'a wrong guess and the pod’s own log',
    `certs/${web}`,
    [
      recorded({ holder: '17-81-disk', pod: 'kube-system/17-81-disk' }),
      logged(`certs/${web}`, `certs/${web}`),
    ],
  ],
  [
    'a token and a saved log',
    `certs/${web}`,
    [recorded({ holder: web, pod: `certs/${web}` }), logged(`kube-system/${web}`, 'a.log')],
  ],
])('for %s, there is one incident with the pod %s', (_, pod, losses) => {
  expect(diagnoseLockLosses({ ...emptyEvidence(), losses }).incidents.map((each) => each.pod)).toEqual([pod]);
});
