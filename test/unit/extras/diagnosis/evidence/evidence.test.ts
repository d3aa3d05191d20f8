import { expect, it } from 'vitest';
import { wasHandedOnByHolder, newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import type { LockLoss } from '../../../../../src/symptoms/loss.ts';

it('a lock was handed on by its holder only if that wrote the next holder into the live lock', () => {
  const next = { holder: 'db-1', atMs: 0, writer: 'team/db-0' };
  const isHandedOn = (more: Partial<LockLoss>) =>
    wasHandedOnByHolder(
      newLoss({ lock: 'lease/team/db', ending: 'taken', atMs: 0, holder: 'db-0', next, ...more }),
    );
  expect([isHandedOn({}), isHandedOn({ ending: 'expired' }), isHandedOn({ releaser: 'stranger' })]).toEqual([
    true,
    false,
    false,
  ]);
});
