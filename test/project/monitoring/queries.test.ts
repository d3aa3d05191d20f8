/** The alerts and the dashboard query only exported metrics, in ways that fit their types. */
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { reasonDescriptions } from '../../../src/core/reasons.ts';
import { monitoring } from '../../../tools/generate.ts';
import { read } from '../style/tree.ts';
import { exported, type Exported } from './exported.ts';
import { takeApart, type Selector } from './promql.ts';

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

interface Panel {
  readonly title: string;
  readonly type: string;
  readonly gridPos: { readonly x: number; readonly y: number; readonly w: number; readonly h: number };
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[];
}

const folder = 'manifests/monitoring';
const rulesFile = parse(read(`${folder}/rules.yaml`)) as { groups: { name: string; rules: Rule[] }[] };
const alerts = rulesFile.groups.flatMap(({ rules }) => rules);
const dashboard = JSON.parse(read(`${folder}/dashboard.json`)) as {
  readonly panels: readonly Panel[];
  readonly templating: {
    readonly list: readonly { readonly name: string; readonly type: string; readonly definition?: string }[];
  };
};
const targets = dashboard.panels.flatMap(({ title, targets = [] }) =>
  targets.map((each) => ({ title, ...each })),
);
/** Replaces Grafana's variables by an interval, or by a regular expression inside a string. */
const asAsked = (expr: string): string => expr.replaceAll('$__rate_interval', '5m');

const queries: readonly (readonly [string, string])[] = [
  ...alerts.map(({ alert, expr }) => [alert, expr] as const),
  ...targets.map(({ title, expr }) => [`${title}: ${expr}`, asAsked(expr)] as const),
];
const metrics = await exported();
/** Added by Prometheus to each scrape. */
const ofTargets = ['job', 'instance', 'cluster', 'namespace'];
const documented = read('docs/reference/metrics.md');

/** The metric behind a selector: of a histogram, its parts are selected. */
function metricOf({ metric }: Selector): Exported | undefined {
  const part = /^(.*)_(bucket|sum|count)$/.exec(metric);
  const whole = metrics.find(({ name }) => name === metric);
  if (whole !== undefined && whole.type !== 'histogram') return whole;
  return metrics.find(({ name, type }) => name === part?.[1] && type === 'histogram');
}

const labelsOf = (selector: Selector): readonly string[] => [
  ...(metricOf(selector)?.labels ?? []),
  ...(selector.metric.endsWith('_bucket') ? ['le'] : []),
  ...ofTargets,
];

describe('a query', () => {
  it('exists for each panel and each alert', () => {
    expect(alerts.length).toBeGreaterThan(12);
    expect(targets.length).toBeGreaterThan(30);
  });

  it.each(queries)('%s names metrics and labels that are exported', (_, expr) => {
    const { selectors, grouping } = takeApart(expr);
    expect(selectors.length).toBeGreaterThan(0);
    for (const selector of selectors) {
      expect(metricOf(selector), selector.metric).toBeDefined();
      for (const { label } of selector.matchers) expect(labelsOf(selector)).toContain(label);
    }
    const known = new Set(selectors.flatMap(labelsOf));
    expect(grouping.filter((label) => !known.has(label))).toEqual([]);
  });

  it.each(queries)('%s takes rates of counters, and only of counters', (_, expr) => {
    // The whole count of a process that is younger than the range is an increase too.
    const ofNewProcess = /\w+_total > 0 and ignoring \(kind\) (?=time\(\) - process_start_time_seconds <)/u;
    const ofNewProcessInRange =
      /max_over_time\(\w+_total[^)]+\) and ignoring \(kind\) (?=time\(\) - min_over_time\(process_start)/gu;
    for (const selector of takeApart(expr.replace(ofNewProcess, '').replace(ofNewProcessInRange, ''))
      .selectors) {
      const isRate = selector.functions.some((name) => name === 'rate' || name === 'increase');
      expect(isRate, selector.metric).toBe(metricOf(selector)?.type !== 'gauge');
    }
  });

  it.each(queries)('%s takes rates only of series that exist before their first event', (_, expr) => {
    for (const metric of takeApart(expr).selectors.map(metricOf))
      if (metric?.type !== 'gauge') expect(metric?.samples, metric?.name).toBeGreaterThan(0);
  });

  it.each(queries)('%s compares labels with values that they have', (_, expr) => {
    for (const { matchers } of takeApart(expr).selectors)
      for (const { label, value } of matchers.filter((each) => !ofTargets.includes(each.label))) {
        const row = documented
          .split('\n')
          .filter((line) => line.startsWith(`| \`${label}\` | `))
          .join('\n');
        for (const each of value.split('|'))
          expect(each in reasonDescriptions || row.includes(`\`${each}\``), `${label}=${each}`).toBe(true);
      }
  });

  it('that is invalid is detected', () => {
    expect(() => takeApart('sum by (kind (lockwarden_ready)')).toThrow('not PromQL');
    expect(takeApart('sum by (kind) (rate(x_total{outcome!="Deny"}[5m]))')).toEqual({
      selectors: [
        {
          metric: 'x_total',
          matchers: [{ label: 'outcome', operator: '!=', value: 'Deny' }],
          functions: ['rate'],
        },
      ],
      grouping: ['kind'],
    });
  });
});

