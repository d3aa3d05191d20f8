/**
 * The Grafana dashboard, with the most important row first. It works in any Grafana: the data source is a variable, and it needs no
 * plugins.
 */
import { tiles, type Tile } from './tiles.ts';

/** Units as Grafana calls them. */
type Unit = 'short' | 's' | 'percentunit' | 'bytes' | 'cps' | 'dtdurations';

interface Query {
  readonly expr: string;
  readonly legend: string;
}

interface Panel {
  readonly title: string;
  readonly description: string;
  readonly type: 'stat' | 'timeseries';
  readonly unit: Unit;
  readonly width: number;
  readonly queries: readonly Query[];
  readonly steps?: Tile['steps'];
}

interface Row {
  readonly title: string;
  readonly panels: readonly Panel[];
}

/** LIMIT: Grafana's grid has 24 columns. */
const columns = 24;
const height = { stat: 4, timeseries: 8 };
const datasource = { type: 'prometheus', uid: '${datasource}' };
const selector = 'job=~"$job", instance=~"$instance"';

function stat({ expr, legend = '', unit, isWide, ...tile }: Tile): Panel {
  return { ...tile, type: 'stat', unit: unit ?? 'short', width: isWide ? 8 : 4, queries: [{ expr, legend }] };
}

function graph(title: string, description: string, unit: Unit, ...queries: readonly Query[]): Panel {
  return { title, description, type: 'timeseries', unit, width: 8, queries };
}

function query(expr: string, legend: string): Query {
  return { expr, legend };
}

/** Sums a counter's rate, or its increase, by the labels in `by`. */
function sumOf(change: 'rate' | 'increase', metric: string, by: string, legend: string): Query {
  return query(`sum by (${by}) (${change}(${metric}{${selector}}[$__rate_interval]))`, legend);
}

/** Leaves out the series without events, for a counter that has many series. */
function aboveZero({ expr, legend }: Query): Query {
  return query(`${expr} > 0`, legend);
}

function quantiles(metric: string, ...by: readonly string[]): readonly Query[] {
  const labels = ['le', ...by].join(', ');
  const legend = by.map((label) => ` {{${label}}}`).join('');
  return [0.5, 0.99].map((quantile) =>
    query(
      `histogram_quantile(${quantile}, sum by (${labels}) (rate(${metric}_bucket{${selector}}[$__rate_interval])))`,
      `p${quantile * 100}${legend}`,
    ),
  );
}

