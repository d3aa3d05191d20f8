/** Loads the source with TypeScript, whose compiler runs as a child process. */
import { join } from 'node:path';

import type * as ts from 'typescript/ast';
import { createFileSystemLayer } from 'typescript/fs';
import { API, ModuleKind, ScriptTarget, type Checker, type Program } from 'typescript/sync';

import { files, read, root } from '../../test/project/style/tree.ts';

/** The compiler ends when this is disposed of, or else when Node exits. */
export interface Source extends Disposable {
  readonly program: Program;
  readonly checker: Checker;
}

/** Reads all files of `src`. */
export function readSource(): Source {
  const texts = files('src/**/*.ts').map((path) => [join(root, path), inferringObjects(read(path))] as const);
  const compilerOptions = {
    target: ScriptTarget.ES2026,
    module: ModuleKind.NodeNext,
    allowImportingTsExtensions: true,
    noEmit: true,
    strict: true,
    types: ['node'],
  };
  const api = new API({ cwd: root });
  const [program] = api.createSnapshot({
    fileSystem: createFileSystemLayer(texts),
    createPrograms: [{ rootFiles: texts.map(([path]) => path), compilerOptions }],
  }).operation.createdPrograms;
  return { program, checker: program.getProject().checker, [Symbol.dispose]: () => api.close() };
}

/** Drops the return type `object` from functions, so that TypeScript infers which keys they return. */
function inferringObjects(text: string): string {
  return text.replaceAll('): object {', ') {');
}

/** The files of `src`, without TypeScript's declarations and those of the dependencies. */
export function ownFiles(program: Program): readonly ts.SourceFile[] {
  return program.getRootFileNames().flatMap((name) => program.getSourceFile(name) ?? []);
}

/** Calls `visitor` for each node of the source. */
export function visit(program: Program, visitor: (node: ts.Node) => void): void {
  for (const file of ownFiles(program)) for (const node of descendants(file)) visitor(node);
}

/** A node and all nodes below it. */
export function descendants(top: ts.Node): readonly ts.Node[] {
  const nodes: ts.Node[] = [];
  const descend = (node: ts.Node): void => {
    nodes.push(node);
    node.forEachChild(descend);
  };
  descend(top);
  return nodes;
}
