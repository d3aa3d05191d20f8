import { describe, expect, it } from 'vitest';
import type { AdmissionRequest } from '../../../../src/webhook/judge/review.ts';
import { answerFromRequestAlone, answerUnchecked } from '../../../../src/webhook/https/unchecked.ts';
import type { Enforcement } from '../../../../src/core/reasons.ts';
import { builtInDefaults, type Settings } from '../../../../src/core/settings.ts';
import { parsedLeaseRequest } from '../../../support/admission-review.ts';

const request = { ...parsedLeaseRequest, uid: 'review-1', namespace: 'team', name: 'orders', object: null };

function under(enforcement: Enforcement): Settings {
  return {
    ...builtInDefaults,
    policy: 'lockpolicy/team/p',
    note: 'ask jane',
    enforcement: { ...builtInDefaults.enforcement, CouldNotJudge: enforcement },
  };
}

describe('a write that could not be checked', () => {
  it('passes with a warning by default', () => {
    const { response } = answerUnchecked(request, 'it took too long', () => builtInDefaults);
    expect(response).toMatchObject({ uid: 'review-1', allowed: true });
    expect(response.warnings?.join()).toContain('it took too long [CouldNotJudge]');
  });

  it('is rejected if the policy says so, and names the policy', () => {
    const { response } = answerUnchecked(request, 'it took too long', () => under('Deny'));
    expect(response).toMatchObject({
      uid: 'review-1',
      allowed: false,
      status: { code: 403, reason: 'Forbidden' },
    });
    expect(response.status?.message).toBe(
      'lease/team/orders: lockwarden could not check the write (it took too long); ask jane; [lockwarden CouldNotJudge, lockpolicy/team/p]',
    );
  });

  it('passes whatever the policy says, if the system deletes', () => {
    const username = 'system:serviceaccount:kube-system:namespace-controller';
    const deletion = {
      ...request,
      operation: 'DELETE',
      userInfo: { ...request.userInfo, username },
    } as const;
    expect(answerUnchecked(deletion, 'x', () => under('Deny')).response.allowed).toBe(true);
    const byAPerson = { ...deletion, userInfo: request.userInfo };
    expect(answerUnchecked(byAPerson, 'x', () => under('Deny')).response.allowed).toBe(false);
  });

  it('goes by the policy of each lock if a collection is deleted', () => {
    const deletion = {
      ...request,
      operation: 'DELETE',
      name: '',
      oldObject: { metadata: { name: 'orders' } },
    } as const;
    const { response } = answerUnchecked(deletion, 'x', ({ name }) =>
      under(name === 'orders' ? 'Deny' : 'Warn'),
    );
    expect(response.allowed).toBe(false);
  });

  it('passes silently if the policy only audits', () => {
    const { response } = answerUnchecked(request, 'x', () => under('Audit'));
    expect(response).toEqual({
      uid: 'review-1',
      allowed: true,
      auditAnnotations: { reason: 'CouldNotJudge' },
    });
  });

  it.each<[string, AdmissionRequest, () => Settings | null]>([
    ['a lock that is excluded', request, () => null],
    ['no lock at all', { ...request, kind: { group: '', version: 'v1', kind: 'Pod' } }, () => under('Deny')],
    [
      'policies that fail, too',
      request,
      () => {
        throw new Error('defect');
      },
    ],
  ])('passes with a warning: %s', (_, about, settingsFor) =>
    expect(answerUnchecked(about, 'x', settingsFor).response).toMatchObject({
      allowed: true,
      warnings: [expect.stringContaining('x')],
    }),
  );
});

describe('a takeover whose check took too long', () => {
  const heldBy = (holderIdentity: string, second: number) => {
    const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
    const time = `2026-03-01T12:00:${second}`;
    return {
      metadata: {
        name: 'orders',
        managedFields: [{ manager: 'app', operation: 'Update', time: `${time}Z`, fieldsV1 }],
      },
      spec: { holderIdentity, leaseDurationSeconds: 15, renewTime: `${time}.000000Z` },
    };
  };

  it.each([
    ['is rejected if its stamps prove it early', 12, builtInDefaults, false],
    ['passes after the expiry', 25, builtInDefaults, true],
    ['passes if the policy allows it', 12, { ...builtInDefaults, toleranceMs: 14_000 }, true],
  ])('%s', (_, second, settings, allowed) => {
    const takeover = {
      ...request,
      operation: 'UPDATE',
      oldObject: heldBy('a', 10),
      object: heldBy('b', second),
    } as const;
    expect(answerFromRequestAlone(takeover, 'it took too long', () => settings).response.allowed).toBe(
      allowed,
    );
  });
});
