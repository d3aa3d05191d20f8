/** The upgrade from the last release and the way back, with the commands of the manual and that release's own image, chart and manifests. */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';

import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { helm } from '../../tools/helm.ts';
import { root, run } from '../../tools/kind/engine.ts';
import { images } from '../../tools/kind/images.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import { apiVersion } from '../../src/policy/api.ts';
import { messageOf } from '../../src/runtime/errors.ts';
import { theftWebhookName } from '../../src/webhook/registration/webhook-configuration.ts';
import { microTime, Namespace } from '../support/kube-client/cluster.ts';
import { Applier } from '../integration/support/manifests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { lastRelease } from '../support/releases.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { DeadWebhook } from './support/dead-webhook.ts';
import { candidates, currentHolder } from './support/electors.ts';
import { uninstall } from './support/lifecycle.ts';
import { underLoad } from './support/under-load.ts';
import { last, loadLastRelease, present, repository, type Version } from './support/versions.ts';

const timeout = 1_200_000;
const namespace = 'upgrade';
const lock = 'orders';
const theft = ['patch', 'lease', lock, '--type=merge', '--patch={"spec":{"holderIdentity":"thief"}}'];
const production = 'prod-upgrade';
const floor = join(root, 'policies/production-floor/policy.yaml');

let cluster: KindCluster;

async function kustomize({ checkout, tag }: Version, ...components: readonly string[]): Promise<string> {
  const folder = join(last.checkout, `kustomization-${tag}`);
  const manifests = relative(folder, join(checkout, 'manifests'));
  const kustomization = {
    resources: [join(manifests, 'base')],
    components: components.map((name) => join(manifests, 'components', name)),
    images: [{ name: 'ghcr.io/lockwarden/lockwarden', newName: repository, newTag: tag }],
  };
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'kustomization.yaml'), JSON.stringify(kustomization));
  return cluster.kubectl('apply', '-k', folder);
}

/** The version's own command stores its program in Secrets. The image only supplies Node. */
function installProgram({ checkout, tag }: Version): Promise<string> {
  const args = [join(checkout, 'bin/lockwarden.js'), 'install', `--node-image=${repository}:${tag}`];
  return run(process.execPath, args, { ...process.env, ...cluster.state.env });
}

async function upgradeWithEdits(): Promise<void> {
  const kubectl = (line: string) => cluster.kubectl('-n', ownNamespace, ...line.split(' '));
  await kubectl('set resources deployment lockwarden -c lockwarden --limits=memory=2Gi');
  const port = [{ op: 'add', path: '/spec/egress/0/ports/-', value: { port: 7443 } }];
  await kubectl(`patch networkpolicy lockwarden --type=json -p ${JSON.stringify(port)}`);
  await cluster.untilRolledOut();
  await installProgram(present);
  expect(await kubectl('get deployments,networkpolicies -o=jsonpath={.items[*].spec}')).toMatch(
    /"memory":"2Gi".*"port":7443/,
  );
}

function release(command: string, ...args: readonly string[]): Promise<string> {
  return helm(command, 'lockwarden', ...args, '-n', ownNamespace, `--kubeconfig=${cluster.state.kubeconfig}`);
}

function chartOf({ checkout, tag }: Version): readonly string[] {
  return [join(checkout, 'charts/lockwarden'), `--set=image.tag=${tag}`];
}

const upgradeRelease = () => release('upgrade', ...chartOf(present), '--reset-then-reuse-values');

const tools = [
  {
    name: 'kustomize',
    install: () => kustomize(last),
    upgrade: () => kustomize(present),
    rollBack: () => kustomize(last),
    upgradeAgain: () => kustomize(present),
  },
  {
    name: 'lockwarden install',
    install: () => installProgram(last),
    upgrade: upgradeWithEdits,
    rollBack: () => installProgram(last),
    upgradeAgain: () => installProgram(present),
  },
  {
    name: 'Helm',
    install: () => {
      // The anchor of the last installation is still there.
      const flags = ['--create-namespace', '--take-ownership', '--force-conflicts'];
      return release('install', ...chartOf(last), `--set=image.repository=${repository}`, ...flags);
    },
    upgrade: upgradeRelease,
    rollBack: () => release('rollback'),
    upgradeAgain: upgradeRelease,
  },
];

