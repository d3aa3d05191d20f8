/** The roles of manifests/examples/on-call.yaml are enough to suspend, resume and see the protection, for a user who has nothing more. */
import { readFile, writeFile } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';

import { get, getOrThrow, remove } from '../../src/kube-client/requests.ts';
import { configMaps } from '../../src/kube-client/resources.ts';
import { storedCallKeyOf } from '../../src/webhook/registration/call-key.ts';
import { webhookConfigurationPlace } from '../../src/webhook/registration/webhook-configuration.ts';
import { objectsIn } from '../../tools/render.ts';
import { read } from '../project/style/tree.ts';
import { Installation, patience } from './support/installation.ts';
import { createPolicy } from './support/requests.ts';
import { Applier } from './support/manifests.ts';
import { runLockwarden } from './support/serve-process.ts';

/** Writes a kubeconfig that acts as a user in one group. Resolves to its path. */
async function kubeconfigOfGroup(adminKubeconfig: string, group: string): Promise<string> {
  const config = parse(await readFile(adminKubeconfig, 'utf8')) as { users: { user: object }[] };
  for (const { user } of config.users) Object.assign(user, { as: 'alex', 'as-groups': [group] });
  const path = `${adminKubeconfig}.${group}`;
  await writeFile(path, stringify(config));
  return path;
}

async function applyOnCallRoles({ cluster }: Installation): Promise<void> {
  for (const object of objectsIn(read('manifests/examples/on-call.yaml')))
    await new Applier(cluster.client).apply(object);
}

test(
  'the group on-call can suspend and resume without reading the key, and another cannot',
  { timeout: 200_000 },
  async () => {
    await using installation = await Installation.start();
    const { controlPlane } = installation.cluster;
    await applyOnCallRoles(installation);
    const lock = await installation.hold('default');
    await installation.untilRejected('default', lock, 'denied the request');
    const runAs = async (group: string, ...args: readonly string[]) =>
      runLockwarden(args, { KUBECONFIG: await kubeconfigOfGroup(controlPlane.kubeconfig, group) });

    expect(await runAs('others', 'suspend', '--reason=test')).toMatchObject({ code: 1 });

    // The second suspension replaces the first, which takes another verb.
    for (const reason of ['first', 'second']) {
      const suspended = await runAs('on-call', 'suspend', `--reason=${reason}`);
      expect(suspended).toMatchObject({ code: 0 });
      expect(suspended.stdout).toContain('Nothing rejects any more');
    }
    expect(await installation.steal('default', lock)).toBeNull();

    const resumed = await runAs('on-call', 'resume');
    expect(resumed).toMatchObject({ code: 0 });
    expect(resumed.stdout).toContain('The suspension has ended.');
    expect(resumed.stdout).toContain('Partly protected: 1 lock can be stolen.');
    expect(await installation.steal('default', lock)).toContain('denied the request');

    for (const reason of ['first', 'second'])
      expect(await runAs('on-call', 'suspend', '-n', 'default', `--reason=${reason}`)).toMatchObject({
        code: 0,
      });
    expect(await installation.steal('default', lock)).toBeNull();
    // Whoever may not list RoleBindings, like the group in 0.10.0, learns of it from the replicas.
    const setVerbs = (verbs: string) =>
      installation.shell(
        `kubectl -n lockwarden-system patch role lockwarden-on-call --type=json -p '[{"op":"replace","path":"/rules/0/verbs","value":${verbs}}]'`,
      );
    await setVerbs('["get"]');
    await vi.waitFor(
      async () =>
        expect((await runAs('on-call', 'status')).stdout).toMatch(/default: suspended by alex.*second/su),
      patience,
    );
    await setVerbs('["get","list","create","update","delete"]');
    expect(await runAs('on-call', 'resume', '-n', 'default')).toMatchObject({ code: 0 });
    expect(await installation.steal('default', lock)).toContain('denied the request');

    const writes = {
      '--as=alex --as-group=on-call': [
        'delete rolebinding lockwarden',
        'create rolebinding lockwarden-suspended.x --role=lockwarden-on-call --user=eve',
      ],
      '--as=system:serviceaccount:lockwarden-system:lockwarden': ['delete rolebinding lockwarden-on-call'],
    };
    for (const [user, commands] of Object.entries(writes))
      for (const command of commands)
        await expect(installation.shell(`kubectl -n lockwarden-system ${user} ${command}`)).rejects.toThrow(
          'only the RoleBindings of suspensions',
        );

    const asGroup = 'kubectl --as=alex --as-group=on-call get validatingwebhookconfiguration';
    for (const name of ['lockwarden', ''])
      await expect(installation.shell(`${asGroup} ${name}`)).rejects.toThrow('Forbidden');

    await createPolicy(
      installation.cluster.client,
      { namespace: 'default', name: 'closed' },
      { failurePolicy: 'Fail' },
    );
    await installation.shell('kubectl wait --for=condition=Ready lockpolicy/closed --timeout=60s');
    await installation.killReplicas();
    await vi.waitFor(
      async () => expect((await runAs('on-call', 'status')).stdout).toContain('does not answer'),
      patience,
    );
    await installation.untilRejected('default', lock, 'lockwarden is down');
    const ofTeam = await runAs('on-call', 'suspend', '-n', 'default', '--for=1h', '--reason=INC-44');
    expect(ofTeam.stdout).toContain('none is known to run');
    await installation.shell('kubectl get events | grep INC-44');
    expect((await runAs('on-call', 'resume', '-n', 'default', '--timeout=1s')).stdout).toContain(
      'locks in default fail closed',
    );

    const duringOutage = await runAs('on-call', 'suspend', '--reason=outage');
    expect(duringOutage, duringOutage.stdout).toMatchObject({ code: 0 });
    expect(await installation.steal('default', await installation.hold('default'))).toBeNull();
  },
);

