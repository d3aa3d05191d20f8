import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { anchorObjects } from '../../../../../src/enforcement/cel/anchors.ts';
import { fence } from '../../../../../src/commands/cli/fence/fence.ts';
import { fenceObjects } from '../../../../../src/enforcement/fence/objects.ts';
import { fence as operator, manifestWith } from '../../../enforcement/fence/support/fence.ts';
import { testIo } from '../support/io.ts';

const file = (lock: string): string => `apiVersion: v1
kind: ConfigMap
metadata: { name: other }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockFence
metadata: { name: operator, namespace: team }
spec:
  lock: ${lock}
  candidates: { serviceAccount: operator }
  writes: [{ resources: [configmaps] }]
`;

async function run(standardInput: string, output = 'yaml'): Promise<string> {
  const io = testIo({ input: standardInput });
  expect(await fence({ files: ['-'], output }, io)).toBe(0);
  return io.text;
}

describe('lockwarden fence', () => {
  it('prints the objects for kubectl, the anchor first', async () => {
    const expected = [...anchorObjects('Validating'), ...fenceObjects(operator)];
    const documents = parseAllDocuments(await run(file('operator')));
    expect(documents.map((document) => document.toJS() as unknown)).toEqual(expected);
    expect(JSON.parse(await run(file('operator'), 'json'))).toMatchObject({ kind: 'List', items: expected });
  });

  it('finds fences in a List, such as kubectl prints', async () => {
    const list = { apiVersion: 'v1', kind: 'List', items: [manifestWith()] };
    expect(await run(JSON.stringify(list))).toBe(await run(file('operator')));
  });

  it('says where a mistake is', async () => {
    await expect(run(file('No_Lock'))).rejects.toThrow(/^<standard input>:9: `spec\.lock`: /);
    await expect(run('kind: ConfigMap\n')).rejects.toThrow('there is no LockFence');
    await expect(run('a: [')).rejects.toThrow(/^<standard input>:\d+: /);
  });
});
