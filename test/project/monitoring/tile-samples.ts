/** Test data for the dashboard's tiles: the samples of each state of lockwarden, and what the tiles must show then. */
import { read } from '../style/tree.ts';
import { healthy, type Samples } from './samples.ts';

interface TileCase {
  readonly title: string;
  readonly changed: Samples;
  /** By default, half a minute after the change. */
  readonly minutes?: readonly number[];
  /** By title: the colour, and then any text or number. The other tiles must look as in a healthy cluster. */
  readonly shows: Readonly<Record<string, string>>;
}

interface Panel {
  readonly title: string;
  readonly type: string;
  readonly targets: readonly [{ readonly expr: string; readonly instant?: boolean }];
  readonly fieldConfig: {
    readonly defaults: {
      readonly noValue: string;
      readonly mappings: readonly { readonly options: Record<string, { readonly text: string }> }[];
      readonly thresholds: {
        readonly steps: readonly { readonly color: string; readonly value: number | null }[];
      };
    };
  };
}

const { panels } = JSON.parse(read('manifests/monitoring/dashboard.json')) as { panels: readonly Panel[] };
const tiles = panels.filter(({ type }) => type === 'stat');

/** A value that changes in minute 30. */
const then = (before: number, after: number): string => `${before}x59 ${after}x240`;
const locks = (state: string, instance = 'a'): string =>
  `lockwarden_locks_by_protection{state="${state}", instance="${instance}"}`;
const leads = (instance: string): string =>
  `leader_election_master_status{name="lockwarden", instance="${instance}"}`;
const thefts = (instance: string): string => `lockwarden_thefts_total{kind="Lease", instance="${instance}"}`;
const allLocksBecome = (state: string): Samples => ({
  [locks('Enforcing')]: then(5, 0),
  [locks(state)]: then(0, 5),
});

const enforcing: Samples = {
  ...healthy,
  'lockwarden_suspended{instance="a"}': '0x300',
  [locks('Enforcing')]: '5x300',
  [locks('AuditOnly')]: '0x300',
  [locks('Nothing')]: '3x300',
};
const eachSeries = (change: (values: string) => string): Samples =>
  Object.fromEntries(Object.entries(enforcing).map(([series, values]) => [series, change(values)]));
const dead = eachSeries((values) => values.replace('x300', 'x59 stale'));

const unknown = 'text Not known';
const whenHealthy = {
  Protection: 'green Enforcing',
  'Stolen in 24 hours': 'text 0',
  'Bypassed in 24 hours': 'text 0',
  'Rejected in 24 hours': 'text',
  'Flapping locks': 'text 0',
  'Locks by protection': 'text',
  'Ready replicas': 'green 2',
  'Called by the API server': 'green Yes',
  Leaders: 'green 1',
  'Certificate expires in': 'green',
};
const withoutData = {
  ...Object.fromEntries(tiles.map(({ title }) => [title, unknown])),
  Protection: 'red Down or not scraped',
  'Ready replicas': 'red 0',
};
const whenDead = { ...withoutData, 'Rejected in 24 hours': 'text 12' };
const whenUncalled = { Protection: 'red Not called', 'Called by the API server': 'red No' };

