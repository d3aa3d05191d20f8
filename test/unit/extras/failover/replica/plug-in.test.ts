import { beforeEach, expect, it, vi } from 'vitest';
import { plugIn } from '../../../../../src/extras/failover/replica/plug-in.ts';
import type { PolicyStore } from '../../../../../src/policy/store.ts';
import type { Replica } from '../../../../../src/webhook/feature.ts';
import { record, stored, t0 } from '../../../../support/locks.ts';
import { lock, storeWith, team } from '../../../../support/policy/policies.ts';
import { context, renewFixture, time } from '../../../webhook/fixture.ts';
import type { ProductFeatures } from '../../../../../src/commands/serve/seams.ts';

beforeEach(renewFixture);

function lookupsInRenewals(store: PolicyStore): number {
  const lookUp = vi.spyOn(store, 'effectiveFor');
  const onShown: Replica['onShown'] = (listener) => context.memories.onShown(listener);
  const replica: Partial<Replica> = { context, store, lead: (task) => task, onShown };
  const features: Partial<ProductFeatures> = { conditions: { forecastWith: () => undefined } };
  plugIn(replica as Replica, features as ProductFeatures);
  for (const atMs of [t0, t0 + 2_000, t0 + 4_000])
    context.memories.stored(lock, stored(record({ renewed: atMs }), atMs), time.monotonicMs(), 'watch');
  return lookUp.mock.calls.length;
}

it('looks up no settings for renewals while no policy has `deadHolder`', () => {
  expect(lookupsInRenewals(storeWith(team({ profile: 'Strict' })))).toBe(0);
});

it('looks them up for each renewal once a policy has it', () => {
  expect(lookupsInRenewals(storeWith(team({ deadHolder: { action: 'Release' } })))).toBe(3);
});
