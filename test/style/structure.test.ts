/** The shape of the source: who may import whom, and what must not exist. */
import { describe, expect, it } from 'vitest';
import { files, imports, read } from './tree.ts';

const sources = files('src/**/*.ts');

/** Folders of src and the files beside them, from the inside out. Each imports only from those before it, and never from the other wing. */
const pure = ['errors', 'version', 'core', 'clock', 'locks', 'input', 'policy'];
const shared = [
  'print',
  'api-server',
  'election',
  'lint',
  'cel',
  'fence',
  'failover',
  'judge',
  'records',
  'diagnosis',
];
/** Both wings need these: replicas write what they define, and `inspect` reads it. */
const installed = ['certificates', 'config', 'metrics', 'stand-in', 'stored'];
const inCluster = ['webhook', 'read-api', 'serve'];
const onMachine = ['policy-tests', 'history', 'inspect'];
const top = ['sandbox', 'cli', 'main'];
const order = [...pure, ...shared, ...installed, ...inCluster, ...onMachine, ...top];

function allowedFor(name: string): readonly string[] {
  const inside = order.slice(0, order.indexOf(name) + 1);
  return onMachine.includes(name) ? inside.filter((each) => !inCluster.includes(each)) : inside;
}

/** `src/core/x.ts` is of `core`, `src/clock.ts` of `clock`. */
function part(path: string): string {
  return path.split('/')[1]?.replace(/\.ts$/, '') ?? '';
}

describe('the source', () => {
  it('is there', () => expect(sources.length).toBeGreaterThan(40));

  it.each(sources)('%s imports only from the folders further inside', (path) => {
    expect(order).toContain(part(path));
    const inside = allowedFor(part(path));
    const ours = imports(path).filter((each) => each.startsWith('src/'));
    expect(ours.filter((each) => !inside.includes(part(each)))).toEqual([]);
  });

  it('keeps commands apart, and replicas out of them', () => {
    const folderOf = (path: string): string => /^src\/cli\/([^/]+)\//.exec(path)?.[1] ?? 'shared';
    // The program only declares each command.
    const program = 'src/cli/program.ts';
    const crossings = files('src/cli/**/*.ts').flatMap((path) =>
      imports(path)
        .filter((next) =>
          next.startsWith('src/serve/')
            ? folderOf(path) !== 'serve'
            : path !== program && ![folderOf(path), 'shared'].includes(folderOf(next)),
        )
        .map((next) => `${path} -> ${next}`),
    );
    expect(crossings).toEqual([]);
  });

  it('keeps the folders of inspect apart, except for those that they share', () => {
    const sharedByAll = ['cluster', 'logs', 'certs'];
    const folderOf = (path: string): string => /^src\/inspect\/([^/]+)\//.exec(path)?.[1] ?? '';
    const crossings = files('src/inspect/**/*.ts').flatMap((path) => {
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
    for (const path of files('src/core/**/*.ts')) {
      expect(imports(path).filter((each) => !each.startsWith('src/core/'))).toEqual([]);
    }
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
    expect(loose.filter((path) => path !== 'test/style/structure.test.ts')).toEqual([]);
  });
});
