/** The shape of the source: who may import whom, and what must not exist. */
import { describe, expect, it } from 'vitest';
import { files, imports, read } from './tree.ts';

const sources = files('src/**/*.ts');

/**
 * Folders of src and the files beside them, from the inside out, with the lines that each may have. One imports only from those
 * above it, so there are no cycles. More lines than this are a reason to look for what is there twice.
 */
const layers: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  core: {
    errors: 80,
    version: 20,
    core: 2890,
    clock: 60,
    locks: 490,
    policy: 1790,
    input: 850,
    lint: 1080,
  },
  cluster: {
    'api-server': 3070,
    election: 1490,
    cel: 1460,
    fence: 660,
    failover: 740,
    certificates: 1990,
  },
  server: {
    print: 290,
    records: 880,
    config: 240,
    metrics: 360,
    webhook: 1570,
    'policy-tests': 2840,
    history: 2170,
    'read-api': 1030,
    serve: 3500,
  },
  tools: {
    sandbox: 1750,
    cli: 8320,
    main: 40,
  },
};
const budgets = Object.assign({}, ...Object.values(layers)) as Readonly<Record<string, number>>;
const order = Object.keys(budgets);

/** `src/core/x.ts` is of `core`, `src/clock.ts` of `clock`. */
function part(path: string): string {
  return path.split('/')[1]?.replace(/\.ts$/, '') ?? '';
}

describe('the source', () => {
  it('is there', () => expect(sources.length).toBeGreaterThan(40));

  it.each(sources)('%s imports only from the folders further inside', (path) => {
    expect(order).toContain(part(path));
    const inside = order.slice(0, order.indexOf(part(path)) + 1);
    const ours = imports(path).filter((each) => each.startsWith('src/'));
    expect(ours.filter((each) => !inside.includes(part(each)))).toEqual([]);
  });

  it.each(order)('%s has no more lines than it may', (name) => {
    const own = sources.filter((path) => part(path) === name);
    const lines = own.reduce((sum, path) => sum + read(path).split('\n').length - 1, 0);
    expect(lines).toBeGreaterThan(0);
    expect(lines).toBeLessThanOrEqual(budgets[name] ?? 0);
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

  it('opens every file of the core with what it is about', () => {
    for (const path of files('src/core/**/*.ts')) expect(read(path).startsWith('/**\n'), path).toBe(true);
  });
});
