import { describe, expect, test } from 'vitest';

import { withCallKey } from '../../../../src/webhook/registration/call-key.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import {
  desiredWebhookConfiguration,
  type WebhookConfigurationOptions,
} from '../../../../src/webhook/registration/webhook-configuration.ts';
import { webhookDrift } from '../../../../src/webhook/registration/webhook-drift.ts';

const options: WebhookConfigurationOptions = {
  address: { kind: 'url', url: 'https://127.0.0.1:9443/admit' },
  caBundle: 'PEM\n',
  ownNamespace: 'lockwarden-system',
  notLocks: [{ namespace: 'kyverno', name: 'kyverno-health' }],
  leases: { unguarded: ['lockwarden-system', 'kube-system', 'kube-system'], renewals: 'skip', special: [] },
  records: { unguarded: ['lockwarden-system', 'kube-system'], renewals: 'skip', special: [] },
};

describe('the webhook configuration', () => {
  test.each([{}, { canaryFailsOpen: true }, { isWithdrawn: true }])(
    'has the key in each entry that fails open, and never in one that fails closed (%j)',
    (changes) => {
      const special = [{ namespaces: ['a'], renewals: 'skip', failurePolicy: 'Fail' }] as const;
      const desired = desiredWebhookConfiguration({
        ...options,
        ...changes,
        leases: { ...options.leases, special },
        certainThefts: { unlessSuspended: 'true', condition: 'true', leftOut: [] },
      });
      const { webhooks = [] } = withCallKey(desired, 'KEY');
      const keyed = webhooks.filter((each) => each.clientConfig?.url?.endsWith('/KEY'));
      const open = webhooks.filter((each) => each.failurePolicy === 'Ignore');
      expect(keyed).toEqual(open);
      expect(keyed.map(({ name }) => name)).toContain('canary.lockwarden.dev');
      expect(keyed).toHaveLength(5);
    },
  );

  test('has an entry for Leases and one for records, which never stop the cluster', () => {
    const { webhooks, metadata } = desiredWebhookConfiguration(options);
    expect(metadata?.name).toBe('lockwarden');
    expect(metadata?.labels).toEqual({
      'app.kubernetes.io/name': 'lockwarden',
      'app.kubernetes.io/managed-by': 'lockwarden',
    });
    for (const each of webhooks.slice(0, 2)) {
      expect(each).toMatchObject({
        failurePolicy: 'Ignore',
        timeoutSeconds: 2,
        sideEffects: 'NoneOnDryRun',
        matchPolicy: 'Equivalent',
        admissionReviewVersions: ['v1'],
        clientConfig: { url: 'https://127.0.0.1:9443/admit', caBundle: btoa('PEM\n') },
      });
    }
    const operations = ['CREATE', 'UPDATE'];
    expect(webhooks.flatMap((each) => each.rules)).toMatchObject([
      { apiGroups: ['coordination.k8s.io'], resources: ['leases'], operations: [...operations, 'DELETE'] },
      { apiGroups: [''], resources: ['configmaps', 'endpoints'], scope: 'Namespaced' },
      {
        apiGroups: ['lockwarden.dev'],
        resources: ['lockpolicies', 'clusterlockpolicies'],
        operations,
        scope: '*',
      },
      { apiGroups: ['coordination.k8s.io'], resources: ['leases'], operations: ['UPDATE'] },
      { apiGroups: ['coordination.k8s.io'], resources: ['leases'], operations: ['UPDATE'] },
    ]);
  });

  test.for(['lockwarden-system', 'kube-system', 'default'])(
    'sends the canary in %s as it sends everything else, and fails closed for dry runs on it alone',
    (ownNamespace) => {
      const { webhooks } = desiredWebhookConfiguration({ ...options, ownNamespace });
      const canary = webhooks.at(-1) ?? {};
      const { name, rules, matchConditions, namespaceSelector, failurePolicy, ...shared } = canary;
      expect({ name, failurePolicy }).toEqual({ name: 'canary-cause.lockwarden.dev', failurePolicy: 'Fail' });
      expect(webhooks.at(-2)).toEqual({ ...canary, name: 'canary.lockwarden.dev', failurePolicy: 'Ignore' });
      for (const each of webhooks.slice(0, -1)) expect(each).toMatchObject(shared);
      expect(rules).toMatchObject([{ operations: ['UPDATE'], resources: ['leases'] }]);
      expect(namespaceSelector).toEqual({
        matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'In', values: [ownNamespace] }],
      });
      expect(matchConditions).toEqual([
        { name: 'the-canary', expression: "request.?name.orValue('') == 'lockwarden-canary'" },
        { name: 'a-dry-run', expression: 'request.?dryRun.orValue(false) == true' },
        {
          name: 'no-probe-while-suspended',
          expression: expect.stringContaining(`'${ownNamespace}'`) as string,
        },
      ]);
    },
  );

  test('has separate entries for namespaces with options', () => {
    const { webhooks } = desiredWebhookConfiguration({
      ...options,
      leases: {
        unguarded: ['lockwarden-system', 'lockwarden-system'],
        renewals: 'skip',
        special: [
          { renewals: 'skip', failurePolicy: 'Fail', namespaces: ['b', 'a'] },
          { renewals: 'inspect', failurePolicy: 'Fail', namespaces: ['c'] },
          { renewals: 'inspect', failurePolicy: 'Ignore', namespaces: ['d'] },
        ],
      },
    });
    const entries = webhooks.map((each) => {
      const [selected] = listAt(objectAt(each, 'namespaceSelector'), 'matchExpressions');
      const conditions = listAt(each, 'matchConditions').map((condition) => textAt(condition, 'name'));
      const values = listAt(selected, 'values').join(' ');
      return [each.name, each.failurePolicy, `${textAt(selected, 'operator')} ${values}`, conditions];
    });
    const leases = 'leases.lockwarden.dev';
    expect(entries).toEqual([
      [leases, 'Ignore', 'NotIn a b c d lockwarden-system', ['not-a-plain-renewal']],
      [`fail.${leases}`, 'Fail', 'In a b', ['fails-closed']],
      [`fail-untracked.${leases}`, 'Ignore', 'In a b', ['not-a-plain-renewal']],
      [`fail-inspect.${leases}`, 'Fail', 'In c', ['fails-closed']],
      [`fail-renewals.${leases}`, 'Ignore', 'In c', ['a-lock']],
      [`inspect.${leases}`, 'Ignore', 'In d', ['a-lock']],
      ['records.lockwarden.dev', 'Ignore', 'NotIn kube-system lockwarden-system', ['not-a-plain-renewal']],
      ['policies.lockwarden.dev', 'Ignore', ' ', []],
      [
        'canary.lockwarden.dev',
        'Ignore',
        'In lockwarden-system',
        ['the-canary', 'a-dry-run', 'no-probe-while-suspended'],
      ],
      [
        'canary-cause.lockwarden.dev',
        'Fail',
        'In lockwarden-system',
        ['the-canary', 'a-dry-run', 'no-probe-while-suspended'],
      ],
    ]);
  });

  test('addresses a Service inside the cluster', () => {
    const address = { kind: 'service', namespace: 'a', name: 'b', port: 443, path: '/admit' } as const;
    const [entry] = desiredWebhookConfiguration({ ...options, address }).webhooks;
    expect(entry?.clientConfig).toEqual({
      service: { namespace: 'a', name: 'b', port: 443, path: '/admit' },
      caBundle: btoa('PEM\n'),
    });
  });

  test('is the same for the same options', () =>
    expect(desiredWebhookConfiguration(options)).toEqual(desiredWebhookConfiguration({ ...options })));
});

