/** The tiles at the top of the dashboard. They show the present state of the whole installation, whichever replicas are selected. */

/** Grafana's names. `text` is the colour of plain text, and means neither good nor bad. */
type Color = 'green' | 'orange' | 'red' | 'text';

export interface Tile {
  readonly title: string;
  readonly description: string;
  readonly expr: string;
  readonly legend?: string;
  readonly unit?: 'dtdurations';
  readonly isWide?: true;
  /** In ascending order. A value gets the colour of the last step that it reaches. `text` is shown instead of the value `from`. */
  readonly steps: readonly (readonly [from: number, color: Color, text?: string])[];
}

const series = (metric: string, ...matchers: readonly string[]): string =>
  `${metric}{${[...matchers, 'job=~"$job"'].join(', ')}}`;

const daySeconds = 86_400;
const ready = `${series('lockwarden_ready')} == 1`;
const proven = series('lockwarden_canary_proven');
const leaders = `sum(${series('leader_election_master_status', 'name="lockwarden"')})`;

/** Has a result if writes may pass unchecked. A single replica may lack its proof for a minute, as a new one does in a rolling update. */
const uncalled = [
  `max(${proven}) == 0`,
  `(max_over_time(${proven}[1m]) == 0 and ${proven} offset 1m and ${ready})`,
  `${series('lockwarden_api_servers', 'state="uncalled"')} > 0`,
].join(' or ');

/** Has a result if any lock is in one of the states. */
function anyLock(states: string): string {
  return `max(${series('lockwarden_locks_by_protection', `state=~"${states}"`)}) > 0`;
}

/** Counts the events of the last `seconds`. `increase` misses those before a process's first scrape, so a new process counts in full. */
function events(counter: string, seconds: number): string {
  const range = `${series(counter)}[${seconds}s]`;
  const isNew = `time() - min_over_time(${series('process_start_time_seconds')}[${seconds}s]) < ${seconds}`;
  const ofNewProcess = `max_over_time(${range}) and ignoring (kind) ${isNew}`;
  return `sum(round(increase(${range}) > 0 or (${ofNewProcess}) or increase(${range})))`;
}

/** Hides a count of zero while no replica is ready, because nobody is counting then. */
function whileCounted(count: string): string {
  return `${count} > 0 or (${count} and on () ${ready})`;
}

/** A tile that names the first state whose query has a result. */
function firstOf(
  ...states: readonly (readonly [text: string, color: Color, query: string])[]
): Pick<Tile, 'expr' | 'steps'> {
  return {
    expr: states.map(([, , query], index) => `(vector(${index}) and on () (${query}))`).join(' or '),
    steps: states.map(([text, color], index) => [index, color, text]),
  };
}

const redFromOne: Tile['steps'] = [[1, 'red']];

export const tiles: readonly Tile[] = [
  {
    title: 'Protection',
    description:
      'Whether lockwarden rejects thefts. `lockwarden status` has the details, and also names locks that a policy or an exemption leaves open.',
    isWide: true,
    ...firstOf(
      ['Down or not scraped', 'red', `absent(${ready})`],
      ['Suspended', 'red', `${series('lockwarden_suspended')} == 1`],
      ['Not called', 'red', `${uncalled} or ${anyLock('StandInOnly|FailingClosed')}`],
      ['Clocks differ', 'red', `${series('lockwarden_api_server_clock_skew_seconds')} > 0`],
      ['Audit only', 'red', `${anyLock('AuditOnly')} unless ${anyLock('Enforcing|Partial')}`],
      [
        'Partly protected',
        'orange',
        `${anyLock('Partial|AuditOnly')} or ${events('lockwarden_bypasses_total', 600)} > 0`,
      ],
      // Istio's locks only warn by design, and the metric does not tell them from others.
      ['Some thefts only get a warning', 'text', anyLock('WarningOnly')],
      ['Enforcing', 'green', anyLock('Enforcing')],
      ['No protected locks', 'text', series('lockwarden_locks_by_protection')],
    ),
  },
  {
    title: 'Stolen in 24 hours',
    description: 'Thefts that passed because lockwarden was suspended, or only audited or warned.',
    expr: whileCounted(events('lockwarden_thefts_total', daySeconds)),
    steps: redFromOne,
  },
  {
    title: 'Bypassed in 24 hours',
    description: 'Writes that ended a live lease without an answer from lockwarden.',
    expr: whileCounted(events('lockwarden_bypasses_total', daySeconds)),
    steps: redFromOne,
  },
  {
    title: 'Rejected in 24 hours',
    description: 'Writes to locks that were rejected.',
    expr: whileCounted(
      `round(sum(increase(${series('lockwarden_admission_decisions_total', 'outcome="Deny"')}[24h])))`,
    ),
    steps: [],
  },
  {
    title: 'Flapping locks',
    description: 'Locks that their holders lost four times or more within ten minutes.',
    expr: whileCounted(`sum(max by (kind) (${series('lockwarden_flapping_locks')}))`),
    steps: redFromOne,
  },
  {
    title: 'Locks by protection',
    description: '`Nothing` includes the locks that are excluded on purpose, such as those in kube-system.',
    isWide: true,
    expr: `max by (state) (${series('lockwarden_locks_by_protection')}) > 0`,
    legend: '{{state}}',
    steps: [],
  },
  {
    title: 'Ready replicas',
    description: 'Replicas that are scraped, and accept admission requests.',
    expr: `sum(${series('lockwarden_ready')}) or vector(0)`,
    steps: [
      [0, 'red'],
      [1, 'green'],
    ],
  },
  {
    title: 'Called by the API server',
    description: 'Whether the canary test succeeds. If not, locks may change hands unchecked.',
    ...firstOf(['No', 'red', uncalled], ['Yes', 'green', `${proven} == 1`]),
  },
  {
    title: 'Leaders',
    description:
      'Exactly one replica should lead. This is the median of three minutes, because a scrape during a handover may show none or two.',
    expr: `round(quantile_over_time(0.5, ${leaders}[3m:10s])) and ${leaders}`,
    steps: [
      [0, 'orange'],
      [1, 'green'],
      [2, 'red'],
    ],
  },
  {
    title: 'Certificate expires in',
    description: 'The serving certificate is renewed when a third of its lifetime is left.',
    unit: 'dtdurations',
    expr: `clamp_min(min(${series('lockwarden_certificate_expiration_timestamp_seconds', 'certificate="leaf"')}) - time(), 0)`,
    steps: [
      [0, 'red', 'Expired'],
      [7 * daySeconds, 'green'],
    ],
  },
];