test(
  'the group on-call sees the same protection as an administrator, but no key',
  { timeout: 200_000 },
  async () => {
    await using installation = await Installation.start();
    const { client, controlPlane } = installation.cluster;
    await applyOnCallRoles(installation);
    const lock = await installation.hold('default');
    const env = { KUBECONFIG: await kubeconfigOfGroup(controlPlane.kubeconfig, 'on-call') };
    const run = (...args: readonly string[]) => runLockwarden(args, env);

    const healthy = await run('status', '--wait', '--enforcing', '--timeout=1m');
    expect(healthy, healthy.stdout).toMatchObject({ code: 0 });
    // The holder has no pod, so an administrator is told the same.
    for (const args of [['status'], ['locks', '-A'], ['explain', `lease/default/${lock}`]])
      expect((await run(...args)).stdout).toMatch(/partly protected/i);
    for (const args of [
      ['status', '-o', 'json'],
      ['certs', 'status'],
      ['explain', `lease/default/${lock}`],
    ])
      expect(JSON.stringify(await run(...args))).not.toContain('on `validatingwebhookconfigurations`');

    const key = storedCallKeyOf(await get(client, webhookConfigurationPlace));
    const place = { ...configMaps, namespace: 'lockwarden-system', name: 'lockwarden-webhook' };
    expect(key).toHaveLength(32);
    expect(JSON.stringify(await getOrThrow(client, place))).not.toContain(key);

    await installation.shell('kubectl label namespace lockwarden-system lockwarden.dev/enforcement=Audit');
    await vi.waitFor(
      async () => expect((await run('status')).stdout).toContain('the default is audit'),
      patience,
    );

    await remove(client, webhookConfigurationPlace);
    await installation.replicas.replicas[0]!.process.untilLine('lockwarden turned off');
    const off = await run('status', '-o', 'json');
    expect(off.code).toBe(1);
    expect(JSON.parse(off.stdout)).toMatchObject({
      state: 'TurnedOff',
      called: false,
      apiServers: null,
      lastProof: null,
    });
  },
);
