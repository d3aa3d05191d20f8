/** Loads the source with TypeScript. Dependencies are skipped: they take most of the time, and do not affect the public interface. */
import { join } from 'node:path';

import ts from 'typescript';

import { files, root } from '../../test/project/style/tree.ts';

/** Reads all files of `src`. */
export function readSource(): ts.Program {
  const options: ts.CompilerOptions = {
    target: ts.ScriptTarget.ES2024,
    module: ts.ModuleKind.NodeNext,
    allowImportingTsExtensions: true,
    noEmit: true,
    strict: true,
    types: [],
  };
  const host = ts.createCompilerHost(options);
  host.resolveModuleNameLiterals = (literals, from) =>
    literals.map(({ text }) => ({
      resolvedModule: text.startsWith('.')
        ? {
            resolvedFileName: join(from, '..', text),
            extension: ts.Extension.Ts,
            isExternalLibraryImport: false,
          }
        : undefined,
    }));
  const paths = files('src/**/*.ts').map((path) => join(root, path));
  return ts.createProgram(paths, options, host);
}

/** Its files, without TypeScript's own declarations. */
export function ownFiles(program: ts.Program): readonly ts.SourceFile[] {
  return program.getSourceFiles().filter(({ isDeclarationFile }) => !isDeclarationFile);
}

/** Calls `visitor` for each node of the source. */
export function visit(program: ts.Program, visitor: (node: ts.Node) => void): void {
  const descend = (node: ts.Node): void => {
    visitor(node);
    ts.forEachChild(node, descend);
  };
  for (const file of ownFiles(program)) descend(file);
}
