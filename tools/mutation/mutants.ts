/** Makes small bugs with Stryker's instrumenter, and builds them into the modules of this process, each behind a switch. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { InvalidArgumentError } from 'commander';
import type { Random } from '../../test/simulation/random.ts';
import { files as filesMatching } from '../../test/project/style/tree.ts';

/** Lines count from zero. */
interface Range {
  readonly start: { readonly line: number; readonly column: number };
  readonly end: { readonly line: number; readonly column: number };
}

export interface Mutant {
  readonly id: string;
  readonly fileName: string;
  readonly location: Range;
  readonly replacement: string;
  readonly mutatorName: string;
}

interface SourceFile {
  readonly name: string;
  readonly content: string;
  readonly mutate: true | readonly Range[];
}

interface Instrumenter {
  instrument(
    files: readonly SourceFile[],
    options: object,
  ): Promise<{ files: SourceFile[]; mutants: Mutant[] }>;
}

/** Nearly all texts and object literals are messages and the fields of log lines. */
export const leftOut = ['StringLiteral', 'ObjectLiteral'];
/** The package is installed only for this tool, so the type check must not look for it. */
const instrumenterPackage = '@stryker-mutator/instrumenter';

async function instrument(files: readonly SourceFile[]) {
  const { Instrumenter } = (await import(instrumenterPackage)) as {
    Instrumenter: new (log: object) => Instrumenter;
  };
  const ignore = (): void => undefined;
  const instrumenter = new Instrumenter({
    debug: ignore,
    info: ignore,
    warn: ignore,
    isDebugEnabled: ignore,
  });
  return instrumenter.instrument(files, {
    plugins: null,
    excludedMutations: leftOut,
    ignorers: [],
    noHeader: true,
  });
}

export interface Line {
  readonly name: string;
  /** It counts from zero. */
  readonly line: number;
}

/** The code that the searches and the simulation run, by the names that `--in` takes. */
export const areas: Readonly<Record<string, readonly string[]>> = {
  core: ['src/core/**/*.ts'],
  judge: ['src/webhook/judge/*.ts', 'src/features/{lint/replica/policy-review,lockouts/lockout}.ts'],
  claims: ['src/features/protection/**/*.ts'],
  failover: ['src/extras/failover/**/*.ts'],
  'stand-in': ['src/{features/stand-in,webhook/heartbeat}/**/*.ts'],
  election: ['src/election/*.ts'],
  certificates: ['src/certificates/*.ts'],
  serve: [
    'src/webhook/*.ts',
    'src/webhook/{canary,facts,policies,replica}/*.ts',
    'src/extras/diagnosis/replica/**/*.ts',
    'src/features/{bypasses,policy-conditions,summary}/**/*.ts',
    'src/features/lint/replica/{policy-checks,service-accounts}.ts',
    'src/extras/fences/replica/fence-leases.ts',
    'src/features/lockouts/replica/reporter.ts',
  ],
};

export function filesIn(chosen: readonly string[]): readonly string[] {
  return chosen
    .flatMap((area) => areas[area] ?? [])
    .flatMap(filesMatching)
    .sort();
}

export function linesIn(names: readonly string[]): readonly Line[] {
  return names.flatMap((name) =>
    readFileSync(name, 'utf8')
      .split('\n')
      .map((_, line) => ({ name, line })),
  );
}

/**
 * Returns the mutants that begin in each of the lines. From now on, importing their files gives the instrumented code. It asks `isActive`
 * whenever it reaches a mutant.
 */
export async function plantMutants(
  lines: readonly Line[],
  isActive: (id: string) => boolean,
): Promise<readonly (readonly Mutant[])[]> {
  const { files, mutants } = await instrument(
    [...Map.groupBy(lines, ({ name }) => name)].map(([name, ofFile]) => {
      const content = readFileSync(name, 'utf8');
      const texts = content.split('\n');
      const mutate = ofFile.map(({ line }) => ({
        start: { line, column: 0 },
        end: { line, column: texts[line]?.length ?? 0 },
      }));
      return { name, content, mutate };
    }),
  );
  Object.assign(globalThis, { __stryker__: { isActive } });
  loadInstead(files);
  const wanted = mutants.filter(({ mutatorName }) => !leftOut.includes(mutatorName));
  return lines.map(({ name, line }) =>
    wanted.filter(({ fileName, location }) => fileName === name && location.start.line === line),
  );
}

/** One mutant from each line that has any. */
export function drawFrom(
  byLine: readonly (readonly Mutant[])[],
  random: Random,
  count: number,
): readonly Mutant[] {
  return byLine.flatMap((each) => (each.length === 0 ? [] : [random.pick(each)])).slice(0, count);
}

function loadInstead(files: readonly SourceFile[]): void {
  // Stryker's own switch allows only one mutant at a time.
  const switches = `const stryMutAct_9fa48 = (id) => globalThis.__stryker__.isActive(id), stryCov_9fa48 = () => {};\n`;
  const sources = new Map(files.map(({ name, content }) => [name, switches + content]));
  registerHooks({
    load(url, context, nextLoad) {
      const source = url.startsWith('file:') ? sources.get(relative('.', fileURLToPath(url))) : undefined;
      return source === undefined
        ? nextLoad(url, context)
        : { format: 'module-typescript', source, shortCircuit: true };
    },
  });
}

export function placeOf({ fileName, location }: Mutant): string {
  return `${fileName}:${location.start.line + 1}`;
}

export function describeMutant(mutant: Mutant): string {
  const {
    fileName,
    location: { start, end },
    replacement,
  } = mutant;
  const original =
    readFileSync(fileName, 'utf8').split('\n')[start.line]?.slice(start.column, end.column) ?? '';
  return `${placeOf(mutant)}: \`${original}\` becomes \`${replacement.replaceAll('\n', ' ')}\``;
}

export function wholeNumber(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('Give a whole number from 1 on.');
  return Number(text);
}
