/** A JavaScript program may pass anything as an option. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { ElectionHealth, Elector, leaseEvents, leaseLock } from '../../../src/election/elector.ts';
import { electorOptionTypes } from '../../../src/election/options.ts';
import { MemoryLock } from '../../support/election/memory-lock.ts';

const nothing = (): undefined => undefined;
const ofElector = { lock: new MemoryLock(), onStartedLeading: nothing, onStoppedLeading: nothing };
const ofLock = { api: { request: nothing }, namespace: 'team', name: 'orders', identity: 'a' };
const elector = (options: object): Elector => new Elector({ ...ofElector, ...options });
const lock = (options: object): unknown => leaseLock({ ...ofLock, ...options } as never);

it.each(Object.keys(electorOptionTypes))('the elector rejects null and a list as %s', (name) => {
  for (const value of [null, []]) expect(() => elector({ [name]: value })).toThrow(`${name} must be `);
});

it.each<[string, () => unknown]>([
  ['leaseDurationMs must be a number, but got a string', () => elector({ leaseDurationMs: '15000' })],
  ['renewDeadlineMs must be a number, but got a string', () => elector({ renewDeadlineMs: '10000' })],
  ['retryPeriodMs must be a number, but got a bigint', () => elector({ retryPeriodMs: 2000n })],
  ['releaseOnStop must be a boolean, but got a string', () => elector({ releaseOnStop: 'false' })],
  ['onStartedLeading must be a function, but got undefined', () => elector({ onStartedLeading: undefined })],
  ['onStoppedLeading must be a function, but got undefined', () => elector({ onStoppedLeading: undefined })],
  ['lock must be the result of leaseLock()', () => elector({ lock: ofLock })],
  ['lock must be the result of leaseLock()', () => elector({ lock: undefined })],
  ['log must be an object with info(), warn(), error()', () => elector({ log: console.log })],
  ['the options must be an object, but got undefined', () => new Elector(undefined as never)],
  ['name must be a string, but got undefined', () => lock({ name: undefined })],
  ['namespace must be a string, but got null', () => lock({ namespace: null })],
  ['identity must be a string, but got 7', () => lock({ identity: 7 })],
  ['api must be a KubeConfig', () => lock({ api: {} })],
  ['api must be a KubeConfig', () => leaseEvents(undefined as never)],
  ['labels must be an object', () => lock({ labels: 'a=b' })],
  ['the label shard must be a string, but got 1', () => lock({ labels: { shard: 1 } })],
  ['toleranceMs must be a number, 0 or more, but got a string', () => new ElectionHealth('5000' as never)],
  ['toleranceMs must be a number, 0 or more, but got NaN', () => elector({}).check(NaN)],
  ['the elector must be an object with check()', () => new ElectionHealth().watch(undefined as never)],
])('%s', (message, create) => {
  expect(create).toThrow(message);
});

it('rejects a controller in place of its signal', async () => {
  await expect(elector({}).run(new AbortController() as never)).rejects.toThrow('must be an AbortSignal');
});

it('takes an undefined option for an absent one, and accepts inherited methods', () => {
  const log: unknown = Object.create({ info: nothing, warn: nothing, error: nothing });
  expect(elector({ leaseDurationMs: undefined, name: undefined, log }).name).toBe('bar');
});

it('warns of a misspelt option of the lock', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  lock({ namspace: 'shop' });
  expect(warn.mock.lastCall?.[0]).toContain('{"option":"namspace","didYouMean":"namespace"}');
});