async function untilRunning({ tag }: Version): Promise<void> {
  await cluster.untilRolledOut();
  await cluster.untilNoneTerminating();
  const path = '-o=jsonpath={.items[*].spec.containers[*].image}';
  const image = `${repository}:${tag}`;
  expect(await cluster.kubectl('-n', ownNamespace, 'get', 'pods', path)).toBe(`${image} ${image}`);
}

async function expectProtectedBy(version: Version): Promise<void> {
  await untilRunning(version);
  // This also fails if a write was reported as a bypass.
  const flags = ['--wait', '--enforcing', `--kubeconfig=${cluster.state.kubeconfig}`];
  const status = await runLockwarden(['status', ...flags]);
  expect(status, status.stdout + status.stderr).toMatchObject({ code: 0 });
  await expect(cluster.kubectl('-n', namespace, ...theft)).rejects.toThrow('denied the request');
}

async function bypassedLocks(): Promise<readonly string[]> {
  const flags = ['--wait', '--output=json', `--kubeconfig=${cluster.state.kubeconfig}`];
  const status = await runLockwarden(['status', ...flags]);
  expect(status, status.stdout + status.stderr).toMatchObject({ code: 0 });
  return listAt(JSON.parse(status.stdout), 'bypasses').map((each) => textAt(each, 'lock'));
}

/** Thawed replicas need a few seconds to agree on a bypass, and forget it if all are killed before that. */
async function untilFreezeIsReported({ tag }: Version): Promise<void> {
  const taken = `lease/${production}/stop-${tag}-sre`;
  await expect.poll(bypassedLocks, { timeout: 30_000, interval: 1_000 }).toContain(taken);
}

/**
 * For the time after `prepareTakeovers`. An exempt takeover that frozen replicas did not check is a bypass, so `status --enforcing` fails
 * for ten minutes. No other write may be a bypass.
 */
async function expectOnlyExemptBypasses(version: Version): Promise<void> {
  await untilRunning(version);
  const bypassed = await bypassedLocks();
  const exempt = new RegExp(`^lease/(${production}/.*-sre|${namespace}/.*-on-call)$`);
  expect(bypassed.filter((each) => !exempt.test(each))).toEqual([]);
  await expect(cluster.kubectl('-n', namespace, ...theft)).rejects.toThrow('denied the request');
}

async function accountState(): Promise<string> {
  const { stdout } = await runLockwarden([
    'status',
    '--output=json',
    `--kubeconfig=${cluster.state.kubeconfig}`,
  ]);
  return textAt(JSON.parse(stdout), 'account', 'state');
}

/** Resolves to the API server's answer when lockwarden's account lists a team's ConfigMaps. */
function readAsAccount(): Promise<string> {
  const account = `--as=system:serviceaccount:${ownNamespace}:lockwarden`;
  return cluster.kubectl('-n', namespace, 'get', 'configmaps', account).catch(messageOf);
}

/** Only the stand-in says that lockwarden is down. */
async function expectProtectedWithoutReplicas(): Promise<void> {
  await cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', '--replicas=0');
  await cluster.untilNoneTerminating();
  await vi.waitFor(
    () =>
      expect(cluster.kubectl('-n', namespace, ...theft)).rejects.toThrow(
        /binding 'lockwarden-stand-in' .* lockwarden is down/,
      ),
    { timeout: 30_000, interval: 1_000 },
  );
}

async function leaderAndAuthority(): Promise<object> {
  const { holderIdentity, acquireTime } = await cluster.spec(namespace, lock);
  const path = String.raw`-o=jsonpath={.data.ca\.crt}`;
  const authority = await cluster.kubectl('-n', ownNamespace, 'get', 'secret/lockwarden-certs', path);
  expect(authority).not.toBe('');
  return { holderIdentity, acquireTime, authority };
}

/** In each namespace, only the group that is exempt there gets a live lock. */
async function prepareTakeovers(fault: string): Promise<() => Promise<void>> {
  const attempts = [production, namespace].flatMap((place) =>
    ['sre', 'on-call'].map((group) => ({ place, group, name: `${fault}-${group}` })),
  );
  for (const { place, name } of attempts)
    await new Namespace(cluster.client, place).post('leases', name, {
      spec: { holderIdentity: 'a', leaseDurationSeconds: 60, renewTime: microTime() },
    });
  return async () => {
    const answers = attempts.map(({ place, group, name }) => {
      const user = ['--as=somebody', `--as-group=${group}`, '--as-group=system:masters'];
      return cluster
        .kubectl(
          '-n',
          place,
          'patch',
          'lease',
          name,
          '--type=merge',
          '--patch={"spec":{"holderIdentity":"b"}}',
          ...user,
        )
        .catch(messageOf);
    });
    const [stored, rejected] = ['patched', `failed calling webhook "${theftWebhookName}"`].map(
      (text): unknown => expect.stringContaining(text),
    );
    expect(await Promise.all(answers)).toEqual([stored, rejected, rejected, stored]);
  };
}

