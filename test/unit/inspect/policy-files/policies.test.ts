/** The policies that come with lockwarden. */
import { describe, expect, it } from 'vitest';
import { lint, loadPoliciesFromFiles } from '../../../../src/inspect/policy-files/lint.ts';
import type { SourceFile } from '../../../../src/text/input/manifests.ts';
import { files, read } from '../../../project/style/tree.ts';
import { lock, ownNamespace } from '../../../support/policy/policies.ts';

const folders = files('policies/*/policy.yaml').map((path) => path.split('/')[1]!);

function policyOf(folder: string): SourceFile {
  const name = `policies/${folder}/policy.yaml`;
  return { name, text: read(name) };
}

describe('policies/', () => {
  it('lint clean, alone and together', () => {
    expect(folders).toHaveLength(11);
    for (const chosen of [folders, ...folders.map((folder) => [folder])])
      expect(lint(chosen.map(policyOf), ownNamespace).findings).toEqual([]);
  });

  it.each(folders)('%s opens with what it is for', (folder) =>
    expect(policyOf(folder).text).toMatch(/^# .+[.]\n/u),
  );

  it.each(folders)('%s has a README that says when to use it and how to roll it out', (folder) => {
    const text = read(`policies/${folder}/README.md`);
    const lines = text.split('\n').filter((line) => line !== '').length;
    expect(lines).toBeGreaterThanOrEqual(9);
    expect(lines).toBeLessThanOrEqual(20);
    expect(text).toContain('**Use it**');
    expect(text).toContain('**Roll it out**');
    expect(text).toContain(`kubectl apply -f policies/${folder}/policy.yaml`);
  });

  it.each(folders)('%s links only to what is there', (folder) => {
    const links = [...read(`policies/${folder}/README.md`).matchAll(/\]\(\.\.\/([^)#]+)\)/gu)].map(
      ([, to]) => to ?? '',
    );
    for (const link of links) {
      const path = link.startsWith('../') ? link.slice(3) : `policies/${link}/README.md`;
      expect(files(path), link).toEqual([path]);
    }
  });

  it('reject takeovers unless audit-only is among them', () => {
    const enforcementWith = (chosen: readonly string[]): string | undefined =>
      loadPoliciesFromFiles(chosen.map(policyOf), ownNamespace).store.effectiveFor(lock)?.settings.enforcement
        .PrematureTakeover;
    expect(enforcementWith(folders)).toBe('Audit');
    expect(enforcementWith(folders.filter((folder) => folder !== 'audit-only'))).toBe('Deny');
  });
});
