/** The linter's rule that keeps the extras apart. `oxlint.config.ts` loads it. */
import { dirname, join, relative } from 'node:path';
import type { Rule } from 'eslint';

import { extras } from '../src/extras/list.ts';

const source = join(import.meta.dirname, '../src');
const list = 'extras/list.ts';
const entryPoints = ['main.ts', 'commands/serve/main.ts'];
const names = extras.map(({ name }) => name);

function extraOf(path: string): string | undefined {
  return /^extras\/([^/]+)\//.exec(path)?.[1];
}

/** Why one file may not import another, or null if it may. The paths are relative to `src`. */
export function whyImportIsBarred(importer: string, imported: string): string | null {
  if (imported === list)
    return entryPoints.includes(importer) ? null : 'only the entry points import the list of extras';
  const own = extraOf(importer);
  const other = extraOf(imported);
  if (other === undefined || other === own || importer === list) return null;
  if (own === undefined)
    return 'the product imports no extra: move what it needs out of the extra, or use a seam';
  const isAbove = names.slice(0, Math.max(0, names.indexOf(own))).includes(other);
  return isAbove ? null : `an extra imports only those above it in src/${list}, so that they form no circle`;
}

const apart: Rule.RuleModule = {
  create(context) {
    function check(node: { readonly source?: Rule.Node | object | null | undefined }): void {
      const specifier = node.source && 'value' in node.source ? node.source.value : null;
      if (typeof specifier !== 'string' || !specifier.startsWith('.')) return;
      const imported = join(dirname(context.filename), specifier);
      const message = whyImportIsBarred(relative(source, context.filename), relative(source, imported));
      if (message !== null) context.report({ node: node as Rule.Node, message });
    }
    return {
      ImportDeclaration: check,
      ImportExpression: check,
      ExportNamedDeclaration: check,
      ExportAllDeclaration: check,
    };
  },
};

export default { meta: { name: 'extras' }, rules: { apart } };
