/** What `suspend`, `status` and `resume` say about a suspension, which may be all that lets leaders be elected during an outage. */
import { expect, it } from 'vitest';
import type { CommandIo } from '../../../../src/commands/cli/io.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { runResumeCommand } from '../../../../src/commands/suspend/resume.ts';
import { runSuspendCommand } from '../../../../src/commands/suspend/suspend.ts';
import { webhookOptionsFor } from '../../../../src/inspect/admission/webhooks.ts';
import type { Webhook } from '../../../../src/kube-client/objects.ts';
import { objectPath } from '../../../../src/kube-client/paths.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../../src/webhook/judge/suspension.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import {
  heartbeat,
  install,
  metadataOf,
  ownNamespace as namespace,
  proof,
} from '../../../support/inspect/installed.ts';
import { t0 } from '../../../support/inspect/leases.ts';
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

it('`status` says that the end of a suspension is no time', async () => {
  cluster.objects.set(suspension, {
    ...suspensionRoleBinding(namespace, { by: 'sam', reason: 'INC-41', until: '2h' }),
  });
  const { text } = await status();
  expect(text.replaceAll(/\s+/g, ' ')).toContain('lockwarden.dev/until is ignored: it is `2h`');
});
