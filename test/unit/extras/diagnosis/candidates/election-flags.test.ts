import { expect, it } from 'vitest';
import type { Container } from '../../../../../src/kube-client/objects.ts';
import { findElectionFlag } from '../../../../../src/extras/diagnosis/candidates/election-flags.ts';

const withArgs = (...args: string[]): Container => ({ args });
const withVariable = (name: string, value: string): Container => ({ env: [{ name, value }] });

it.each<[boolean | undefined, ...Container[]]>([
  [true, withArgs('--leader-elect')],
  [true, withArgs('--disable-leader-election=false')],
  [false, withArgs('--leader-elect=false')],
  [false, withArgs('-enable-leader-election=0')],
  [false, withArgs('--disable-leader-election')],
  [false, { command: ['sh', '-c', 'exec manager --leader-election=false --debug'] }],
  [false, withVariable('LEADER_ELECTION', 'false')],
  [false, withVariable('LEADER_ELECTION_DISABLE', 'true')],
  [false, withArgs('--enable-leader-election', '--enable-leader-election=false')],
  [false, withArgs('--leader-elect=false'), withArgs('--proxy')],
  [true, withArgs('--leader-elect=false'), withArgs('--leader-election')],
  [true, { ...withVariable('LEADER_ELECT', 'false'), ...withArgs('--leader-elect') }],
  [undefined, withArgs('--leader-elect', 'false')],
  [undefined, withArgs('--leader-elect=$(ELECT)')],
  [undefined, withVariable('DISABLE_LEADER_ELECTION', '')],
  [undefined, withArgs('--leader-election-release-on-cancel=false')],
])('the election is on: %s, with %j', (isOn, ...containers) => {
  expect(findElectionFlag({ spec: { containers } })?.isOn).toBe(isOn);
});
