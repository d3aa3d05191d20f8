/** Evaluates the alerting rules and the dashboard's tiles on sample series with promtool. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { runCommand } from '../../src/sandbox/run-command.ts';
import { installedProgram } from '../../tools/installed-program.ts';
import { takeApart } from '../project/monitoring/promql.ts';
import { cases, healthy, type Case } from '../project/monitoring/samples.ts';
import { tileCases, tileTestOf } from '../project/monitoring/tile-samples.ts';
import { read, root } from '../project/style/tree.ts';

const rulesFile = join(root, 'manifests/monitoring/rules.yaml');
const rules = parse(read('manifests/monitoring/rules.yaml')) as {
  groups: { rules: { alert: string; expr: string }[] }[];
};
const alerts = rules.groups.flatMap((group) => group.rules);
let promtool = '';
let folder = '';

/** LIMIT: the build took twelve minutes on two busy cores (three and a half minutes of CPU time). */
const buildTimeoutMs = 1_200_000;

beforeAll(async () => {
  // Service discovery is not needed here, and would be most of the build.
  const env = { ...process.env, GOFLAGS: '-tags=remove_all_sd' };
  const moduleDir = fileURLToPath(new URL('../programs/promtool', import.meta.url));
  const packagePath = 'github.com/prometheus/prometheus/cmd/promtool';
  promtool = await installedProgram({ name: 'promtool', moduleDir, packagePath }, { env });
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-alerts-'));
}, buildTimeoutMs);

afterAll(async () => {
  if (folder !== '') await rm(folder, { recursive: true });
});

/** The Prometheus Operator gives each series the namespace of its pod, and an AlertmanagerConfig needs it on each alert. */
const namespace = 'namespace="lockwarden-system"';

/** A test in promtool's format. NB: it queries `ALERTS`, because promtool's alert tests would have to repeat every annotation. */
function testOf({ title, changed, moments }: Case): object {
  return {
    name: title,
    interval: '30s',
    input_series: Object.entries({ ...healthy, ...changed }).map(([series, values]) => ({
      series: series.replace('{', `{${namespace}, `),
      values,
    })),
    promql_expr_test: moments.map(({ at, fires }) => ({
      expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing"})',
      eval_time: `${at}m`,
      exp_samples: fires.map((alertname) => ({
        labels: `{alertname="${alertname}", ${namespace}}`,
        value: 1,
      })),
    })),
  };
}

async function run(
  ...args: readonly string[]
): Promise<{ readonly exitCode: number | null; readonly output: string }> {
  const { exitCode, stdout, lastLines } = await runCommand(promtool, [...args], { env: process.env });
  return { exitCode, output: [stdout, ...lastLines].join('\n') };
}

async function runCase(each: Case): Promise<{ readonly exitCode: number | null; readonly output: string }> {
  const file = join(folder, 'test.yaml');
  const suite = { rule_files: [rulesFile], evaluation_interval: '30s', tests: [testOf(each)] };
  await writeFile(file, JSON.stringify(suite));
  return run('test', 'rules', file);
}

describe('the alerts', () => {
  test('are valid Prometheus rules, including their templates', async () => {
    const { exitCode, output } = await run('check', 'rules', '--lint=all', '--lint-fatal', rulesFile);
    expect(exitCode, output).toBe(0);
  });

  test.each(cases)('fire exactly as expected on $title', async (each) => {
    const { exitCode, output } = await runCase(each);
    expect(exitCode, output).toBe(0);
  });

  test('each fire in at least one case', () => {
    const fired = new Set(cases.flatMap(({ moments }) => moments.flatMap(({ fires }) => fires)));
    expect(alerts.map(({ alert }) => alert).filter((alert) => !fired.has(alert))).toEqual([]);
  });

  test('use only metrics that the healthy case has samples of', () => {
    const sampled = Object.keys(healthy).map((series) => series.replace(/\{.*/u, ''));
    const queried = alerts.flatMap(({ expr }) => takeApart(expr).selectors.map(({ metric }) => metric));
    // A replica that is not suspended has no such series.
    const known = [...sampled, 'lockwarden_suspension_info', 'lockwarden_namespace_suspension_info'];
    expect(queried.filter((metric) => !known.includes(metric))).toEqual([]);
  });

  test('fail a case that has a wrong expectation', async () => {
    const wrong: Case = {
      title: 'wrong',
      changed: {},
      moments: [{ at: 20, fires: ['LockwardenNotCalled'] }],
    };
    expect((await runCase(wrong)).exitCode).not.toBe(0);
  });
});

describe('the tiles of the dashboard', () => {
  async function runTiles(each: (typeof tileCases)[number]): ReturnType<typeof run> {
    const file = join(folder, 'tiles.yaml');
    await writeFile(file, JSON.stringify({ tests: [tileTestOf(each)] }));
    return run('test', 'rules', file);
  }

  test.each(tileCases)('have the right texts and colours for $title', async (each) => {
    const { exitCode, output } = await runTiles(each);
    expect(exitCode, output).toBe(0);
  });

  test.each(['red 2', 'green 1', 'text Not known'])(
    'fail a case that takes two ready replicas for %s',
    async (shown) => {
      const { output } = await runTiles({ title: 'wrong', changed: {}, shows: { 'Ready replicas': shown } });
      expect(output).toMatch(/exp: .*\s+got: /u);
    },
  );
});