export const tileCases: readonly TileCase[] = [
  { title: 'a healthy cluster', changed: {}, shows: {} },
  {
    title: 'a rolling update, in which a new replica has no proof yet and a scrape shows two leaders',
    changed: {
      'lockwarden_ready{instance="b"}': '1x61 0 stale',
      'lockwarden_canary_proven{instance="b"}': '1x61 0 stale',
      'lockwarden_ready{instance="c"}': '_x60 0 1x200',
      'lockwarden_canary_proven{instance="c"}': '_x60 0 0 1x200',
      [leads('a')]: '1x63 stale',
      [leads('c')]: '_x60 0 0 0 1x200',
      [locks('Enforcing')]: '5x63 stale',
      [locks('Enforcing', 'c')]: '_x63 5x200',
    },
    minutes: [30, 30.5, 31, 31.5, 32, 33],
    shows: { 'Ready replicas': 'green' },
  },
  {
    title: 'a handover, in which no replica counts the locks',
    changed: {
      [leads('a')]: then(1, 0),
      [locks('Enforcing')]: '5x59 stale',
      [locks('AuditOnly')]: '0x59 stale',
      [locks('Nothing')]: '3x59 stale',
    },
    shows: { Protection: unknown, 'Locks by protection': unknown },
  },
  { title: 'dead replicas', changed: dead, minutes: [30, 33, 120], shows: whenDead },
  { title: 'replicas that were never scraped', changed: eachSeries(() => '_x300'), shows: withoutData },
  {
    title: 'replicas that are not called',
    changed: {
      'lockwarden_canary_proven{instance="a"}': then(1, 0),
      'lockwarden_canary_proven{instance="b"}': then(1, 0),
    },
    shows: whenUncalled,
  },
  {
    title: 'one replica that stays without a proof',
    changed: { 'lockwarden_canary_proven{instance="b"}': then(1, 0) },
    minutes: [31],
    shows: whenUncalled,
  },
  {
    title: 'one API server that does not call',
    changed: { 'lockwarden_api_servers{state="uncalled", instance="a"}': then(0, 1) },
    shows: whenUncalled,
  },
  ...(
    [
      ['a suspension', { 'lockwarden_suspended{instance="a"}': then(0, 1) }, 'red Suspended'],
      ['the end of a suspension', { 'lockwarden_suspended{instance="a"}': then(1, 0) }, 'green Enforcing'],
      ['calls that fail on and off', allLocksBecome('StandInOnly'), 'red Not called'],
      [
        'clocks that differ',
        { 'lockwarden_api_server_clock_skew_seconds{instance="a"}': then(0, 9) },
        'red Clocks differ',
      ],
      ['an audit-only installation', allLocksBecome('AuditOnly'), 'red Audit only'],
      ['one audited lock', { [locks('AuditOnly')]: then(0, 1) }, 'orange Partly protected'],
      ['locks that can be stolen in two steps', allLocksBecome('Partial'), 'orange Partly protected'],
      ['the locks of Istio', { [locks('WarningOnly')]: '2x300' }, 'text Some thefts only get a warning'],
      ['excluded locks alone', allLocksBecome('Nothing'), 'text No protected locks'],
    ] as const
  ).map(([title, changed, Protection]) => ({ title, changed, shows: { Protection } })),
  {
    title: 'a stored theft',
    changed: { [thefts('a')]: then(0, 1) },
    minutes: [30, 120],
    shows: { 'Stolen in 24 hours': 'red 1' },
  },
  {
    title: 'a theft whose replica is dead',
    changed: { ...dead, [thefts('a')]: '0x49 1x9 stale' },
    shows: { ...whenDead, 'Stolen in 24 hours': 'red 1' },
  },
  {
    title: 'a theft before a new pod’s first scrape',
    changed: {
      [thefts('c')]: '_x60 1x9 stale',
      'process_start_time_seconds{instance="c"}': '_x60 1790x9 stale',
    },
    minutes: [30, 120],
    shows: { 'Stolen in 24 hours': 'red 1' },
  },
  {
    title: 'a theft of an earlier day',
    changed: { [thefts('a')]: '1x300', 'process_start_time_seconds{instance="a"}': '-200000x300' },
    shows: {},
  },
  {
    title: 'a bypass',
    changed: { 'lockwarden_bypasses_total{kind="Lease", instance="a"}': then(0, 1) },
    shows: { Protection: 'orange Partly protected', 'Bypassed in 24 hours': 'red 1' },
  },
  {
    title: 'no leader',
    changed: { [leads('a')]: then(1, 0) },
    minutes: [32],
    shows: { Leaders: 'orange 0' },
  },
  { title: 'two leaders', changed: { [leads('b')]: then(0, 1) }, minutes: [32], shows: { Leaders: 'red 2' } },
  {
    title: 'an expired certificate',
    changed: {
      'lockwarden_certificate_expiration_timestamp_seconds{certificate="leaf", instance="b"}': '60x300',
    },
    shows: { 'Certificate expires in': 'red Expired' },
  },
];

/** A query that gives 1 if the tile has this colour and text, going by its thresholds and mappings. */
function showsQuery({ title, targets: [target], fieldConfig: { defaults } }: Panel, shown: string): string {
  if (target.instant !== true) throw new Error(`${title} would show old values`);
  const expr = `(${target.expr.replaceAll('$job', '.*')})`;
  const { steps } = defaults.thresholds;
  if (shown === `${steps[0]?.color} ${defaults.noValue}`) return `absent(${expr})`;
  const [color, ...words] = shown.split(' ');
  const text = words.join(' ');
  const mapped = defaults.mappings
    .flatMap(({ options }) => Object.entries(options))
    .find(([, each]) => each.text === text);
  const withText = text === '' ? expr : `${expr} == ${mapped?.[0] ?? Number(text)}`;
  const ranges = steps.flatMap((step, index) =>
    step.color === color
      ? `${withText} >= ${step.value ?? '-Inf'} < ${steps[index + 1]?.value ?? 'Inf'}`
      : [],
  );
  return `count(${ranges.join(' or ')}) / count(${expr})`;
}

/** A test in promtool's format. */
export function tileTestOf({ title, changed, minutes = [30.5], shows }: TileCase): object {
  const expected: TileCase['shows'] = { ...whenHealthy, ...shows };
  return {
    name: title,
    interval: '30s',
    input_series: Object.entries({ ...enforcing, ...changed }).map(([series, values]) => ({
      series,
      values,
    })),
    promql_expr_test: minutes.flatMap((minute) =>
      tiles.map((tile) => ({
        expr: `${showsQuery(tile, expected[tile.title] ?? '')} # ${tile.title}`,
        eval_time: `${minute * 60}s`,
        exp_samples: [{ labels: '{}', value: 1 }],
      })),
    ),
  };
}
