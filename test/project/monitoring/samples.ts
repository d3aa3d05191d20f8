/** Test data for the alerts: samples of two healthy replicas, and the changes for each case. */

/** Series by name and labels, each with its values in promtool's notation, a sample every half minute. */
export type Samples = Readonly<Record<string, string>>;

/** A moment of a case, in minutes, and the alerts that fire then. No others may. */
interface Moment {
  readonly at: number;
  readonly fires: readonly string[];
}

/** One case: series that replace or add to those of the healthy replicas. */
export interface Case {
  readonly title: string;
  readonly changed: Samples;
  readonly moments: readonly Moment[];
}

const day = 86_400;
const steady = (value: number): string => `${value}x300`;
/** A value that becomes another after some samples. */
const then = (before: number, samples: number, after: number): string =>
  `${before}x${samples - 1} ${after}x300`;
/** A counter that is constant, and then grows by `step` with each sample. */
const grows = (from: number, step: number): string => `0x${from - 1} 0+${step}x300`;
const expiry = (certificate: string, instance = 'a'): string =>
  `lockwarden_certificate_expiration_timestamp_seconds{certificate="${certificate}", instance="${instance}"}`;
const leads = (instance: string): string =>
  `leader_election_master_status{name="lockwarden", instance="${instance}"}`;
const rejected = (reason: string): string =>
  `lockwarden_admission_decisions_total{kind="Lease", outcome="Deny", reason="${reason}", enforcement="Deny", instance="a"}`;
const bucket = (name: string, le: string): string =>
  name === 'lockwarden_watch_lag_seconds'
    ? `${name}_bucket{kind="Lease", instance="a", le="${le}"}`
    : `${name}_bucket{instance="a", le="${le}"}`;
/** Ten observations with each sample, of which `slow` are beyond the second bound and below the third. */
const observed = (name: string, [quick, bound, top]: readonly string[], slow: number): Samples => ({
  [bucket(name, quick ?? '')]: grows(1, 1_000 - slow),
  [bucket(name, bound ?? '')]: grows(1, 1_000 - slow),
  [bucket(name, top ?? '')]: grows(1, 1_000),
  [bucket(name, '+Inf')]: grows(1, 1_000),
});
const lagBounds = ['0.1', '2.5', '5'];
const answerBounds = ['0.005', '0.5', '1'];

/** Two replicas, of which `a` leads, and nothing is wrong. */
export const healthy: Samples = {
  'lockwarden_canary_proven{instance="a"}': steady(1),
  'lockwarden_canary_proven{instance="b"}': steady(1),
  'lockwarden_api_servers{state="proven", instance="a"}': steady(3),
  'lockwarden_api_servers{state="uncalled", instance="a"}': steady(0),
  'lockwarden_api_server_clock_skew_seconds{instance="a"}': steady(0),
  'lockwarden_api_server_frozen_view{instance="a"}': steady(0),
  'lockwarden_account_unconfined{instance="a"}': steady(0),
  'lockwarden_enforcement_dropped{instance="a"}': steady(0),
  'lockwarden_watch_stale{kind="Lease", instance="a"}': steady(0),
  'lockwarden_failing{task="PodLookups", instance="b"}': steady(0),
  'process_start_time_seconds{instance="a"}': steady(0),
  'lockwarden_ready{instance="a"}': steady(1),
  'lockwarden_ready{instance="b"}': steady(1),
  [expiry('leaf')]: steady(20 * day),
  [expiry('leaf', 'b')]: steady(20 * day),
  [expiry('authority')]: steady(200 * day),
  [leads('a')]: steady(1),
  [leads('b')]: steady(0),
  // One rejection every two and a half minutes.
  [rejected('PrematureTakeover')]: '0+0.2x300',
  [rejected('LiveLockDeleted')]: steady(0),
  'lockwarden_rejections_total{reason="PrematureTakeover", instance="a"}': '0+0.2x300',
  'lockwarden_thefts_total{kind="Lease", instance="a"}': steady(0),
  'lockwarden_flapping_locks{kind="Lease", instance="a"}': steady(0),
  'lockwarden_near_misses_total{kind="Lease", instance="a"}': steady(0),
  'lockwarden_leaderless_locks{instance="a"}': steady(0),
  'lockwarden_shared_identity_locks{instance="a"}': steady(0),
  'lockwarden_locked_out_locks{instance="a"}': steady(0),
  'lockwarden_bypasses_total{kind="Lease", instance="a"}': steady(0),
  'lockwarden_watch_connected{kind="Lease", instance="a"}': steady(1),
  'lockwarden_watch_last_event_age_seconds{kind="Lease", instance="a"}': steady(55),
  'lockwarden_admission_unjudged_total{cause="late", instance="a"}': steady(0),
  'lockwarden_log_lines_dropped_total{instance="a"}': steady(0),
  'lockwarden_events_dropped_total{cause="noRoom", instance="a"}': steady(0),
  ...observed('lockwarden_watch_lag_seconds', lagBounds, 0),
  ...observed('lockwarden_admission_duration_seconds', answerBounds, 0),
};

