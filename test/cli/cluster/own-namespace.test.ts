import { afterEach, describe, expect, it, vi } from 'vitest';
import { configurationPath } from '../../../src/cel/webhook-configuration.ts';
import {
  bindingPath,
  findOwnNamespace,
  ownNamespaceFor,
} from '../../../src/inspect/cluster/own-namespace.ts';
import { CliCommand } from '../../../src/cli/command.ts';
import { buildProgram } from '../../../src/cli/program.ts';
import { webhooksFor } from '../../../src/policy-tests/model/webhooks.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { failure, kubeconfigText, startFakeApiServer } from '../../api-server/support/fake-api-server.ts';
import { clusterPerTest, type Cluster } from '../support/cluster.ts';
import { temporaryFiles } from '../support/files.ts';

let cluster: Cluster;
const { fileOf } = temporaryFiles();
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  const subjects = [
    { kind: 'Group', name: 'operators' },
    { kind: 'ServiceAccount', name: 'lockwarden', namespace: 'platform' },
  ];
  cluster.objects.set(bindingPath, { subjects });
  cluster.objects.set(configurationPath, { webhooks: webhooksFor(new PolicyStore('outside'), 'outside') });
});

afterEach(() => void vi.unstubAllEnvs());

describe('lockwarden’s namespace', () => {
  it('is that of its ServiceAccount', async () =>
    expect(await findOwnNamespace(cluster.server.client)).toBe('platform'));

  it('is that of the canary if the binding is missing or may not be read', async () => {
    cluster.forbidden.add(bindingPath);
    expect(await findOwnNamespace(cluster.server.client)).toBe('outside');
    cluster.forbidden.clear();
    cluster.objects.delete(bindingPath);
    expect(await findOwnNamespace(cluster.server.client)).toBe('outside');
  });

  it('is not known without an installation or a kubeconfig', async () => {
    cluster.objects.clear();
    expect(await ownNamespaceFor({ kubeconfig })).toBeNull();
    expect(await ownNamespaceFor({ kubeconfig: `${kubeconfig}-missing` })).toBeNull();
  });

  it('is not guessed while the API server fails', async () => {
    const server = await startFakeApiServer();
    const found = ownNamespaceFor({ kubeconfig: fileOf(kubeconfigText(server.url), 'failing') });
    (await server.next()).reply(500, failure(500, 'InternalError'));
    await expect(found).rejects.toMatchObject({ kind: 'server-error' });
    await server.close();
  });
});

/** The options that the command's action receives. */
async function optionsOf(line: string): Promise<object> {
  vi.stubEnv('KUBECONFIG', kubeconfig);
  let options = {};
  const record = (given: object): Promise<number> => {
    options = given;
    return Promise.resolve(0);
  };
  const replaceAction = (command: CliCommand): void => {
    command.runs(() => Promise.resolve(record));
    for (const each of command.commands) if (each instanceof CliCommand) replaceAction(each);
  };
  const program = buildProgram('1.2.3');
  replaceAction(program);
  await program.parseAsync(line.split(' '), { from: 'user' });
  return options;
}

describe('a command', () => {
  it.each(['status', 'certs status', 'certs rotate', 'render'])('`%s` finds the installation', async (line) =>
    expect(await optionsOf(line)).toMatchObject({ namespace: 'platform' }),
  );

  it.each([
    'locks',
    'ui',
    'preflight',
    'explain lease/a',
    'release lease/a --reason test',
    'review --cluster',
    'review show UID --live',
  ])('`%s` finds the installation', async (line) =>
    expect(await optionsOf(line)).toMatchObject({ lockwardenNamespace: 'platform' }),
  );

  it.each([
    'serve',
    'start',
    'lint a.yaml',
    'replay a.log',
    'render a.yaml',
    'review a.log',
    'preflight --audit-log a.log',
    'status -n lockwarden-system',
  ])('`%s` does not ask the cluster for it', async (line) => {
    expect(Object.values(await optionsOf(line))).toContain('lockwarden-system');
    expect(cluster.asked).toEqual([]);
  });

  it('prefers the variable', async () => {
    vi.stubEnv('LOCKWARDEN_NAMESPACE', 'named');
    expect(await optionsOf('locks')).toMatchObject({ lockwardenNamespace: 'named' });
  });
});