const rows: readonly Row[] = [
  { title: 'Health', panels: tiles.map(stat) },
  {
    title: 'Admission decisions',
    panels: [
      graph(
        'Rejections by reason',
        'Each reason is a clause of docs/reference/rules.md.',
        'cps',
        query(
          `sum by (reason) (rate(lockwarden_rejections_total{${selector}}[$__rate_interval])) > 0`,
          '{{reason}}',
        ),
      ),
      graph(
        'Warnings and audited writes',
        'Writes that a stricter policy would reject, with dry runs such as those of a team’s `lockwarden status`.',
        'cps',
        query(
          `sum by (reason, enforcement) (rate(lockwarden_admission_decisions_total{enforcement=~"Warn|Audit", ${selector}}[$__rate_interval])) > 0`,
          '{{reason}} ({{enforcement}})',
        ),
      ),
      graph(
        'Decisions',
        'All decisions, by kind of lock and outcome.',
        'cps',
        aboveZero(
          sumOf('rate', 'lockwarden_admission_decisions_total', 'kind, outcome', '{{kind}} {{outcome}}'),
        ),
      ),
      graph(
        'Evidence',
        'The evidence behind decisions. A high rate of `recorded` or `doubt` means that renewal times are uncertain.',
        'cps',
        aboveZero(
          sumOf('rate', 'lockwarden_admission_evidence_total', 'source, verdict', '{{source}}: {{verdict}}'),
        ),
      ),
      graph(
        'Allowed takeovers',
        'Changes from one holder to another.',
        'cps',
        aboveZero(
          sumOf('rate', 'lockwarden_takeovers_allowed_total', 'kind, source', '{{kind}} ({{source}})'),
        ),
      ),
      graph(
        'Unchecked and malformed requests',
        'Reviews whose evaluation failed or took too long, early takeovers that a replica was too busy to look into, and requests that were not valid reviews.',
        'cps',
        sumOf('rate', 'lockwarden_admission_unjudged_total', 'cause', 'unchecked: {{cause}}'),
        sumOf(
          'rate',
          'lockwarden_admission_hurried_total',
          'instance',
          'rejected without a lookup: {{instance}}',
        ),
        aboveZero(sumOf('rate', 'lockwarden_admission_malformed_total', 'cause', 'malformed: {{cause}}')),
      ),
    ],
  },
  {
    title: 'Latency',
    panels: [
      graph(
        'Decisions',
        'Time to decide, without HTTP handling.',
        's',
        ...quantiles('lockwarden_decision_duration_seconds'),
      ),
      graph(
        'Requests',
        'Time from the request headers to the response.',
        's',
        ...quantiles('lockwarden_admission_duration_seconds'),
      ),
      graph(
        'In flight',
        'Requests that are being read or checked.',
        'short',
        query(`sum by (instance) (lockwarden_admission_requests_in_flight{${selector}})`, '{{instance}}'),
      ),
    ],
  },
  {
    title: 'Locks and watches',
    panels: [
      graph(
        'Locks',
        'Tracked locks, held locks, distinct holders, and what a theft would meet.',
        'short',
        query(`max by (kind) (lockwarden_tracked_locks{${selector}})`, '{{kind}}: seen'),
        query(`max by (kind) (lockwarden_held_locks{${selector}})`, '{{kind}}: held'),
        query(`max by (kind) (lockwarden_lock_holders{${selector}})`, '{{kind}}: holders'),
        query(`max by (state) (lockwarden_locks_by_protection{${selector}}) > 0`, 'protection: {{state}}'),
        query(`sum(increase(lockwarden_bypasses_total{${selector}}[$__rate_interval])) > 0`, 'bypasses'),
        query(`sum(increase(lockwarden_thefts_total{${selector}}[$__rate_interval])) > 0`, 'thefts'),
      ),
      graph(
        'Watch lag',
        'Lower bound of the delay between a write and its watch event.',
        's',
        ...quantiles('lockwarden_watch_lag_seconds', 'kind'),
      ),
      graph(
        'Watches',
        'Time since the last watch event or bookmark, which grows for a kind that nobody writes, and watch restarts.',
        's',
        query(`max by (kind) (lockwarden_watch_last_event_age_seconds{${selector}})`, '{{kind}}: silent for'),
        sumOf('increase', 'lockwarden_watch_restarts_total', 'kind', '{{kind}}: restarts'),
      ),
      graph(
        'Flapping locks',
        'By kind.',
        'short',
        query(`max by (kind) (lockwarden_flapping_locks{${selector}})`, '{{kind}}'),
      ),
      graph(
        'Near misses',
        'A leader kept its lock after a gap of more than half its lease. `lockwarden locks -A` names the locks.',
        'short',
        query(
          `max by (kind) (increase(lockwarden_near_misses_total{${selector}}[$__rate_interval]))`,
          '{{kind}}',
        ),
      ),
      graph(
        'Lost leaders',
        'Incidents by cause, and locks that have no leader now, or seem to have several. `lockwarden diagnose -A` has the details.',
        'short',
        query(
          `max by (cause) (increase(lockwarden_incidents_total{${selector}}[$__rate_interval])) > 0`,
          '{{cause}}',
        ),
        query(`max(lockwarden_leaderless_locks{${selector}})`, 'locks without a leader'),
        query(`max(lockwarden_shared_identity_locks{${selector}})`, 'locks with several leaders'),
      ),
      graph(
        'Shared facts',
        'Time until other replicas know who wrote a lock, and facts that were dropped.',
        's',
        ...quantiles('lockwarden_shared_facts_window_seconds'),
        aboveZero(sumOf('increase', 'lockwarden_shared_facts_dropped_total', 'cause', 'dropped: {{cause}}')),
      ),
      graph(
        'API server clock uncertainty',
        'Width of the interval that contains the API server’s current time.',
        's',
        query(`max by (instance) (lockwarden_server_clock_width_seconds{${selector}})`, '{{instance}}'),
      ),
    ],
  },
  {
    title: 'Process',
    panels: [
      graph(
        'CPU',
        'Cores used.',
        'short',
        sumOf('rate', 'process_cpu_seconds_total', 'instance', '{{instance}}'),
      ),
      graph(
        'Memory',
        'Resident memory and used heap.',
        'bytes',
        query(`sum by (instance) (process_resident_memory_bytes{${selector}})`, '{{instance}}'),
        query(`sum by (instance) (nodejs_heap_size_used_bytes{${selector}})`, '{{instance}}: heap'),
      ),
      graph(
        'Event loop',
        'Event loop lag, 99th percentile.',
        's',
        query(`max by (instance) (nodejs_eventloop_lag_p99_seconds{${selector}})`, '{{instance}}'),
      ),
      graph(
        'Dropped output',
        'Log lines, Events and records that were not written, and errors of features.',
        'short',
        sumOf('increase', 'lockwarden_log_lines_dropped_total', 'instance', '{{instance}}: log lines'),
        sumOf('increase', 'lockwarden_feature_errors_total', 'feature', 'errors of {{feature}}'),
        sumOf(
          'increase',
          'lockwarden_events_dropped_total',
          'instance, cause',
          '{{instance}}: Events ({{cause}})',
        ),
        sumOf(
          'increase',
          'lockwarden_reviews_dropped_total',
          'instance, record',
          '{{instance}}: records ({{record}})',
        ),
      ),
      graph(
        'Connections',
        'Failed TLS handshakes and refused connections.',
        'cps',
        sumOf('rate', 'lockwarden_tls_handshake_failures_total', 'instance', '{{instance}}: handshakes'),
        sumOf('rate', 'lockwarden_connections_refused_total', 'instance', '{{instance}}: refused'),
      ),
      graph(
        'Certificates',
        'Rotation steps and failures.',
        'short',
        aboveZero(sumOf('increase', 'lockwarden_certificate_steps_total', 'step', '{{step}}')),
        query(
          `sum(increase(lockwarden_certificate_failures_total{${selector}}[$__rate_interval]))`,
          'failures',
        ),
      ),
    ],
  },
];

