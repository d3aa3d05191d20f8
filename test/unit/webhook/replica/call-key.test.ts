import { beforeEach, describe, expect, test } from 'vitest';
import { withoutCallKey } from '../../../../src/core/names/call-path.ts';
import { kubeErrorFromStatus } from '../../../../src/kube-client/errors.ts';
import type { WebhookConfiguration } from '../../../../src/kube-client/objects.ts';
import { CallKey } from '../../../../src/webhook/replica/call-key.ts';

const first = 'a'.repeat(32);
const second = 'b'.repeat(32);
const pathOf = (key: string): string => `/validate/${key}?timeout=2s`;

function stored(uid: string, ...paths: readonly string[]): WebhookConfiguration {
  const service = { namespace: 'own', name: 'lockwarden' };
  const webhooks = paths.map((path) => ({ clientConfig: { service: { ...service, path } } }));
  return { metadata: { uid }, webhooks };
}

let key: CallKey;
beforeEach(() => void (key = new CallKey()));

test('believes nobody before the configuration is known, or while it has no entries', () => {
  expect(key.isFromApiServer('/validate')).toBe(false);
  key.see(stored('one'));
  expect(key.isFromApiServer('/validate')).toBe(false);
  expect(key.isUnknownIn(pathOf(first))).toBe(true);
});

describe('with a stored key', () => {
  beforeEach(() => key.see(stored('one', '/validate', `/validate/${first}`)));

  test.each([
    [pathOf(first), true],
    [`/validate/${first}`, true],
    [pathOf(second), false],
    [pathOf(`${first}a`), false],
    [pathOf(first.slice(1)), false],
    ['/validate?timeout=2s', false],
  ])('a call to %s is believed: %s', (path, expected) => expect(key.isFromApiServer(path)).toBe(expected));

  test('keeps it when the entries are erased', () => {
    key.see(stored('one'));
    expect(key.toWrite()).toBe(first);
  });

  test.each([null, stored('other')])('makes a new one for a new object (%j)', (next) => {
    key.toWrite();
    key.see(next);
    expect(key.isFromApiServer(pathOf(first))).toBe(false);
    expect(key.toWrite()).toMatch(/^[0-9a-f]{32}$/);
    expect(key.toWrite()).not.toBe(first);
    expect(key.isFromApiServer(pathOf(key.toWrite()))).toBe(true);
  });

  test('a leader writes the same one whatever its watch shows, and the next term takes the stored one', () => {
    key.toWrite();
    key.see(stored('one', `/validate/${second}`));
    expect(key.toWrite()).toBe(first);
    key.termBegan();
    expect(key.toWrite()).toBe(second);
    expect(key.isFromApiServer(pathOf(first))).toBe(false);
  });
});

test('believes everybody only while the stored entries have no key', () => {
  key.see(stored('one', '/validate'));
  expect(key.isFromApiServer('/validate')).toBe(true);
  key.see(stored('one', `/validate/${first}`));
  expect(key.isFromApiServer('/validate')).toBe(false);
});

test('a standalone process keeps the key with which it has created the configuration', () => {
  key.see(null);
  const made = key.toWrite();
  key.see(null);
  key.see(stored('one', `/validate/${made}`));
  expect(key.toWrite()).toBe(made);
});

test('no key is left in a URL, or in an error that quotes the configuration', () => {
  expect(withoutCallKey(`https://host:1/validate/${first}`)).toBe('https://host:1/validate');
  const message = `denied: paths ["/validate/${first}","/validate/${second}"] are not allowed`;
  expect(kubeErrorFromStatus(422, { message }).message).toMatch(/\["\/validate","\/validate"\] are not/);
});
