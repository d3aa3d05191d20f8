/** What `status` says while the leader has withdrawn the webhook. */
import { expect, test } from 'vitest';
import { clusterStatusOf } from '../../../../src/commands/status/report.ts';
import { statusTable } from '../../../../src/commands/status/table.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { canaryFailureOf } from '../../../../src/webhook/canary/canary-outcome.ts';
import { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { found, missing, snapshotWith } from '../../inspect/support/snapshots.ts';
import type { HealthObjects } from '../../../../src/inspect/cluster/snapshot/own-objects.ts';

const calls = { renewals: 'skip', unguarded: [], special: [] } as const;
const options = {
  address: { kind: 'url', url: 'https://localhost' },
  caBundle: '',
  ownNamespace: 'lockwarden-system',
  leases: calls,
  records: calls,
  notLocks: [],
} as const;
const configuration = found(desiredWebhookConfiguration({ ...options, isWithdrawn: true }));

function statusWith(objects: Partial<HealthObjects>): string {
  const locks = new LockHistoryStore();
  locks.addClockSample({ sentAt: monotonicMs(0), receivedAt: monotonicMs(0), dateMs: t0 });
  const snapshot = snapshotWith({ locks, objects: { configuration, ...objects } });
  return statusTable(clusterStatusOf(snapshot, { secret: missing, lease: missing }), false, 100).replaceAll(
    /\s+/g,
    ' ',
  );
}

test.for([null, 'proven', { cause: 'allowed', detail: '' }, { cause: 'timeout', detail: '' }] as const)(
  'it names the firewall and claims no protection, in spite of a live heartbeat and the canary %j',
  (canary) => {
    const text = statusWith({ canary });
    expect(text).toMatch(/^Not protected: .* is withdrawn .* a firewall/);
    expect(text).not.toMatch(/ValidatingWebhookConfiguration|install lockwarden again/);
  },
);

test('a first installation behind a closed port is not just starting', () => {
  const text = statusWith({ canary: { cause: 'timeout', detail: '' }, heartbeat: found({ spec: {} }) });
  expect(text).toMatch(/^Not protected: lockwarden does not answer.* Check that firewalls/);
});

test('it names another cause once calls fail for that', () => {
  const text = statusWith({ canary: { cause: 'noEndpoints', detail: '' } });
  expect(text).toMatch(/the Service has no endpoints.* Look at its pods/);
  expect(text).not.toMatch(/firewall|proxy/);
});

test.for([
  ['addressNotAllowed', 'Address is not allowed', /host-network.*#address-is-not-allowed/],
  [
    'proxy',
    'Service Unavailable',
    /`.svc` and the address range of Services.*NO_PROXY.*#service-unavailable/,
  ],
  ['refused', 'proxyconnect tcp: dial tcp: connection refused', /`.svc`.*#service-unavailable/],
  ['timeout', 'proxyconnect tcp: dial tcp: i/o timeout', /`.svc`.*#service-unavailable/],
] as const)('it gives the remedy for %s: %s', ([cause, error, remedy]) => {
  const canary = { cause, detail: `Post "https://localhost": ${error}` };
  const neverCalled = {
    configuration: found(desiredWebhookConfiguration(options)),
    heartbeat: found({ spec: {} }),
  };
  for (const text of [statusWith({ canary }), statusWith({ canary, ...neverCalled })]) {
    expect(text).toMatch(remedy);
    expect(text).not.toMatch(/firewall|is starting|look at its pods/i);
  }
});

test.for([
  'No agent available',
  'proxy error from 127.0.0.1:6443 while dialing 10.42.0.7:9443, code 503: 503 Service Unavailable',
])('it names the tunnel for %s', (error) => {
  const message = `failed calling webhook "canary.lockwarden.dev": failed to call webhook: Post "https://localhost": ${error}`;
  const canary = canaryFailureOf(new KubeError('server-error', message));
  const registered = found(desiredWebhookConfiguration(options));
  const neverCalled = { configuration: registered, heartbeat: found({ spec: {} }) };
  for (const text of [statusWith({ canary }), statusWith({ canary, ...neverCalled })]) {
    expect(text).toMatch(/^Not protected: the API server’s tunnel .*#no-agent-available\. $/);
    expect(text).not.toMatch(/is starting|NO_PROXY|look at its pods/i);
  }
});

test('it names a firewall that rejects the calls', () =>
  expect(statusWith({ canary: { cause: 'refused', detail: 'no route to host' } })).toContain(
    'Check that firewalls',
  ));