export function dashboard(): object {
  return {
    uid: 'lockwarden',
    title: 'lockwarden',
    description:
      'Rejected writes to leader-election locks, and the health, latency and resource use of lockwarden.',
    tags: ['kubernetes', 'leader-election'],
    schemaVersion: 39,
    editable: true,
    graphTooltip: 1,
    refresh: '30s',
    time: { from: 'now-6h', to: 'now' },
    templating: { list: variables() },
    panels: layout(),
  };
}

function variables(): readonly object[] {
  const choice = (name: string, label: string, of: string): object => ({
    name,
    label,
    type: 'query',
    datasource,
    refresh: 2,
    multi: true,
    includeAll: true,
    query: { query: of, refId: name },
    definition: of,
    current: { text: 'All', value: '$__all' },
  });
  return [
    { name: 'datasource', label: 'Data source', type: 'datasource', query: 'prometheus' },
    choice('job', 'Job', 'label_values(lockwarden_ready, job)'),
    choice('instance', 'Replica', 'label_values(lockwarden_ready{job=~"$job"}, instance)'),
  ];
}

function layout(): readonly object[] {
  const panels: object[] = [];
  let y = 0;
  for (const row of rows) {
    panels.push({
      id: panels.length + 1,
      type: 'row',
      title: row.title,
      gridPos: { x: 0, y, w: columns, h: 1 },
    });
    y += 1;
    let x = 0;
    for (const [index, panel] of row.panels.entries()) {
      const h = height[panel.type];
      panels.push(panelOf(panel, panels.length + 1, { x, y, w: panel.width, h }));
      x += panel.width;
      if (x < columns && index < row.panels.length - 1) continue;
      x = 0;
      y += h;
    }
  }
  return panels;
}

function panelOf(panel: Panel, id: number, gridPos: object): object {
  const { title, description, type, unit, queries, steps } = panel;
  return {
    id,
    type,
    title,
    description,
    gridPos,
    datasource,
    fieldConfig: { defaults: { unit, min: 0, ...(steps && tileDisplay(steps)) }, overrides: [] },
    ...(steps && {
      options: { graphMode: 'none', textMode: queries[0]?.legend ? 'value_and_name' : 'value' },
    }),
    targets: queries.map(({ expr, legend }, index) => ({
      refId: String.fromCharCode(65 + index),
      datasource,
      expr,
      legendFormat: legend,
      // With a range query, a tile would show the last value of the range, however old it is.
      ...(steps && { instant: true, range: false }),
    })),
  };
}

/** Grafana gives missing data the colour of the first threshold, so that one is neutral. */
function tileDisplay(steps: Tile['steps']): object {
  const texts = steps.flatMap(([value, color, text]) =>
    text === undefined ? [] : [{ type: 'value', options: { [value]: { text, color } } }],
  );
  const colors = [{ color: 'text', value: null }, ...steps.map(([value, color]) => ({ color, value }))];
  return { noValue: 'Not known', mappings: texts, thresholds: { mode: 'absolute', steps: colors } };
}
