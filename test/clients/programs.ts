/** Builds the candidates in test/programs. All have the flags and events that `CandidateProcess` expects. */
import { mkdir, readFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';

import type { CandidateOptions } from '../../src/sandbox/candidate-process.ts';
import { runCommand } from '../../src/sandbox/run-command.ts';
import { buildGoProgramIfNotCached } from '../../tools/go-program.ts';

export type Program = Required<Pick<CandidateOptions, 'binary' | 'command'>> &
  Pick<CandidateOptions, 'releaseOnCancel'>;
export type Client =
  | 'client-go'
  | 'old client-go'
  | 'fabric8'
  | 'official Java'
  | 'Java as Spring'
  | 'Python';

const sources = join(import.meta.dirname, '../programs');
const results = join(import.meta.dirname, '../../node_modules/.cache/clients');

/** They save memory, and CPU time at the start. */
const jvmFlags = ['-Xmx192m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData'];

export async function buildPrograms(): Promise<Record<Client, Program>> {
  const java = await buildJava('official');
  return {
    fabric8: await buildJava('fabric8'),
    'official Java': java,
    'Java as Spring': {
      ...java,
      command: ['-DuserAgent=Spring-Cloud-Kubernetes-Application', ...java.command],
    },
    Python: await buildPython(),
    'client-go': await buildGo('elector', 'client-go', './elector'),
    'old client-go': await buildGo('old-client-go', 'old-client-go', '.'),
  };
}

async function buildGo(name: string, folder: string, packagePath: string): Promise<Program> {
  const binary = await buildGoProgramIfNotCached({ name, moduleDir: join(sources, folder), packagePath });
  return { binary, command: [] };
}

async function buildJava(name: string): Promise<Program> {
  const classes = join(results, name);
  const list = join(classes, 'class-path');
  await mkdir(classes, { recursive: true });
  const goals = ['validate', 'dependency:build-classpath'];
  await run('mvn', '-B', '-f', `java/${name}`, ...goals, `-Dmdep.outputFile=${list}`);
  const classPath = `${classes}${delimiter}${await readFile(list, 'utf8')}`;
  const files = [`java/${name}/Candidate.java`, 'java/Events.java', 'java/Flags.java'];
  await run('javac', '-proc:none', '-cp', classPath, '-d', classes, ...files);
  return { binary: 'java', command: [...jvmFlags, '-cp', classPath, 'Candidate'] };
}

async function buildPython(): Promise<Program> {
  const version = await readFile(join(sources, 'python/.python-version'), 'utf8');
  const python = `python${version.trim()}`;
  const environment = join(results, python);
  const binary = join(environment, 'bin/python');
  await run(python, '-m', 'venv', environment);
  await run(binary, '-m', 'pip', 'install', '--requirement', 'python/requirements.txt');
  return { binary, command: [join(sources, 'python/candidate.py')] };
}

async function run(tool: string, ...args: readonly string[]): Promise<void> {
  const { exitCode, lastLines } = await runCommand(tool, args, { cwd: sources }).catch((cause: unknown) => {
    throw new Error(`\`${tool}\` did not start; test/README.md#real-clients lists the tools`, { cause });
  });
  if (exitCode !== 0) throw new Error(`\`${tool}\` failed:\n${lastLines.join('\n')}`);
}