describe('an alert', () => {
  const sectionOf = (alert: string): string =>
    read('docs/reference/alerts.md')
      .split(/^### /mu)
      .find((each) => each.startsWith(`${alert}\n`)) ?? '';

  it.each(alerts)('$alert has a remedy, a severity and a runbook link', (alert) => {
    const { summary = '', description = '', runbook_url: runbook = '' } = alert.annotations;
    expect(alert.labels['severity']).toMatch(/^(critical|warning|info)$/u);
    expect(summary).toMatch(/^[^{]+\.$/u);
    expect(description.length).toBeGreaterThan(80);
    expect(runbook).toMatch(new RegExp(`/docs/reference/alerts\\.md#${alert.alert.toLowerCase()}$`, 'u'));
    expect(sectionOf(alert.alert)).toMatch(/^At night: /mu);
  });

  it.each(alerts)('$alert is explained in the runbook before its first step', ({ alert }) => {
    const [, meaning = '', next] = sectionOf(alert).split('\n\n');
    expect(meaning).not.toMatch(/^(At night|By day): /u);
    // One sentence for what has happened, and one for what still works.
    expect(meaning).toMatch(/\. .+\.$/u);
    expect(next).toMatch(/^At night: /u);
  });

  it('has a name of its own, and each section of the runbook has its alert', () => {
    const names = alerts.map(({ alert }) => alert);
    expect(new Set(names).size).toBe(names.length);
    const sections = [...read('docs/reference/alerts.md').matchAll(/^### (.*)$/gmu)].map(
      ([, name]) => name ?? '',
    );
    expect(sections.sort()).toEqual(names.sort());
  });

  it('is in the runbook’s first table once, under its severity, and wakes somebody if it is critical', () => {
    const [opening = ''] = read('docs/reference/alerts.md').split(/^## /mu);
    const rows = [...opening.matchAll(/^\| `(\w+)` \| (.+?) \| (.+) \|$/gmu)];
    const listed = rows.flatMap(([, severity, wakes, links = '']) =>
      links.split(', ').map((link) => `${link} ${severity ?? ''} ${String(wakes === 'yes')}`),
    );
    const real = alerts.map(({ alert, labels: { severity = '' } }) => {
      const link = `[${alert.replace('Lockwarden', '')}](#${alert.toLowerCase()})`;
      return `${link} ${severity} ${String(severity === 'critical')}`;
    });
    expect(listed.sort()).toEqual(real.sort());
  });

  it.each(alerts)('$alert uses only labels that its expression leaves', ({ alert, expr, annotations }) => {
    const used = [
      ...Object.values(annotations)
        .join(' ')
        .matchAll(/\$labels\.(\w+)/gu),
    ].map(([, label]) => label ?? '');
    const { selectors, grouping } = takeApart(expr);
    const left = grouping.length > 0 ? grouping : selectors.flatMap(labelsOf);
    expect(
      used.filter((label) => !left.includes(label)),
      alert,
    ).toEqual([]);
  });
});

describe('the generated files', () => {
  it.each(['prometheus-rule.yaml', 'dashboard.json'])('%s is what `npm run generate` writes', async (name) =>
    expect((await monitoring()).get(`${folder}/${name}`)).toBe(read(`${folder}/${name}`)),
  );

  it('the PrometheusRule has the groups of the rules file', () => {
    const manifest = parse(read(`${folder}/prometheus-rule.yaml`)) as Record<string, unknown>;
    expect(manifest).toMatchObject({ apiVersion: 'monitoring.coreos.com/v1', kind: 'PrometheusRule' });
    expect(manifest['spec']).toEqual(rulesFile);
  });
});

describe('the dashboard', () => {
  it('lets its data source be chosen, and uses no other', () => {
    const [first, ...others] = dashboard.templating.list;
    expect(first).toMatchObject({ name: 'datasource', type: 'datasource', query: 'prometheus' });
    const uids = [...read(`${folder}/dashboard.json`).matchAll(/"uid": "(\$[^"]*|prom[^"]*)"/gu)].map(
      ([, uid]) => uid,
    );
    expect(new Set(uids)).toEqual(new Set(['${datasource}']));
    for (const { definition = '' } of others) {
      const [, selector = ''] = /^label_values\((.*), \w+\)$/u.exec(definition) ?? [];
      expect(takeApart(selector).selectors.map(metricOf)).not.toContain(undefined);
    }
  });

  it('names in its legends only labels that its queries leave', () => {
    for (const { expr, legendFormat } of targets) {
      const { grouping } = takeApart(asAsked(expr));
      const used = [...legendFormat.matchAll(/\{\{(\w+)\}\}/gu)].map(([, label]) => label ?? '');
      expect(
        used.filter((label) => !grouping.includes(label)),
        legendFormat,
      ).toEqual([]);
    }
  });

  it('has panels that fit the grid and do not overlap', () => {
    const taken = new Set<string>();
    for (const { gridPos } of dashboard.panels)
      for (let x = gridPos.x; x < gridPos.x + gridPos.w; x += 1)
        for (let y = gridPos.y; y < gridPos.y + gridPos.h; y += 1) {
          expect(x).toBeLessThan(24);
          expect(taken).not.toContain(`${x},${y}`);
          taken.add(`${x},${y}`);
        }
  });
});
