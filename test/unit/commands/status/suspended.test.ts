/** What `suspend`, `status` and `resume` say about a suspension, which may be all that lets leaders be elected during an outage. */
import { expect, it } from 'vitest';
import type { CommandIo } from '../../../../src/commands/cli/io.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { runResumeCommand } from '../../../../src/commands/suspend/resume.ts';
import { runSuspendCommand } from '../../../../src/commands/suspend/suspend.ts';
import { webhookOptionsFor } from '../../../../src/inspect/admission/webhooks.ts';
import type { Webhook } from '../../../../src/kube-client/objects.ts';
import { collectionPath, objectPath } from '../../../../src/kube-client/paths.ts';
import { messageOf } from '../../../../src/runtime/errors.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../../src/webhook/judge/suspension.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { encodeFactLine } from '../../../../src/webhook/facts/fact-entry.ts';
import { shardNameOf } from '../../../../src/webhook/facts/fact-shard.ts';
import type { Attribution } from '../../../../src/core/decision.ts';
import { formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { serverMs } from '../../../../src/core/time/time.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import {
  heartbeat,
  install,
  metadataOf,
  ownNamespace as namespace,
  proof,
} from '../../../support/inspect/installed.ts';
import { orders, t0 } from '../../../support/inspect/leases.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { testIo } from '../../../support/commands/io.ts';
import { deploymentPlace } from '../../../../src/inspect/cluster/reading/installation.ts';

const suspension = objectPath(suspensionPlace(namespace));
const blocks = 'locks in team fail closed, and get no new leader while lockwarden does not answer';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.objects.set(objectPath(deploymentPlace(namespace)), { spec: { replicas: 2 } });
  cluster.objects.set(suspension, {
    ...suspensionRoleBinding(namespace, { by: 'sam', reason: 'INC-41', until: null }),
  });
  cluster.onWrite = (asked) => {
    if (asked.method === 'DELETE') cluster.objects.delete(suspension);
    asked.reply(200, {
      ...(asked.body as object),
      status: { allowed: true, reason: 'lockwarden-suspended', userInfo: { username: 'sam' } },
    });
  };
});

/** Registers the webhooks for a policy that fails closed in the namespace `team`. */
function failClosed(isWithdrawn = false): readonly Webhook[] {
  const options = webhookOptionsFor(new PolicyStore(namespace), namespace);
  const special = [{ namespaces: ['team'], renewals: 'skip', failurePolicy: 'Fail' }] as const;
  const { webhooks } = desiredWebhookConfiguration({
    ...options,
    leases: { ...options.leases, special },
    isWithdrawn,
  });
  cluster.objects.set(ownWebhookConfigurationApiPath, { webhooks });
  return webhooks;
}

function goDown(): void {
  cluster.objects.set(heartbeat, proof(600));
}

/** What a command prints, its exit code, and how long it has waited. */
async function resultOf(command: (io: CommandIo) => Promise<number>) {
  const time = new ManualTime();
  const startedMs = time.monotonicMs();
  const sleep = (ms: number): Promise<void> => {
    time.advance(ms);
    return Promise.resolve();
  };
  const io = testIo({ clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 }, sleep });
  const exitCode = await command(io);
  return { text: io.text, exitCode, waitedMs: time.monotonicMs() - startedMs };
}

const status = () =>
  resultOf((io) =>
    runStatusCommand({ kubeconfig, namespace, output: 'table', wait: false, timeout: '1s' }, io),
  );
const resume = () => resultOf((io) => runResumeCommand({ kubeconfig, namespace, timeout: '1s' }, io));

const suspend = () => resultOf((io) => runSuspendCommand({ kubeconfig, namespace, reason: 'INC-42' }, io));

it.each([false, true])(
  '`suspend` finds nothing that still rejects (the webhook is withdrawn: %s)',
  async (isWithdrawn) => {
    failClosed(isWithdrawn);
    const { text, exitCode } = await suspend();
    expect([exitCode, text]).toEqual([0, expect.stringContaining('Nothing rejects any more')]);
  },
);

it('`suspend` reports a webhook that fails closed, and ignores suspensions', async () => {
  const webhooks = failClosed().map((entry) => ({ ...entry, matchConditions: [] }));
  cluster.objects.set(ownWebhookConfigurationApiPath, { webhooks });
  const { text, exitCode } = await suspend();
  expect([exitCode, text]).toEqual([3, expect.stringContaining('a policy still fails closed')]);
});

it('`status` advises the repair first if locks fail closed, and still says why lockwarden is not called', async () => {
  failClosed();
  goDown();
  const { text } = await status();
  expect(text).toContain(
    `\nRepair lockwarden first, and resume it afterwards: ${blocks}. Look at its pods and their logs: kubectl `,
  );
  expect(text).toMatch(/^Webhook +no API server has asked lockwarden for 10m/m);
  expect(text).not.toContain('lockwarden resume');
});