describe('webhookDrift', () => {
  const desired = desiredWebhookConfiguration(options);
  /** As the API server stores it. */
  const stored = (): { metadata: JsonObject; webhooks: JsonObject[] } => ({
    metadata: { ...desired.metadata, uid: 'u', resourceVersion: '1', generation: 1 },
    webhooks: JSON.parse(JSON.stringify(desired.webhooks)) as JsonObject[],
  });

  test('ignores metadata that others add', () => {
    expect(webhookDrift(stored(), desired)).toEqual([]);
    const { metadata, webhooks } = stored();
    const labels = { ...desired.metadata?.labels, other: 'x' };
    expect(
      webhookDrift({ metadata: { ...metadata, labels, annotations: { a: 'b' } }, webhooks }, desired),
    ).toEqual([]);
  });

  test.each([
    ['failurePolicy', { failurePolicy: 'Fail' }],
    ['clientConfig.caBundle', { clientConfig: { url: 'https://127.0.0.1:9443/admit' } }],
    ['objectSelector.matchLabels', { objectSelector: { matchLabels: { a: 'b' } } }],
    ['matchConditions[1]', { matchConditions: [...listAt(desired.webhooks[1], 'matchConditions'), 'off'] }],
    ['matchConditions', { matchConditions: undefined }],
    ['unknownField', { unknownField: true }],
  ])('is found in %s', (path, change) => {
    const webhooks = stored().webhooks.with(1, { ...desired.webhooks[1], ...change });
    expect(webhookDrift({ ...stored(), webhooks }, desired)).toEqual([`webhooks[1].${path}`]);
  });

  test('is found in added and removed entries, and in labels', () => {
    const more = stored();
    more.webhooks.push({ name: 'other' });
    expect(webhookDrift(more, desired)).toEqual(['webhooks[5]']);
    const less = stored();
    less.webhooks.pop();
    expect(webhookDrift(less, desired)).toEqual(['webhooks[4]']);
    const unlabelled = { ...stored(), metadata: {} };
    expect(webhookDrift(unlabelled, desired)).toContain('metadata.labels[app.kubernetes.io/name]');
  });

  test('is found in malformed objects, with at most 20 paths', () => {
    for (const odd of [null, undefined, 'x', [], {}])
      expect(webhookDrift(odd as never, desired)).not.toEqual([]);
    const scrambled = {
      webhooks: desired.webhooks.map(() =>
        Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`f${i}`, 1])),
      ),
    };
    expect(webhookDrift(scrambled, desired)).toHaveLength(20);
  });
});
