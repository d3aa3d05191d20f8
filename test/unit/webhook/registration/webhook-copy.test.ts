import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { withCallKey } from '../../../../src/webhook/registration/call-key.ts';
import { ownerOf } from '../../../../src/kube-client/owner.ts';
import { readWebhookCopy, webhookCopyOf } from '../../../../src/webhook/registration/webhook-copy.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';

const callKey = '0123456789abcdef'.repeat(2);
const calls = { renewals: 'skip', unguarded: [], special: [] } as const;
const options = {
  address: { kind: 'service', namespace: 'own', name: 'lockwarden', port: 443, path: '/validate' },
  caBundle: 'a CA',
  leases: calls,
  records: calls,
  ownNamespace: 'own',
  notLocks: [],
} as const;

test('the copy has the entries and the owner, but no key, even if a tool has stored one in an annotation', () => {
  const stored = withCallKey(desiredWebhookConfiguration(options), callKey);
  const annotations = {
    'meta.helm.sh/release-name': 'lockwarden',
    applied: gzipSync(JSON.stringify(stored)).toString('base64'),
  };
  const data = webhookCopyOf({ ...stored, metadata: { resourceVersion: '7', annotations } });
  const copy = readWebhookCopy({ data }, '7');
  expect(copy?.webhooks).toEqual(desiredWebhookConfiguration(options).webhooks);
  expect(copy?.metadata?.annotations).not.toHaveProperty('applied');
  expect(ownerOf(copy)?.name).toBe('Helm');
});
