import { expect, it } from 'vitest';
import { standInWaitOf, isStandInUnverified } from '../../../../src/commands/status/stand-in-wait.ts';
import {
  heartbeatAnswerCel,
  unlessFrozenCel,
  withFrozenViews,
} from '../../../../src/webhook/heartbeat/frozen-view.ts';
import { theftWebhookName } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { toObjectRead } from '../../../../src/inspect/cluster/snapshot/object-read.ts';

const nowMs = Date.parse('2026-01-01T12:00:00Z');
const fresh = '2026-01-01T11:59:59.000000Z';
const old = '2026-01-01T11:59:55.000000Z';
const written = (agoS: number) => ({
  managedFields: [{ time: new Date(nowMs - agoS * 1_000).toISOString() }],
});

function installation({
  agoS = 60,
  isInert = false,
  isEnforcing = false,
  holderIdentity = 'a',
  noted = [] as (string | null)[],
  ignored = [] as string[],
}) {
  const matchConditions = unlessFrozenCel(ignored).map((expression) => ({ expression }));
  const spec = isInert ? {} : { matchConditions, validations: [heartbeatAnswerCel('own').validation] };
  const webhooks = isEnforcing ? [{ name: theftWebhookName }] : [];
  return {
    nowMs,
    configuration: toObjectRead({ metadata: written(agoS), webhooks }),
    standIn: [toObjectRead({ kind: 'ValidatingAdmissionPolicy' as const, metadata: written(agoS), spec })],
    heartbeat: toObjectRead(withFrozenViews({ spec: { holderIdentity, renewTime: fresh } }, noted)),
  };
}

it.each([
  ['a healthy installation, however new', fresh, { agoS: 0 }, null],
  ['a frozen view that is not noticed', old, {}, 'outdated heartbeat'],
  ['a frozen view that is only noted', old, { noted: [old] }, 'outdated heartbeat'],
  ['a frozen view that is ignored since just now', old, { noted: [old], ignored: [old], agoS: 1 }, 'to load'],
  ['a frozen view at a busy API server', old, { noted: [old], ignored: [old], agoS: 4 }, 'to load'],
  ['a frozen view that is ignored', old, { noted: [old], ignored: [old] }, null],
  ['a stand-in that is not written yet', null, { isInert: true, agoS: 1 }, 'to set up'],
  ['a stand-in that stays inert', null, { isInert: true }, null],
  ['a stand-in that is neither written nor asked', undefined, { isInert: true, agoS: 1 }, 'to set up'],
  ['a stand-in that was written after it was read', fresh, { isInert: true, agoS: 1 }, 'to set up'],
  ['a stand-in that may not be wanted', null, { isInert: true, agoS: 2 }, null],
  ['a wanted stand-in that is late', null, { isInert: true, isEnforcing: true, agoS: 29 }, 'to set up'],
  ['a wanted stand-in that stays inert', null, { isInert: true, isEnforcing: true, agoS: 30 }, null],
  ['a stand-in that is not loaded yet', null, { agoS: 1 }, 'to load'],
  ['an API server that skips the stand-in', null, {}, null],
  ['an API server that skips a new stand-in', null, { agoS: 29 }, 'proof that'],
  ['a frozen view without a heartbeat that is noted', null, { agoS: 20, noted: [null] }, null],
  ['a heartbeat that stands still', fresh, { agoS: 5, holderIdentity: '' }, 'proof that'],
  ['no answer about a new stand-in', undefined, { agoS: 0 }, 'proof that'],
  ['no answer after the leader has had its time', undefined, { agoS: 30 }, null],
])('status --wait with %s', (_, seen, state, awaited) => {
  expect(standInWaitOf(seen, installation(state))).toEqual(awaited && expect.stringContaining(awaited));
});

it('status --wait does not wait for a deleted stand-in, which the leader may not create', () => {
  const standIn = [{ kind: 'missing' }] as const;
  const objects = { ...installation({ isEnforcing: true, agoS: 2 }), standIn };
  expect(standInWaitOf(null, objects)).toBeNull();
});

it.each([
  ['every API server sees the heartbeat', [fresh, fresh], { agoS: 0 }, false],
  ['one sees none', [fresh, null], {}, true],
  ['one sees an earlier one', [fresh, old], {}, true],
  ['the heartbeat stands still', [fresh], { holderIdentity: '' }, true],
  ['it is new, and cannot be asked', [], { agoS: 29 }, true],
  ['it cannot be asked, and the leader has had its time', [], { agoS: 30 }, false],
  ['it does not know the question', [null], { isInert: true }, false],
])('whether the stand-in is unproven if %s', (_, answers, state, expected) => {
  expect(isStandInUnverified(answers, installation(state))).toBe(expected);
});

it('status --wait awaits a proof of new policies under an old binding, but not if an object is missing', () => {
  const objects = installation({ agoS: 29 });
  const binding = toObjectRead({
    kind: 'ValidatingAdmissionPolicyBinding' as const,
    metadata: written(3_600),
  });
  expect(standInWaitOf(null, { ...objects, standIn: [...objects.standIn, binding] })).toContain('proof that');
  expect(standInWaitOf(null, { ...objects, standIn: [...objects.standIn, { kind: 'missing' }] })).toBeNull();
});
