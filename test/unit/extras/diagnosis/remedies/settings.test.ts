import { expect, it } from 'vitest';
import { commandsOf, flags } from './support.ts';

const named = flags('15s', '10s');
const plain = ['--lease-duration=15s', '--renew-deadline=10s'];
const patched = (args: readonly string[]) =>
  [...commandsOf({ container: { args: [...args] } }).matchAll(/args\/(\d+)/g)].map(
    ([, index]) => args[Number(index)],
  );

it.each([
  ['--retry-period=5s', named],
  ['--lease-duration=1h', named],
  ['--node-selector-retry-period=5s', named],
  ['--retry-period=5m', plain],
])('does not take %s for a setting of the election beside %j', (other, own) =>
  expect(patched([...own, other])).toEqual(own),
);

it.each([
  [...plain, '--retry-period=2s'],
  ['--leader-lease-duration=15s', '--renew-deadline=10s', '--retry-period=2s'],
  [...named, '--k8s-election-retry-period=2s'],
])('changes %s, %s and %s', (...args) => expect(patched(args)).toEqual(args));
