/** The roles of manifests/examples/on-call.yaml are enough to suspend and resume, for a user who has nothing more. */
import { readFile, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';

import { objectsIn } from '../../tools/render.ts';
import { read } from '../project/style/tree.ts';
import { Installation } from './support/installation.ts';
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

test(
  'the group on-call can suspend and resume without reading the key, and another cannot',
  { timeout: 200_000 },
  async () => {
    await using installation = await Installation.start();
    const { client, controlPlane } = installation.cluster;
    for (const object of objectsIn(read('manifests/examples/on-call.yaml')))
      await new Applier(client).apply(object);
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
    expect(await installation.steal('default', lock)).toContain('denied the request');
    expect(await runAs('on-call', 'status')).toMatchObject({ code: 0 });

    const asGroup = 'kubectl --as=alex --as-group=on-call get validatingwebhookconfiguration';
    for (const name of ['lockwarden', ''])
      await expect(installation.shell(`${asGroup} ${name}`)).rejects.toThrow('Forbidden');

    await installation.killReplicas();
    const duringOutage = await runAs('on-call', 'suspend', '--reason=outage');
    expect(duringOutage, duringOutage.stdout).toMatchObject({ code: 0 });
    expect(await installation.steal('default', await installation.hold('default'))).toBeNull();
  },
);