/** Failures, and harmless cases that must not fire an alert. The sixtieth sample is that of minute 30. */
export const cases: readonly Case[] = [
  {
    title: 'two replicas that are well',
    changed: {},
    moments: [3, 20, 65, 120].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'a replica that is not asked any more',
    changed: { 'lockwarden_canary_proven{instance="b"}': then(1, 60, 0) },
    moments: [
      { at: 31, fires: [] },
      { at: 33, fires: ['LockwardenNotCalled'] },
    ],
  },
  ...(
    [
      ['an API server that does not call', 'api_servers{state="uncalled", ', 1, 'LockwardenServerNotCalling'],
      ['API servers whose clocks differ', 'api_server_clock_skew_seconds{', 19, 'LockwardenClocksDiffer'],
      ['an API server with a frozen view', 'api_server_frozen_view{', 1, 'LockwardenFrozenView'],
      ['a watch that stays behind', 'watch_stale{kind="Lease", ', 1, 'LockwardenWatchSilent'],
    ] as const
  ).map(([title, series, value, alert]) => ({
    title,
    changed: { [`lockwarden_${series}instance="a"}`]: then(0, 60, value) },
    moments: [
      { at: 31, fires: [] },
      { at: 33, fires: [alert] },
    ],
  })),
  {
    title: 'a cluster that has enforced, and is audit-only again',
    changed: { 'lockwarden_enforcement_dropped{instance="a"}': then(0, 60, 1) },
    moments: [
      { at: 30, fires: [] },
      { at: 32, fires: ['LockwardenEnforcementDropped'] },
    ],
  },
  {
    title: 'an account that is not confined',
    changed: { 'lockwarden_account_unconfined{instance="a"}': then(0, 60, 1) },
    moments: [
      { at: 39, fires: [] },
      { at: 41, fires: ['LockwardenUnconfined'] },
    ],
  },
  {
    title: 'a lock whose candidates are rejected again and again',
    changed: { 'lockwarden_locked_out_locks{instance="b"}': then(0, 60, 1) },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenLockedOut'] },
    ],
  },
  {
    title: 'two pods share an identity for five minutes',
    changed: { 'lockwarden_shared_identity_locks{instance="b"}': '0x59 1x10 0x200' },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenSharedIdentity'] },
      { at: 37, fires: [] },
    ],
  },
  {
    title: 'a replica may not look up pods',
    changed: { 'lockwarden_failing{task="PodLookups", instance="b"}': then(0, 60, 1) },
    moments: [
      { at: 29, fires: [] },
      { at: 32, fires: ['LockwardenFailing'] },
    ],
  },
  {
    title: 'one write that bypassed lockwarden',
    changed: { 'lockwarden_bypasses_total{kind="Lease", instance="a"}': then(0, 60, 1) },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenBypassed'] },
      { at: 45, fires: [] },
    ],
  },
  {
    title: 'one theft that a policy lets pass',
    changed: { 'lockwarden_thefts_total{kind="Lease", instance="a"}': then(0, 60, 1) },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenLockStolen'] },
      { at: 45, fires: [] },
    ],
  },
  ...[
    {
      title: 'a theft and a bypass before a new pod’s first scrape',
      count: '_x60 1x200',
      start: '_x60 1790x200',
      isNew: true,
    },
    {
      title: 'the same counts after a container’s restart',
      count: steady(1),
      start: then(0, 60, 1_790),
      isNew: true,
    },
    {
      title: 'old counts in the first scrape of a new Prometheus',
      count: '_x60 1x200',
      start: '_x60 0x200',
      isNew: false,
    },
  ].map(({ title, count, start, isNew }) => ({
    title,
    changed: {
      'lockwarden_thefts_total{kind="Lease", instance="c"}': count,
      'lockwarden_bypasses_total{kind="Lease", instance="c"}': count,
      'process_start_time_seconds{instance="c"}': start,
    },
    moments: [
      { at: 31, fires: isNew ? ['LockwardenBypassed', 'LockwardenLockStolen'] : [] },
      { at: 41, fires: [] },
    ],
  })),
  {
    title: 'one rejected write to a free lock',
    // The gauge counts it for 20 s, so at most one scrape sees it.
    changed: { 'lockwarden_locked_out_locks{instance="b"}': '0x59 1 0x200' },
    moments: [31, 32, 33].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'a suspension',
    changed: {
      'lockwarden_suspension_info{user="alex", reason="INC-42", until="somebody resumes", instance="a"}':
        '_x60 1x200',
    },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenSuspended'] },
    ],
  },
  {
    title: 'a suspension of one namespace',
    changed: {
      'lockwarden_namespace_suspension_info{suspended_namespace="shop", user="alex", reason="INC-43", until="somebody resumes", instance="a"}':
        '_x60 1x200',
    },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenNamespaceSuspended'] },
    ],
  },
  {
    title: 'a canary that was not proven for a minute',
    changed: { 'lockwarden_canary_proven{instance="b"}': '1x59 0x1 1x200' },
    moments: [31, 32, 33, 34].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'a replica that does not become ready',
    changed: { 'lockwarden_ready{instance="b"}': then(1, 60, 0) },
    moments: [
      { at: 39, fires: [] },
      { at: 41, fires: ['LockwardenReplicaNotReady'] },
    ],
  },
  {
    title: 'replicas of which none is ready',
    changed: {
      'lockwarden_ready{instance="a"}': then(1, 60, 0),
      'lockwarden_ready{instance="b"}': then(1, 60, 0),
    },
    moments: [
      { at: 34, fires: [] },
      { at: 36, fires: ['LockwardenAbsent'] },
      { at: 41, fires: ['LockwardenAbsent', 'LockwardenReplicaNotReady'] },
    ],
  },
  {
    title: 'replicas of which none is ready in one of two clusters',
    changed: { 'lockwarden_ready{cluster="west", instance="c"}': then(1, 60, 0) },
    moments: [
      { at: 34, fires: [] },
      { at: 36, fires: ['LockwardenAbsent'] },
    ],
  },
  {
    title: 'replicas of which none is scraped',
    changed: {
      'lockwarden_ready{instance="a"}': '1x59 stale',
      'lockwarden_ready{instance="b"}': '1x59 stale',
    },
    moments: [
      { at: 34, fires: [] },
      { at: 36, fires: ['LockwardenAbsent'] },
    ],
  },
  {
    title: 'replicas that were never scraped',
    changed: { 'lockwarden_ready{instance="a"}': '_x300', 'lockwarden_ready{instance="b"}': '_x300' },
    moments: [{ at: 6, fires: ['LockwardenAbsent'] }],
  },
  {
    title: 'a replica that is gone, and is got used to',
    changed: { 'lockwarden_ready{instance="b"}': '1x139 stale' },
    moments: [
      { at: 79, fires: [] },
      { at: 82, fires: ['LockwardenReplicaMissing'] },
      { at: 105, fires: [] },
    ],
  },
  {
    title: 'a roll-out, with a third replica for two minutes',
    changed: { 'lockwarden_ready{instance="c"}': '_x139 1x4 stale' },
    moments: [72, 75, 83, 90, 120].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'a leaf that was not renewed',
    changed: { [expiry('leaf', 'b')]: steady(6 * day) },
    moments: [
      { at: 55, fires: [] },
      { at: 65, fires: ['LockwardenCertificateNearEnd'] },
    ],
  },
  {
    title: 'an authority that was not renewed',
    changed: { [expiry('authority')]: steady(29 * day) },
    moments: [{ at: 65, fires: ['LockwardenCertificateNearEnd'] }],
  },
  {
    title: 'an authority that has as long as a leaf that is not told of',
    changed: { [expiry('leaf')]: steady(9 * day), [expiry('authority')]: steady(31 * day) },
    moments: [{ at: 65, fires: [] }],
  },
  {
    title: 'a leaf that ends',
    changed: { [expiry('leaf')]: steady(day / 2) },
    moments: [
      { at: 4, fires: [] },
      { at: 6, fires: ['LockwardenCertificateEnds'] },
      { at: 65, fires: ['LockwardenCertificateEnds', 'LockwardenCertificateNearEnd'] },
    ],
  },
  {
    title: 'an election',
    changed: { [leads('a')]: '1x59 0x200', [leads('b')]: '0x61 1x200' },
    moments: [31, 33, 36].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'replicas of which none leads',
    changed: { [leads('a')]: then(1, 60, 0) },
    moments: [
      { at: 34, fires: [] },
      { at: 36, fires: ['LockwardenNoLeader'] },
    ],
  },
  {
    title: 'a hand-over that one scrape shows as two leaders',
    changed: { [leads('a')]: '1x60 0x200', [leads('b')]: '0x59 1x200' },
    moments: [30, 31, 33].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'two leaders',
    changed: { [leads('b')]: then(0, 60, 1) },
    moments: [
      { at: 31, fires: [] },
      { at: 33, fires: ['LockwardenTwoLeaders'] },
    ],
  },
  {
    title: 'a candidate that goes on and on',
    changed: { [rejected('LiveLockDeleted')]: grows(60, 10) },
    moments: [
      { at: 29, fires: [] },
      { at: 33, fires: ['LockwardenRejectionsSpike'] },
    ],
  },
  ...[0, 10].map((step) => ({
    title: `many rejections, of which ${step} in ten are no dry runs`,
    changed: {
      [rejected('LiveLockDeleted')]: grows(60, 10),
      'lockwarden_rejections_total{reason="LiveLockDeleted", instance="a"}': grows(60, step),
    },
    moments: [{ at: 33, fires: step === 0 ? [] : ['LockwardenRejectionsSpike'] }],
  })),
  {
    title: 'rejections by the dozen, of many reasons',
    changed: { [rejected('LiveLockDeleted')]: '0+0.8x300', [rejected('ForeignRelease')]: '0+0.8x300' },
    moments: [20, 65].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'a lock that flaps, and one that stops in time',
    changed: {
      'lockwarden_flapping_locks{kind="Lease", instance="a"}': then(0, 60, 1),
      'lockwarden_flapping_locks{kind="ConfigMap", instance="a"}': '0x19 1x8 0x200',
    },
    moments: [
      { at: 15, fires: [] },
      { at: 34, fires: [] },
      { at: 36, fires: ['LockwardenLockFlapping'] },
    ],
  },
  {
    title: 'two near misses that both replicas count, and then a third of another kind',
    changed: {
      'lockwarden_near_misses_total{kind="Lease", instance="a"}': '0x19 2x280',
      'lockwarden_near_misses_total{kind="Lease", instance="b"}': '0x19 2x280',
      'lockwarden_near_misses_total{kind="ConfigMap", instance="a"}': then(0, 60, 1),
    },
    moments: [
      { at: 29, fires: [] },
      { at: 32, fires: ['LockwardenNearMisses'] },
      { at: 72, fires: [] },
    ],
  },
  {
    title: 'a lock that is without a leader for a short time, and then for long',
    changed: { 'lockwarden_leaderless_locks{instance="a"}': '0x19 1x6 0x32 1x200' },
    moments: [
      { at: 13, fires: [] },
      { at: 34, fires: [] },
      { at: 36, fires: ['LockwardenLockWithoutLeader'] },
    ],
  },
  {
    title: 'a watch that is late with one write in five',
    changed: observed('lockwarden_watch_lag_seconds', lagBounds, 200),
    moments: [{ at: 12, fires: ['LockwardenWatchLag'] }],
  },
  {
    title: 'a watch that is late with one write in twenty',
    changed: observed('lockwarden_watch_lag_seconds', lagBounds, 50),
    moments: [{ at: 12, fires: [] }],
  },
  {
    title: 'a watch that is cut',
    changed: { 'lockwarden_watch_connected{kind="Lease", instance="a"}': then(1, 60, 0) },
    moments: [
      { at: 31, fires: [] },
      { at: 33, fires: ['LockwardenWatchSilent'] },
    ],
  },
  {
    title: 'a healthy watch of a kind that nobody writes',
    changed: { 'lockwarden_watch_last_event_age_seconds{kind="Lease", instance="a"}': '0+30x300' },
    moments: [7, 65].map((at) => ({ at, fires: [] })),
  },
  {
    title: 'a review that was not checked',
    changed: { 'lockwarden_admission_unjudged_total{cause="late", instance="a"}': then(0, 60, 1) },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenUnjudged'] },
      { at: 45, fires: [] },
    ],
  },
  {
    title: 'one answer in fifty that is slow',
    changed: observed('lockwarden_admission_duration_seconds', answerBounds, 20),
    moments: [{ at: 15, fires: ['LockwardenSlow'] }],
  },
  {
    title: 'one answer in two hundred that is slow',
    changed: observed('lockwarden_admission_duration_seconds', answerBounds, 5),
    moments: [{ at: 15, fires: [] }],
  },
  {
    title: 'lines of the log that are lost',
    changed: { 'lockwarden_log_lines_dropped_total{instance="a"}': then(0, 60, 40) },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenLogLinesDropped'] },
      { at: 45, fires: [] },
    ],
  },
  {
    title: 'an Event that is lost',
    changed: { 'lockwarden_events_dropped_total{cause="noRoom", instance="a"}': then(0, 60, 1) },
    moments: [
      { at: 29, fires: [] },
      { at: 31, fires: ['LockwardenEventsDropped'] },
      { at: 65, fires: [] },
    ],
  },
];