// It takes half an hour. test/integration/availability.test.ts covers the replicas.
describe(`an upgrade from ${lastRelease.name}, its rollback and another upgrade`, { tags: 'trial' }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    await loadLastRelease(cluster);
    const applier = new Applier(cluster.client);
    for (const object of candidates(namespace, lock, images.elector, { isManager: true, replicas: 2 }))
      await applier.apply(object);
    await vi.waitUntil(() => currentHolder(cluster, namespace, lock), { timeout: 120_000, interval: 500 });
  });

  afterAll(async () => {
    await rm(last.checkout, { recursive: true, force: true });
    await cluster.kubectl('delete', 'namespace', namespace, production, '--ignore-not-found');
    await uninstall(cluster);
    await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
    await cluster.untilRolledOut();
    cluster.close();
  });

  test.for(tools)('with $name fail no write, and keep the leader and the CA', { timeout }, async (tool) => {
    await uninstall(cluster);
    await tool.install();
    await expectProtectedBy(last);
    const before = await leaderAndAuthority();
    await underLoad(cluster, 500, async () => {
      await tool.upgrade();
      await expectProtectedBy(present);
      expect(await cluster.kubectl('get', 'clusterrole/lockwarden', '-o=json')).not.toContain('/debug/');
      expect(await accountState()).toBe('Confined');
      await tool.rollBack();
      await expectProtectedBy(last);
      expect(await accountState()).toBe('Confined');
      await tool.upgradeAgain();
      await expectProtectedBy(present);
      expect(await accountState()).toBe('Confined');
    });
    await expectProtectedWithoutReplicas();
    expect(await leaderAndAuthority()).toEqual(before);
  });

  test('with leases-only keep the leader, also if only the image goes back', { timeout }, async () => {
    const switchOn = async (): Promise<void> => {
      await kustomize(present, 'leases-only');
      await expectProtectedBy(present);
      expect(await readAsAccount()).toContain('Forbidden');
    };
    const rollBack = async (): Promise<void> => {
      await kustomize(last);
      await expectProtectedBy(last);
      expect(await readAsAccount()).not.toContain('Forbidden');
    };
    const setImage = (tag: string) =>
      cluster.kubectl(
        '-n',
        ownNamespace,
        'set',
        'image',
        'deployment/lockwarden',
        `lockwarden=${repository}:${tag}`,
      );
    await uninstall(cluster);
    await rollBack();
    const before = await leaderAndAuthority();
    await underLoad(cluster, 500, async () => {
      await kustomize(present);
      await expectProtectedBy(present);
      await switchOn();
      await rollBack();
      await switchOn();
      await setImage(last.tag);
      await expectProtectedBy(last);
      await rollBack();
    });
    expect(await leaderAndAuthority()).toEqual(before);
  });

  test('and after each, frozen and killed replicas let no theft through', { timeout }, async () => {
    const elections = new DeadWebhook(cluster, production);
    await Promise.all([uninstall(cluster), elections.startElections()]);
    await kustomize(last);
    await expectProtectedBy(last);
    await cluster.kubectl('apply', '-f', floor);
    onTestFinished(() => cluster.kubectl('delete', '-f', floor).then(() => undefined));
    await new Applier(cluster.client).apply({
      apiVersion,
      kind: 'LockPolicy',
      metadata: { name: 'on-call', namespace },
      spec: { exempt: { groups: ['on-call'] } },
    });
    const endureFaults = async (version: Version): Promise<void> => {
      await elections.expectOneLeader(async (fault) => {
        if (fault === 'kill') await untilFreezeIsReported(version);
        return prepareTakeovers(`${fault}-${version.tag}`);
      });
      await expectOnlyExemptBypasses(version);
    };
    await kustomize(present);
    await expectProtectedBy(present);
    await endureFaults(present);
    await kustomize(last);
    await expectOnlyExemptBypasses(last);
    await endureFaults(last);
  });
});
