/** A folder gives the same result as its files. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runRenderCommand } from '../../../../src/commands/render/render.ts';
import { clusterPolicy } from '../../../support/inspect/reports.ts';
import { temporaryFiles } from '../../../support/commands/files.ts';
import { resultOf } from '../../../support/commands/io.ts';

const { folder, fileOf } = temporaryFiles();
const policy = clusterPolicy('match: { namespaceSelector: { matchLabels: { a: b } } }, enforcement: Audit');
const metadata = { name: 'camel', labels: { a: 'b' } };
const plain = `apiVersion: v1\nkind: Namespace\nmetadata: ${JSON.stringify(metadata)}\n`;

async function rendered(...files: readonly string[]): Promise<string> {
  const options = {
    files,
    namespace: 'lockwarden-system',
    serviceAccount: 'lockwarden',
    output: 'yaml' as const,
  };
  return (await resultOf((io) => runRenderCommand(options, io))).text;
}

/** The folder, and the two files in it that matter. */
function folderWith(name: string, namespace: string): readonly [string, string, string] {
  mkdirSync(join(folder, name));
  fileOf('kind: Namespace\nmetadata:\n  {{- include "x" . }}\n  a: [\n', `${name}/template.yaml`);
  return [join(folder, name), fileOf(policy, `${name}/policy.yaml`), fileOf(namespace, `${name}/team.yaml`)];
}

it.each([
  ['plain', plain],
  ['json', JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata })],
  ['typed-list', JSON.stringify({ apiVersion: 'v1', kind: 'NamespaceList', items: [{ metadata }] })],
  ['misspelled-list', `apiVersion: v1\nkind: Lsit\nitems:\n  - ${plain.replaceAll('\n', '\n    ')}`],
])('the Namespaces of a folder count (%s)', async (name, namespace) => {
  const [path, ...files] = folderWith(name, namespace);
  const text = await rendered(path);
  expect(text).toContain('camel');
  expect(text).toBe(await rendered(...files));
});

it.each(['namespace', 'Namspace'])('the kind %s is an error', async (kind) => {
  const [path, ...files] = folderWith(kind, plain.replace('Namespace', kind));
  for (const names of [[path], files])
    await expect(rendered(...names)).rejects.toThrow(`team.yaml:2: there is no kind \`${kind}\``);
});