it('`status` names the repair of a Deployment that is scaled to zero, with and without a suspension', async () => {
  failClosed();
  goDown();
  cluster.objects.set(objectPath(deploymentPlace(namespace)), { spec: { replicas: 0 } });
  cluster.leases('team', { orders: { renewedAgoMs: 60_000 } });
  const metadata = { name: 'team', resourceVersion: '1', labels: { 'kubernetes.io/metadata.name': 'team' } };
  cluster.lists.set('/api/v1/namespaces', [{ metadata }, { metadata: metadataOf(namespace) }]);
  const scale = 'Run `kubectl -n lockwarden-system scale deployment lockwarden ';
  expect((await status()).text).toContain(`${blocks}. ${scale}`);

  cluster.objects.delete(suspension);
  const { text } = await status();
  expect(text).toMatch(/^No leader: /);
  expect(text).toContain(
    `\nTo get a leader before lockwarden answers again: lockwarden suspend -n team --reason TEXT\nRepair lockwarden in any case. ${scale}`,
  );
});

it('`resume` warns of those locks before it waits', async () => {
  failClosed();
  goDown();
  expect((await resume()).text).toContain(
    `The suspension has ended.\nWarning: ${blocks}. To suspend it again: lockwarden suspend `,
  );
});

it.each([
  ['nothing fails closed', goDown],
  ['lockwarden answers again', () => failClosed()],
])('the suspension may end if %s', async (_, prepare) => {
  prepare();
  expect((await status()).text).toMatch(/\nTo end the suspension: lockwarden resume\n$/);
  expect((await resume()).text).not.toContain('Warning');
});

it('`resume` does not wait for a proof that the user may not read', async () => {
  failClosed();
  cluster.forbidden.add(heartbeat);
  const { text, exitCode, waitedMs } = await resume();
  expect([exitCode, waitedMs]).toEqual([1, 0]);
  expect(text).toMatch(/^The suspension has ended\.\nProtection is not known: you may not read/);
});

it('a user who may not list RoleBindings learns from the replicas that one of another name suspends the cluster', async () => {
  cluster.objects.delete(suspension);
  cluster.forbidden.add(collectionPath(suspensionPlace(namespace)));
  const suspensions = [{ by: 'sam', reason: 'INC-41', since: '', until: null }];
  cluster.objects.set(`/api/v1/namespaces/${namespace}/configmaps/lockwarden-replicas`, {
    data: { a: JSON.stringify({ saidAtMs: t0, suspensions }) },
  });
  expect((await status()).text).toMatch(/^Not protected: lockwarden is suspended/);
});

const webhookIsDown = 'failed calling webhook "validate.kyverno.svc-fail": connection refused';

function rejectRbacWrites(code: number, message: string): void {
  const answer = cluster.onWrite;
  cluster.onWrite = (asked) =>
    asked.url.pathname.includes('/rbac.') ? asked.reply(code, failure(code, '', message)) : answer(asked);
}

it.each([
  [500, webhookIsDown, /^nothing was suspended, because another webhook/],
  [
    400,
    'admission webhook "validate.kyverno.svc" denied the request: no',
    /^nothing was suspended, because another webhook/,
  ],
  [
    422,
    "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no",
    /^nothing was suspended, because another webhook/,
  ],
  [403, 'exceeded quota: objects', /^nothing was suspended: /],
  [504, 'request did not complete', /^it is not known whether the suspension was stored/],
])('`suspend` names a way out if its RoleBinding gets the answer %i %s', async (code, message, outcome) => {
  cluster.objects.delete(suspension);
  rejectRbacWrites(code, message);
  const said = await suspend().then(() => '', messageOf);
  expect(said).toMatch(outcome);
  expect(said).toContain(message);
  expect(said).toContain('docs/emergency.md#delete-the-webhook-configuration');
});

it('both commands say that a suspension stays if another webhook blocks its RoleBinding', async () => {
  rejectRbacWrites(500, webhookIsDown);
  await expect(suspend()).rejects.toThrow('the earlier suspension stays as it is, because another webhook');
  await expect(resume()).rejects.toThrow('nothing was resumed, because another webhook');
});

it.each<[Attribution, number, boolean]>([
  ['other', 600_000, true],
  ['suspected', 600_000, true],
  ['other', -1_000, false],
  ['holder', 600_000, false],
  ['system', 600_000, false],
])(
  'a lock that was deleted by %s, with %i ms left, is named before and after `resume`: %s',
  async (attribution, leftMs, isNamed) => {
    const lease = {
      holder: 'a',
      leaseDurationMs: 900_000,
      renewTime: { raw: formatMicroTime(t0), at: serverMs(t0) },
      stampedAt: null,
    };
    const deleted = {
      ...lease,
      uid: 'u',
      version: 1,
      attribution,
      holderPod: null,
      expiredBy: serverMs(t0 + leftMs),
    };
    cluster.objects.set(`/api/v1/namespaces/${namespace}/configmaps/${shardNameOf(orders)}`, {
      metadata: metadataOf(shardNameOf(orders)),
      data: { facts: `${encodeFactLine(orders, { holderPodFacts: [], deleted })}\n` },
    });
    const warning = 'lease/team/orders may get no new leader for up to 10m';
    expect((await status()).text.includes(warning)).toBe(isNamed);
    expect((await resume()).text.includes(warning)).toBe(isNamed);
  },
);

it('`status` says that the end of a suspension is no time', async () => {
  cluster.objects.set(suspension, {
    ...suspensionRoleBinding(namespace, { by: 'sam', reason: 'INC-41', until: '2h' }),
  });
  const { text } = await status();
  expect(text.replaceAll(/\s+/g, ' ')).toContain('lockwarden.dev/until is ignored: it is `2h`');
});
