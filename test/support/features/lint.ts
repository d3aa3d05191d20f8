/** Lints policies that a test writes. */
import type { LintFinding } from '../../../src/features/lint/finding.ts';
import { lint } from '../../../src/inspect/policy-files/lint.ts';

export const ownNamespace = 'lockwarden-system';

/** The files are named by their index. */
export function find(...texts: string[]): readonly LintFinding[] {
  const sources = texts.map((text, index) => ({ name: String(index), text }));
  return lint(sources, ownNamespace).findings;
}

export function policy(spec: string, metadata = 'name: p, namespace: team', kind = 'LockPolicy'): string {
  const head = `apiVersion: lockwarden.dev/v1alpha1\nkind: ${kind}\nmetadata: { ${metadata} }`;
  return `${head}\nspec:\n${spec.replaceAll(/^/gm, '  ')}\n`;
}

export const clusterPolicy = (spec: string, name = 'c'): string =>
  policy(spec, `name: ${name}`, 'ClusterLockPolicy');
export const many = (length: number, textOf: (index: number) => string): string =>
  Array.from({ length }, (_, index) => textOf(index)).join('---\n');
