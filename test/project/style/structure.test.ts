/** The shape of the source: who may import whom, and what must not exist. */
import { describe, expect, it } from 'vitest';
import { files, imports, read } from './tree.ts';

const sources = files('src/**/*.ts');

const within = (folder: string, ...names: string[]): string[] => names.map((name) => `${folder}/${name}`);

const inCluster = within('replica', 'webhook', 'read-api', 'serve');
const onMachine = within('commands', 'policy-tests', 'history', 'inspect');

/** The parts of src, from the inside out. Each imports only from those before it. */
const order = [
  'core',
  'core/locks',
  'runtime',
  ...within('text', 'input', 'print'),
  'api-server',
  'election',
  'policy',
  'policy/lint',
  ...within('enforcement', 'cel', 'fence', 'failover', 'judge', 'claims', 'stand-in'),
  ...within('reports', 'records', 'history', 'diagnosis'),
  'certificates',
  'stored',
  ...within('replica', 'config.ts', 'metrics', 'probe'),
  ...inCluster,
  ...onMachine,
  ...within('commands', 'sandbox', 'cli', 'main.ts'),
];

/** Policies are pure, and the logic of commands runs no replica. */
function allowedFor(name: string): readonly string[] {
  const impure = name === 'policy' ? ['text/print', 'api-server', 'election'] : [];
  const barred = onMachine.includes(name) ? inCluster : impure;
  return order.slice(0, order.indexOf(name) + 1).filter((each) => !barred.includes(each));
}

function part(path: string): string {
  return order.findLast((name) => `${path}/`.startsWith(`src/${name}/`)) ?? path;
}

it.each(['src', 'test'])('%s has at most twelve entries', (folder) =>
  expect(files(`${folder}/*`).length).toBeLessThanOrEqual(12),
);

describe('a component of a replica', () => {
  const wiring = within('src/replica/serve', 'context.ts', 'server.ts', 'adapters.ts');
  const components = files('src/replica/serve/**/*.ts').filter((path) => !wiring.includes(path));
  const codeOf = (path: string): string =>
    read(path).replaceAll(/^import [^;]*;|\/\*.*?\*\/|\/\/ [^\n]*/gms, '');
  const declarations = /\bPickDependencies<[^>]*>/g;

  it('takes neither the whole context nor the whole config', () => {
    const whole = /\bReplicaDependencies\b|(?<!Pick<)\bServeConfig\b|\bPickDependencies<[^>]*\bkeyof\b/;
    expect(components.filter((path) => whole.test(codeOf(path)))).toEqual([]);
  });

  it('names nothing that it does not read', () => {
    // A component that passes its options on also names what the receiver reads.
    const passesOn = /\.\.\.(?:this\.#)?options\b|(?:new \w+|super|Check)\(\s*(?:this\.#)?options[,)]/;
    const checked = components.filter(
      (path) => codeOf(path).includes('PickDependencies<') && !passesOn.test(codeOf(path)),
    );
    const unread = checked.flatMap((path) => {
      const names =
        codeOf(path)
          .match(declarations)
          ?.join()
          .match(/\b\w+(?=')/g) ?? [];
      const words = new Set(codeOf(path).replaceAll(declarations, '').split(/\W+/));
      return names.filter((name) => !words.has(name)).map((name) => `${path}: ${name}`);
    });
    expect(checked.length).toBeGreaterThan(10);
    expect(unread).toEqual([]);
  });

  it('is given the other components by name', () => {
    const spread = codeOf('src/webhook/server.ts').match(/(?<=[{,]\s*\.\.\.)\w+/g);
    expect(new Set(spread)).toEqual(new Set(['context', 'plain']));
  });
});

describe('the source', () => {
  it('is there', () => expect(sources.length).toBeGreaterThan(40));

  it.each(sources)('%s imports only from the folders further inside', (path) => {
    expect(order).toContain(part(path));
    const inside = allowedFor(part(path));
    const ours = imports(path).filter((each) => each.startsWith('src/'));
    expect(ours.filter((each) => !inside.includes(part(each)))).toEqual([]);
  });

  it('keeps commands apart, and replicas out of them', () => {
    const folderOf = (path: string): string => /^src\/commands\/cli\/([^/]+)\//.exec(path)?.[1] ?? 'shared';
    // The program only declares each command.
    const program = 'src/commands/program.ts';
    const crossings = files('src/commands/cli/**/*.ts').flatMap((path) =>
      imports(path)
        // `start` shows its demo on the page.
        .filter((next) => folderOf(path) !== 'serve' || next !== 'src/commands/ui/server.ts')
        .filter((next) =>
          next.startsWith('src/replica/serve/')
            ? folderOf(path) !== 'serve'
            : path !== program && ![folderOf(path), 'shared'].includes(folderOf(next)),
        )
        .map((next) => `${path} -> ${next}`),
    );
    expect(crossings).toEqual([]);
  });

  it('keeps the folders of inspect apart, except for those that they share', () => {
    const sharedByAll = ['cluster', 'logs', 'certs'];
    const folderOf = (path: string): string => /^src\/commands\/inspect\/([^/]+)\//.exec(path)?.[1] ?? '';
    const crossings = files('src/commands/inspect/**/*.ts').flatMap((path) => {
      const own = folderOf(path);
      const inside = sharedByAll.includes(own) ? sharedByAll.slice(0, sharedByAll.indexOf(own)) : sharedByAll;
      return imports(path)
        .filter((next) => !['', own, ...inside].includes(folderOf(next)))
        .map((next) => `${path} -> ${next}`);
    });
    expect(crossings).toEqual([]);
  });

  it('has no import cycles, not even of types', () => {
    const state = new Map<string, 'open' | 'done'>();
    const cycles: string[] = [];
    const visit = (path: string, trail: readonly string[]): void => {
      if (state.get(path) === 'done') return;
      if (state.get(path) === 'open') {
        cycles.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
        return;
      }
      state.set(path, 'open');
      for (const next of imports(path)) if (next.startsWith('src/')) visit(next, [...trail, path]);
      state.set(path, 'done');
    };
    for (const path of sources) visit(path, []);
    expect(cycles).toEqual([]);
  });

  it('keeps the core free of anything but itself', () => {
    for (const path of files('src/core/*.ts')) {
      expect(imports(path).filter((each) => !each.startsWith('src/core/'))).toEqual([]);
    }
  });

  it('keeps the time and the place of the program out of the core', () => {
    const impure = files('src/core/**/*.ts').filter((path) =>
      /new Date\b(?!\([^)])|import\.meta/.test(read(path)),
    );
    expect(impure).toEqual([]);
  });

  it('has no barrels and no places for leftovers', () => {
    const leftovers = sources.filter((path) =>
      /(^|\/)(index|utils?|helpers?|common|misc|manager)\.ts$/.test(path),
    );
    expect(leftovers).toEqual([]);
  });

  it('has no loose ends', () => {
    const loose = [...sources, ...files('test/**/*.ts')].filter((path) =>
      /\b(TODO|FIXME|XXX)\b/.test(read(path)),
    );
    expect(loose.filter((path) => path !== 'test/project/style/structure.test.ts')).toEqual([]);
  });
});
