/** Merges the rows of summaries, and keeps them within their limits. Pure. */
import { parseLockRef } from '../../../core/lock.ts';
import {
  periodSpanningAll,
  mergeOverlappingPeriods,
  type TimePeriod,
} from '../../../reports/records/coverage.ts';
import {
  periodOfWriteCounts,
  violationKey,
  type ReplicaActivitySummary,
  type WriteCountsOverTime,
} from '../../../stored/summary.ts';
import { trimRowsFairlyToByteLimit } from './fair-share.ts';
import { mergeTimeBucketedCounts } from './tally.ts';

export type ActivitySummaryRows = Pick<
  ReplicaActivitySummary,
  'violations' | 'changes' | 'incidents' | 'dropped'
>;
type Incident = ActivitySummaryRows['incidents'][number];
type Dropped = ActivitySummaryRows['dropped'][number];

/** LIMIT: a ConfigMap holds 1 MiB. These are about 400 violations, 150 incidents and 300 namespaces, and the rest takes below 200 KiB. */
const bytesMax = { violations: 480 * 1024, incidents: 192 * 1024, changes: 128 * 1024 };
/** LIMIT: enough to show a pattern. Orderly handovers count separately, so that rollouts do not displace a crash. */
const incidentsPerLock = 10;
/** LIMIT: replicas date the same last renewal within the precision of a stamp. */
const sameIncidentMs = 1_000;
/** LIMIT: 30 KiB. If more namespaces have lost rows, the loss counts for all. */
const droppedMax = 200;
/** LIMIT: 4 KiB. Older periods with bypasses become one. */
const bypassPeriodsMax = 50;

/**
 * Merges the rows of several summaries. Rows that ended before `horizonMs` are forgotten, and any other row that does not fit is noted in
 * `dropped`.
 */
export function mergeSummaryRows(parts: readonly ActivitySummaryRows[], horizonMs = 0): ActivitySummaryRows {
  const all = <Key extends keyof ActivitySummaryRows>(key: Key) =>
    parts.flatMap<ActivitySummaryRows[Key][number]>((part) => part[key]);
  const violations = trimRowsFairlyToByteLimit(
    addUp(all('violations'), ({ record }) => violationKey(record), horizonMs),
    bytesMax.violations,
    ({ record, tally }) => ({
      namespace: record.namespace,
      lock: record.name,
      lastMs: periodOfWriteCounts(tally).toMs,
    }),
  );
  // A missing row only lowers a count that is reported as a lower bound.
  const changes = trimRowsFairlyToByteLimit(
    addUp(all('changes'), ({ namespace }) => namespace, horizonMs),
    bytesMax.changes,
    ({ namespace, tally }) => ({ namespace, lock: '', lastMs: periodOfWriteCounts(tally).toMs }),
  );
  const incidents = lastIncidents(all('incidents').filter(({ atMs }) => atMs >= horizonMs));
  const dropped = [
    ...all('dropped').filter(({ toMs }) => toMs >= horizonMs),
    ...violations.dropped.map(({ record, tally }) =>
      lossOf('violations', record.namespace, periodOfWriteCounts(tally)),
    ),
    ...incidents.dropped.map(({ lock, atMs }) =>
      lossOf('incidents', parseLockRef(lock).namespace, { fromMs: atMs, toMs: atMs }),
    ),
  ];
  return {
    violations: violations.kept,
    changes: changes.kept,
    incidents: incidents.kept,
    dropped: joinDropped(dropped),
  };
}

function addUp<Row extends { tally: WriteCountsOverTime }>(
  rows: readonly Row[],
  keyOf: (row: Row) => string,
  horizonMs: number,
): readonly Row[] {
  return [...Map.groupBy(rows, keyOf).values()]
    .map((group) =>
      group.reduce((first, next) => ({ ...first, tally: mergeTimeBucketedCounts(first.tally, next.tally) })),
    )
    .map((row) => ({ ...row, tally: row.tally.filter(([, toMs]) => toMs >= horizonMs) }))
    .filter(({ tally }) => tally.length > 0);
}

function lastIncidents(incidents: readonly Incident[]): Record<'kept' | 'dropped', Incident[]> {
  const groups = Map.groupBy(incidents, ({ lock, isOrderly }) => `${lock} ${isOrderly}`);
  const ofLocks = [...groups.values()].map(withoutRepeats);
  const { kept, dropped } = trimRowsFairlyToByteLimit(
    ofLocks.flatMap((each) => each.slice(-incidentsPerLock)),
    bytesMax.incidents,
    ({ lock, atMs }) => ({ namespace: parseLockRef(lock).namespace, lock, lastMs: atMs }),
  );
  return { kept, dropped: [...dropped, ...ofLocks.flatMap((each) => each.slice(0, -incidentsPerLock))] };
}

/**
 * Merges the repeated reports of each incident, oldest first. Each replica reports an incident, and reports it again without its facts when
 * the lock has a leader again.
 */
function withoutRepeats(incidents: readonly Incident[]): readonly Incident[] {
  const distinct: Incident[] = [];
  for (const incident of incidents.toSorted((a, b) => a.atMs - b.atMs)) {
    const known = distinct.at(-1);
    if (known?.holder !== incident.holder || incident.atMs - known.atMs > sameIncidentMs) {
      distinct.push(incident);
      continue;
    }
    const latest = known.isOver ? known : incident;
    const { facts } = (incident.observed.facts.length > known.observed.facts.length ? incident : known)
      .observed;
    distinct.splice(-1, 1, { ...latest, observed: { ...latest.observed, facts } });
  }
  return distinct;
}

/** Notes a period whose rows were dropped. The period is never empty, so that the loss of a single write is a gap too. */
function lossOf(of: 'violations' | 'incidents', namespace: string, { fromMs, toMs }: TimePeriod): Dropped {
  return { of, namespace, fromMs, toMs: toMs + 1 };
}

function joinDropped(dropped: readonly Dropped[]): Dropped[] {
  const groups = Map.groupBy(dropped, ({ of, namespace }) => `${of} ${namespace}`);
  if (groups.size > droppedMax && dropped.some(({ namespace }) => namespace !== ''))
    return joinDropped(dropped.map((each) => ({ ...each, namespace: '' })));
  return [...groups.values()].flatMap((group) =>
    group[0]?.of === 'bypasses'
      ? joinBypasses(group)
      : group.reduce((a, b) => ({ ...a, ...periodSpanningAll([a, b]) })),
  );
}

/** Joins only the periods of bypasses that overlap, or are old: lockwarden did see the time between two bypasses. */
function joinBypasses(bypasses: readonly TimePeriod[]): Dropped[] {
  const periods = mergeOverlappingPeriods(bypasses);
  const older = periodSpanningAll(periods.slice(0, -bypassPeriodsMax));
  const kept = older === null ? periods : [older, ...periods.slice(-bypassPeriodsMax)];
  return kept.map((period) => ({ of: 'bypasses', namespace: '', ...period }));
}
