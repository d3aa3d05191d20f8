import { expect, test } from 'vitest';
import {
  nextWithdrawal,
  type WithdrawalEvent,
  type WithdrawalState,
} from '../../../../src/webhook/replica/withdrawal.ts';

const cutOff = {
  kind: 'checked',
  isHeartbeatLive: false,
  isReady: true,
  isCutOff: true,
  staysCutOff: true,
} as const;
const events = {
  'every call times out': cutOff,
  'another replica has a proof': { ...cutOff, isHeartbeatLive: true },
  'the leader is not ready': { ...cutOff, isReady: false },
  'few calls have failed yet': { ...cutOff, isCutOff: false },
  'a call arrives': { ...cutOff, isCutOff: false, staysCutOff: false },
  'the write succeeds': { kind: 'stored' },
  'a new leader finds a withdrawal': { kind: 'found', isWithdrawn: true },
  'a new leader finds none': { kind: 'found', isWithdrawn: false },
} as const satisfies Record<string, WithdrawalEvent>;

const states = ['calling', 'withdrawing', 'withdrawn', 'resuming'] as const;

test.each<[keyof typeof events, WithdrawalState[]]>([
  ['every call times out', ['withdrawing', 'withdrawing', 'withdrawn', 'withdrawn']],
  ['another replica has a proof', ['calling', 'calling', 'resuming', 'resuming']],
  ['the leader is not ready', ['calling', 'withdrawing', 'withdrawn', 'resuming']],
  ['few calls have failed yet', ['calling', 'withdrawing', 'withdrawn', 'resuming']],
  ['a call arrives', ['calling', 'calling', 'resuming', 'resuming']],
  ['the write succeeds', ['calling', 'withdrawn', 'withdrawn', 'calling']],
  ['a new leader finds a withdrawal', ['withdrawn', 'withdrawn', 'withdrawn', 'withdrawn']],
  ['a new leader finds none', ['calling', 'calling', 'calling', 'calling']],
])('the next state if %s', (name, expected) =>
  expect(states.map((state) => nextWithdrawal(state, events[name]))).toEqual(expected),
);
