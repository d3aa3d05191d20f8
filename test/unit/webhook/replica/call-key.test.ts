import { beforeEach, describe, expect, test } from 'vitest';
import { withoutCallKey } from '../../../../src/core/names/call-path.ts';
import { kubeErrorFromStatus } from '../../../../src/kube-client/errors.ts';
import type { WebhookConfiguration } from '../../../../src/kube-client/objects.ts';
import { printable } from '../../../../src/text/print/text.ts';
import { withCallKey } from '../../../../src/webhook/registration/call-key.ts';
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

test('believes nobody before the configuration is known, or while its entries have no key', () => {
  for (const configuration of [null, stored('one'), stored('one', '/validate')]) {
    key.see(configuration);
    expect(key.kindIn('/validate')).toBe('none');
    expect(key.kindIn(pathOf(first))).toBe('unknown');
  }
});

describe('with a stored key', () => {
  const original = withCallKey(
    { webhooks: [{ failurePolicy: 'Ignore', clientConfig: { url: 'https://a/validate' } }] },
    first,
    'one',
  );
  const copyIn = (uid: string) => ({ ...original, metadata: { ...original.metadata, uid } });
  beforeEach(() => key.see(copyIn('one')));

  test.each([
    [pathOf(first), 'right'],
    [`/validate/${first}`, 'right'],
    [pathOf(second), 'unknown'],
    [pathOf(`${first}a`), 'none'],
    [pathOf(first.slice(1)), 'none'],
    ['/validate?timeout=2s', 'none'],
  ])('the key in %s is: %s', (path, expected) => expect(key.kindIn(path)).toBe(expected));

  test('keeps it when the entries are erased', () => {
    key.see(stored('one'));
    expect(key.kindIn(pathOf(first))).toBe('right');
    expect(key.toWriteInto(stored('one'))).toBe(first);
  });

  test.each([null, stored('other')])('forgets it with its object (%j)', (next) => {
    key.see(next);
    expect(key.kindIn(pathOf(first))).toBe('unknown');
  });

  test.each([null, stored('other'), copyIn('other')])(
    'makes a new one for a new object, also before the watch shows that (%j)',
    (next) => {
      expect(key.toWriteInto(next)).toMatch(/^[0-9a-f]{32}$/);
      expect(key.toWriteInto(next)).not.toBe(first);
      key.see(next);
      expect(key.toWriteInto(next && stored('other'))).not.toBe(first);
    },
  );

  test('writes the key of the object that was read, whatever the watch shows', () =>
    expect(key.toWriteInto(stored('other', `/validate/${second}`))).toBe(second));
});

test.each([`validate/${first}`, `validate\\/${first}`, `validate%2F${first}`, `validate/${first.slice(20)}`])(
  'no key is left of %s',
  (text) =>
    expect(printable(`Post "https://a/${text}?timeout=2s"`)).toBe('Post "https://a/validate?timeout=2s"'),
);

test('no key is left in a URL, or in an error that quotes the configuration', () => {
  expect(withoutCallKey(`https://host:1/validate/${first}`)).toBe('https://host:1/validate');
  const message = `denied: paths ["/validate/${first}","/validate/${second}"] are not allowed`;
  expect(kubeErrorFromStatus(422, { message }).message).toMatch(/\["\/validate","\/validate"\] are not/);
});
