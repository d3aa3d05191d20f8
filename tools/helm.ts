/** Helm, for the tests of the chart. */
import { join } from 'node:path';
import { execa } from 'execa';
import { installedProgram } from './installed-program.ts';
import { root } from './render.ts';

const program = {
  name: 'helm',
  moduleDir: join(root, 'tools/helm'),
  packagePath: 'helm.sh/helm/v4/cmd/helm',
};

let path: Promise<string> | undefined;

/** Resolves to the output of `helm ARGS`. @throws Error with Helm's message */
export async function helm(...args: readonly string[]): Promise<string> {
  path ??= installedProgram(program);
  const { stdout } = await execa(await path, args, { stripFinalNewline: false });
  return stdout;
}
