/** What suites that share files cost, counted in parses. */
import { Readable } from 'node:stream';
import { afterEach, expect, it, vi } from 'vitest';
import { runTestCommand } from '../../../../src/commands/test/test.ts';
import { parsePolicy } from '../../../../src/policy/policy.ts';
import { readYaml } from '../../../../src/text/input/yaml.ts';
import { clock, folder, header, policy, put, removeSuiteFiles } from '../../../support/commands/suites.ts';

vi.mock('../../../../src/text/input/yaml.ts', { spy: true });
vi.mock('../../../../src/policy/policy.ts', { spy: true });
afterEach(removeSuiteFiles);

const teams = Array.from({ length: 12 }, (_, index) => `team-${index}`);

async function run(): Promise<{ code: number; stdout: string; stderr: string }> {
  const output = { stdout: '', stderr: '' };
  const io = {
    stdin: Readable.from([]),
    stdout: { write: (text: string) => (output.stdout += text) },
    stderr: { write: (text: string) => (output.stderr += text) },
    env: {},
    clock,
    signal: new AbortController().signal,
  };
  vi.clearAllMocks();
  const options = { paths: [folder], output: 'tree', watch: false, cluster: false, scale: '1' } as const;
  return { code: await runTestCommand(options, io), ...output };
}

function putTeam(team: string, more = ''): void {
  put(`policies/${team}.yaml`, policy('{ enforcement: Warn }', `ours, namespace: ${team}`, 'LockPolicy'));
  put(
    `tests/${team}.locktest.yaml`,
    `${header}policies: [../policies, ${more}]
lock: { namespace: ${team}, start: { holder: a } }
tests: [{ name: t, steps: [{ at: 1s, actor: b, action: takeOver, expect: warn }] }]`,
  );
}

it.each([
  ['a folder', ''],
  ['a folder and a policy of their own', policy('{}')],
])('suites that name %s parse each file once', async (_, more) => {
  for (const team of teams) putTeam(team, more);
  put('policies/kustomization.yaml', `resources: [${teams.map((team) => `${team}.yaml`).join(', ')}]`);
  expect(await run()).toMatchObject({ code: 0, stderr: '' });
  // The kustomization is also searched for policies.
  expect(readYaml).toHaveBeenCalledTimes(2 * teams.length + 2);
  expect(vi.mocked(parsePolicy).mock.calls.length).toBeLessThanOrEqual(6 * teams.length);
});

it('says once what is wrong in a shared file, and reads it again in the next run', async () => {
  for (const team of teams) putTeam(team);
  put('policies/typo.yaml', policy('{ enforcment: Warn }'));
  const { code, stderr } = await run();
  expect(code).toBe(2);
  expect(stderr.match(/enforcment/g)).toHaveLength(1);
  put('policies/typo.yaml', policy('{ enforcement: Warn }'));
  expect((await run()).stdout).toMatch(/^12 passed/);
});
