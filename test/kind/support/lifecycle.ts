/** Installs and removes lockwarden as docs/install.md says. */
import { join } from 'node:path';
import { expect } from 'vitest';
import { helm } from '../../../tools/helm.ts';
import { root, run } from '../../../tools/kind/engine.ts';
import { runLockwarden } from '../../integration/support/serve-process.ts';
import { read } from '../../project/style/tree.ts';
import type { KindCluster } from './cluster.ts';

/** Runs the commands of the section "Uninstall step by step", in their order. */
export async function uninstall({ state }: KindCluster): Promise<void> {
  const sections = read('docs/reference/installation.md').split(/^## /mu);
  const section = sections.find((each) => each.startsWith('Uninstall step by step')) ?? '';
  const commands = [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, text]) => text);
  expect(commands).toHaveLength(6);
  await run('bash', ['-ec', commands.join('')], { ...process.env, ...state.env });
}

/** The life of a Helm release in a cluster without lockwarden. Only the anchor remains. */
export async function exerciseRelease(cluster: KindCluster): Promise<void> {
  const { kubeconfig, images } = cluster.state;
  const [repository = '', tag = ''] = images.lockwarden.split(':');
  const target = ['--namespace=platform', `--kubeconfig=${kubeconfig}`, '--wait', '--timeout=5m'];
  const chart = [
    join(root, 'charts/lockwarden'),
    `--set=image.repository=${repository},image.tag=${tag}`,
    // Otherwise each rollout would wait 100 s for the idle connections of API servers.
    '--set=extraArgs={--shutdown-grace-period=2s}',
  ];
  const inPlatform = (...args: readonly string[]): Promise<string> =>
    cluster.kubectl('-n', 'platform', ...args);
  const identity = (): Promise<string> =>
    inPlatform('get', 'secret/lockwarden-certs', '-o=jsonpath={.metadata.uid}');
  const expectWorking = async (isAuditOnly: boolean): Promise<void> => {
    const enforcing = isAuditOnly ? [] : ['--enforcing'];
    const status = await runLockwarden([
      'status',
      '--wait',
      ...enforcing,
      '--output=json',
      `--kubeconfig=${kubeconfig}`,
    ]);
    expect(status, status.stdout + status.stderr).toMatchObject({ code: 0 });
    expect(JSON.parse(status.stdout)).toMatchObject({
      namespace: 'platform',
      protection: { isEnforced: !isAuditOnly },
    });
  };

  // The anchor of the last installation is still there.
  const adopting = ['--take-ownership', '--force-conflicts'];
  await helm(
    'install',
    'lockwarden',
    ...chart,
    ...target,
    ...adopting,
    '--create-namespace',
    '--set=auditOnly=true',
  );
  await expectWorking(true);
  const certificates = await identity();
  await helm('upgrade', 'lockwarden', ...chart, ...target);
  await expectWorking(false);
  await helm('rollback', 'lockwarden', ...target);
  expect(await inPlatform('get', 'deployment/lockwarden', '-o=yaml')).toContain('--enforcement=Audit');
  expect(await identity()).toBe(certificates);

  await cluster.kubectl('delete', 'validatingwebhookconfiguration', 'lockwarden');
  await cluster.kubectl(
    'delete',
    'validatingadmissionpolicybindings',
    '-l',
    'app.kubernetes.io/component=switch',
  );
  await helm('uninstall', 'lockwarden', ...target);
  await cluster.kubectl('delete', 'namespace', 'platform', '--timeout=3m');
  const left = await cluster.kubectl(
    'get',
    'crds,clusterroles,flowschemas,validatingadmissionpolicies',
    '-o=name',
  );
  expect(left.match(/[\w.]*lockwarden.*/g)).toEqual([
    'clusterlockpolicies.lockwarden.dev',
    'lockpolicies.lockwarden.dev',
    'lockwarden-anchor',
  ]);
}
