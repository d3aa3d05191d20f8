/** What `status` and `suspend` say after lockwarden's namespace has been deleted, step by step. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { runSuspendCommand } from '../../../../src/commands/suspend/suspend.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { webhookOptionsFor } from '../../../../src/inspect/admission/webhooks.ts';
import { ownBindingLocation } from '../../../../src/inspect/cluster/reading/own-namespace.ts';
import { objectPath } from '../../../../src/kube-client/paths.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { messageOf } from '../../../../src/runtime/errors.ts';
import { setAdviceTarget } from '../../../../src/text/print/advice.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { certainTheftsUnder } from '../../../support/certain-thefts.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import {
  heartbeat,
  install,
  metadataOf,
  own,
  ownNamespace,
  proof,
} from '../../../support/inspect/installed.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { resultOf, testIo } from '../../../support/commands/io.ts';

const binding = objectPath(ownBindingLocation);
const step = /: kubectl --context=prod delete validatingwebhookconfiguration lockwarden\n?$/;
const helm = { annotations: { 'meta.helm.sh/release-name': 'lockwarden' } };
const argo = { annotations: { 'argocd.argoproj.io/tracking-id': 'lockwarden:x' } };

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  register(['team']);
  const metadata = { name: 'team', resourceVersion: '1', labels: { 'kubernetes.io/metadata.name': 'team' } };
  cluster.objects.delete(heartbeat);
  cluster.lists.set('/api/v1/namespaces', [{ metadata }, { metadata: metadataOf(ownNamespace) }]);
  cluster.leases('team', { orders: {} });
  cluster.onWrite = (asked) => {
    if (!asked.url.pathname.includes(ownNamespace))
      asked.reply(201, { status: { userInfo: { username: 'alex' } } });
    else if (cluster.objects.has(own)) asked.reply(403, failure(403, 'Forbidden', 'it is being terminated'));
    else asked.reply(404, failure(404, 'NotFound', 'not found'));
  };
});

function register(closed: readonly string[], marks: JsonObject = {}): void {
  const store = new PolicyStore(ownNamespace);
  const options = webhookOptionsFor(store, ownNamespace);
  const special = closed.map(
    (name) => ({ namespaces: [name], renewals: 'skip', failurePolicy: 'Fail' }) as const,
  );
  const { webhooks } = desiredWebhookConfiguration({
    ...options,
    leases: { ...options.leases, special },
    certainThefts: certainTheftsUnder(store),
  });
  cluster.objects.set(ownWebhookConfigurationApiPath, { metadata: marks, webhooks });
  cluster.objects.set(binding, {
    metadata: marks,
    subjects: [{ kind: 'ServiceAccount', namespace: ownNamespace }],
  });
}

const remove = () => cluster.objects.delete(own);
const takeStep = () => cluster.objects.delete(ownWebhookConfigurationApiPath);

function terminate(conditions: readonly JsonObject[] = [], metadata: JsonObject = {}): void {
  const spec = { finalizers: ['kubernetes'] };
  cluster.objects.set(own, { metadata, spec, status: { phase: 'Terminating', conditions } });
}

function useContext(): void {
  setAdviceTarget({ context: 'prod' });
  onTestFinished(() => setAdviceTarget({}));
}

async function status(namespace = ownNamespace) {
  const options = { kubeconfig, namespace, output: 'table', wait: false, timeout: '5s' } as const;
  useContext();
  const { text, exitCode } = await resultOf((io) => runStatusCommand(options, io));
  const parts = text.trimEnd().split('\n\n');
  return { exitCode, headline: parts[0], body: parts[1]?.replaceAll(/\s+/g, ' '), next: parts.at(-1) };
}

async function suspend(): Promise<string> {
  const options = { kubeconfig, namespace: ownNamespace, reason: 'INC-42' };
  useContext();
  return runSuspendCommand(options, testIo()).then(String, messageOf);
}

describe.each([
  ['was deleted', remove],
  ['is being deleted', terminate],
])('if the namespace %s', (loss, lose) => {
  it.each([{}, helm, argo])('both commands name the way out before a lease expires (%j)', async (marks) => {
    register(['team'], marks);
    lose();
    const sentence = `Locks can get no leader: those in team fail closed, and lockwarden’s namespace lockwarden-system ${loss}.`;
    const { exitCode, headline, next } = await status();
    expect([exitCode, headline]).toEqual([1, sentence]);
    expect(next).toMatch(step);
    expect(await suspend()).toContain(sentence);
    expect(await suspend()).toMatch(step);
  });

  it('an expired lock is named, and no suspension is advised for it', async () => {
    cluster.leases('team', { orders: { renewedAgoMs: 60_000 } });
    lose();
    const { headline, body, next } = await status();
    expect(headline).toMatch(/^No leader: lease\/team\/orders has none .* Locks can get no leader: /);
    expect(body).toMatch(/^No leader lease\/team\/orders: its policy fails closed/);
    expect(next).toMatch(step);
    expect((await status('team')).next).toMatch(step);
  });

  it('`status` leads on after that step', async () => {
    lose();
    takeStep();
    const { exitCode, headline, next } = await status();
    expect([exitCode, headline]).toEqual([
      1,
      expect.stringMatching(`^Not protected: .*lockwarden-system ${loss}.$`),
    ]);
    expect(next).toMatch(/install lockwarden again \(with `lockwarden install --context=prod`/);
    expect(next).toContain('give that command --no-audit-only if the cluster enforced');
  });

  it('a cluster in which nothing fails closed is told to restore lockwarden', async () => {
    register([]);
    lose();
    const { headline, next } = await status();
    expect(`${headline} ${await suspend()}`).not.toContain('no leader');
    expect(next).toMatch(
      /install lockwarden again.*\nOr, to remove that webhook: lockwarden uninstall --context=prod$/,
    );
  });

  it('the way out is also named beside a new installation in another namespace', async () => {
    cluster.objects.set('/api/v1/namespaces/platform', {});
    cluster.objects.set(binding, { subjects: [{ kind: 'ServiceAccount', namespace: 'platform' }] });
    lose();
    const { headline, next } = await status('platform');
    expect(headline).toMatch(/^Locks can get no leader: those in team/);
    expect(next).toMatch(step);
  });
});

it('warns while replicas still answer', async () => {
  cluster.objects.set(heartbeat, proof(1));
  terminate();
  expect((await status()).headline).toMatch(/^Locks can get no leader once lockwarden stops: /);
});

it('names only a few of many namespaces', async () => {
  register(['e', 'd', 'c', 'b', 'a']);
  remove();
  expect((await status()).headline).toContain('those in a, b, c and 2 more fail closed');
});

it.each([
  ['exists', () => undefined],
  ['may not be read', () => cluster.forbidden.add(own)],
])('advises a suspension in an outage if the namespace %s', async (_, change) => {
  cluster.leases('team', { orders: { renewedAgoMs: 60_000 } });
  change();
  expect((await status()).next).toContain('lockwarden suspend');
  expect(await suspend()).not.toContain('kubectl');
});

it.each([
  [helm, /install its chart again, with `--create-namespace`/],
  [argo, /let Argo CD sync it again/],
  [{ labels: { 'kustomize.toolkit.fluxcd.io/name': 'lockwarden' } }, /let Flux sync it again/],
])('restores an installation with its own tool (%j)', async (marks, advice) => {
  register(['team'], marks);
  takeStep();
  for (const lose of [terminate, remove]) {
    lose();
    const { next } = await status();
    expect(next).toMatch(advice);
    expect(next).not.toContain('install.md#repair');
  }
});

it('does not speak of a deletion after lockwarden was uninstalled', async () => {
  remove();
  takeStep();
  cluster.objects.delete(binding);
  expect((await status()).headline).toBe('Not protected: lockwarden is not installed.');
});

describe('a stuck deletion', () => {
  const discovery = {
    type: 'NamespaceDeletionDiscoveryFailure',
    status: 'True',
    message:
      'Discovery failed for some groups, 2 failing: unable to retrieve the complete list of server APIs: a.example/v1: the server is currently unable to handle the request, metrics.k8s.io/v1beta1: stale GroupVersion discovery: metrics.k8s.io/v1beta1',
  };

  it('names the aggregated APIs that are down, before and after the way out', async () => {
    terminate([discovery]);
    const named = 'an aggregated API does not answer: a.example/v1 and metrics.k8s.io/v1beta1';
    expect((await status()).body).toContain(named);
    takeStep();
    const { body, next } = await status();
    expect(body).toContain(named);
    expect(next).toMatch(/: kubectl --context=prod describe apiservice v1.a.example v1beta1.metrics.k8s.io$/);
  });

  it('says that Kubernetes notices a repair only later', async () => {
    terminate([discovery]);
    takeStep();
    expect((await status()).next).toMatch(
      /next attempt.*do not remove the namespace’s finalizer.*NotFound means/,
    );
  });

  it('is not buried under the writes that fail because of it', async () => {
    terminate([discovery]);
    expect((await status()).body).not.toContain('being terminated');
  });

  it('names what remains and other finalizers, but no condition that is over', async () => {
    const remaining = {
      type: 'NamespaceContentRemaining',
      status: 'True',
      message: 'pods. has 2 resource instances',
    };
    terminate([{ ...discovery, status: 'False' }, remaining], { finalizers: ['example.com/keep'] });
    takeStep();
    const { body, next } = await status();
    expect(body).toContain(
      'held up: pods. has 2 resource instances; the namespace has the finalizer example.com/keep',
    );
    expect(next).toMatch(/^If the deletion stays stuck, remove what it waits for/);
  });
});

it.each([
  [
    'whose workload is gone is only abandoned',
    'app-5c9f7b6d48-bbbbb_07e4c0d1-d4a9-4433-9e15-5e82215ab04b',
    /abandoned/i,
    /no leader/i,
  ],
  ['whose candidates are not known only has no leader', 'laptop', /no leader/i, /abandoned/i],
])('in an outage, a lock that fails closed and %s', async (_, holder, said, unsaid) => {
  cluster.leases('team', { orders: { holder, renewedAgoMs: 600_000 } });
  cluster.lists.set('/api/v1/namespaces/team/pods', []);
  cluster.lists.set('/apis/apps/v1/replicasets', []);
  const connection = {
    kubeconfig,
    lockwardenNamespace: ownNamespace,
    namespace: 'team',
    output: 'table',
  } as const;
  const listing = { ...connection, sortBy: 'name', allNamespaces: false, watch: false } as const;
  const { headline, body, exitCode } = await status();
  const locks = await resultOf((io) => runLocksCommand(listing, io));
  const explained = await resultOf((io) => runExplainCommand({ ...connection, lock: 'lease/orders' }, io));
  for (const text of [`${headline} ${body}`, locks.text, explained.text]) {
    expect(text).toMatch(said);
    expect(text).not.toMatch(unsaid);
  }
  expect(exitCode).toBe(1);
});
