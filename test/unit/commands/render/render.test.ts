import { afterEach, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { runRenderCommand, type RenderCommandOptions } from '../../../../src/commands/render/render.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { noOpStandInObjects, standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { folder, policy, put, removeSuiteFiles } from '../../../support/commands/suites.ts';
import { testIo, type Output } from '../../../support/commands/io.ts';

afterEach(removeSuiteFiles);

async function run(input: string, options: Partial<RenderCommandOptions> = {}): Promise<Output> {
  const io = testIo({ input });
  const defaults = { namespace: 'lockwarden-system', serviceAccount: 'lockwarden', output: 'yaml' as const };
  expect(await runRenderCommand({ files: ['-'], ...defaults, ...options }, io)).toBe(0);
  return io;
}

const objectsIn = ({ text }: Output): readonly unknown[] =>
  parseAllDocuments(text).map((document) => document.toJS() as unknown);

describe('lockwarden render', () => {
  it('prints what the leader would write', async () => {
    const ownNamespace = 'own';
    const store = new PolicyStore(ownNamespace);
    const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'p' } as const;
    store.put({ ref, generation: 1, spec: { tolerance: '5s' } });
    const output = await run(policy('{ match: { namespaces: ["*"] }, tolerance: 5s }'), {
      namespace: 'own',
      serviceAccount: 'guard',
    });
    expect(objectsIn(output)).toEqual(
      standInObjects({
        scope: standInScopeOf(store, ownNamespace),
        ownNamespace,
        username: 'system:serviceaccount:own:guard',
      }),
    );
    expect(output.errors).toBe('');
  });

  it('prints a List in JSON', async () => {
    const { text } = await run(policy('{ enforcement: Audit }'), { output: 'json' });
    expect(JSON.parse(text)).toEqual({ apiVersion: 'v1', kind: 'List', items: noOpStandInObjects });
  });

  it('reads files and folders', async () => {
    put('policy.yaml', policy('{ tolerance: 7s }'));
    expect((await run('', { files: [folder] })).text).toContain('7000');
  });

  it('uses the labels of Namespaces in the files, with a warning', async () => {
    const selecting = policy(
      '{ match: { namespaceSelector: { matchLabels: { tier: gold } } }, tolerance: 7s }',
    );
    const namespace = `
---
apiVersion: v1
kind: Namespace
metadata: { name: team, labels: { tier: gold } }
`;
    expect((await run(selecting)).text).not.toContain('7000');
    const output = await run(selecting + namespace);
    expect(output.text).toContain('7000');
    expect(output.errors).toMatch(/^.* selects namespaces by labels.*\n$/);
  });

  it('rejects invalid policies, and names the first error', async () => {
    await expect(run(policy('{ tolerance: soon }'))).rejects.toMatchObject({ code: 'UsageInvalid' });
    await expect(run(policy('{ tolerance: soon }'))).rejects.toThrow(/<standard input>:1/);
  });

  it('rejects input without a policy', async () => {
    await expect(run('apiVersion: v1\nkind: Service\n')).rejects.toThrow('there is no policy in');
  });
});
