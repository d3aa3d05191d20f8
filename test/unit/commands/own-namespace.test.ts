import { afterEach, describe, expect, it, vi } from 'vitest';
import { objectPath } from '../../../src/kube-client/paths.ts';
import { clusterRoleBindingApiLocation } from '../../../src/inspect/cluster/own-namespace.ts';
import { CliCommand } from '../../../src/commands/cli/command.ts';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { clusterPerTest, type Cluster } from '../inspect/support/cluster.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  const subjects = [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: 'platform' }];
  cluster.objects.set(objectPath(clusterRoleBindingApiLocation), { subjects });
});

afterEach(() => void vi.unstubAllEnvs());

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
  const program = buildCommandTree('1.2.3');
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
