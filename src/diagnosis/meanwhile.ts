/**
 * Sums up what a replica saw while a renewal was late. A client that times out cannot tell a slow etcd, a full priority level, a slow
 * webhook and its own network apart. The API server can: it lists the requests that wait in its queues, and those that it works on. Pure.
 * SOURCE: https://kubernetes.io/docs/reference/debug-cluster/flow-control/#debug-endpoints
 */
import { printable } from '../print/text.ts';
import type { Period } from '../records/coverage.ts';
import { textMax, type FactOf } from './evidence.ts';

type Meanwhile = FactOf<'meanwhile'>;

/** A request for a lock that has been in the API server for long. */
interface SlowRequest {
  readonly lock: string;
  readonly level: string;
  readonly state: 'queued' | 'reading' | 'writing';
  readonly forMs: number;
}

/** The account that an API server gives of itself. */
export interface ServerState {
  readonly slow: readonly SlowRequest[];
  /** For each priority level, how many requests it has turned away since the start. */
  readonly rejected: ReadonlyMap<string, number>;
  /** The levels in which requests wait or are turned away, with the users that have requests there. */
  readonly full: ReadonlyMap<string, ReadonlySet<string>>;
}

export interface Sample {
  readonly atMs: number;
  /** How long a read from etcd took. */
  readonly answerMs: number;
  /** How many leaders renewed on time and how many did not, with the first few of the latter. */
  readonly onTime: number;
  readonly late: number;
  readonly latePods: readonly { readonly lock: string; readonly pod: string | null }[];
  /** Null if the API server gave no account. */
  readonly server: ServerState | null;
}

/** LIMIT: a healthy etcd answers in milliseconds. Kubernetes promises a second for 99 of 100 requests. */
export const slowAnswerMs = 1_000;
/** LIMIT: the replica knows the API server's time only to a second. */
const slowRequestMs = 2_000;
/** LIMIT: more than the queues of a usual level hold of different users or locks. */
const keptMax = 1_000;
/** The built-in schema for the requests of all ServiceAccounts. */
const anyAccount = 'service-accounts';

const kinds: Readonly<Partial<Record<string, string>>> = {
  leases: 'lease',
  configmaps: 'configmap',
  endpoints: 'endpoints',
};

/** Reads the tables `dump_priority_levels` and `dump_requests`. Null if they are something else. */
export function serverStateOf(
  levels: string,
  requests: string,
  nowMs: number,
  before: ServerState | null,
): ServerState | null {
  const [levelRows, rows] = [rowsOf(levels), rowsOf(requests)];
  if (!levels.startsWith('PriorityLevelName') || !requests.startsWith('PriorityLevelName')) return null;
  const rejected = new Map(
    levelRows.map((row) => [row('PriorityLevelName'), Number(row('RejectedRequests'))]),
  );
  const full = new Map<string, Set<string>>();
  for (const row of levelRows) {
    const level = row('PriorityLevelName');
    const rejects = (rejected.get(level) ?? 0) > (before?.rejected.get(level) ?? Infinity);
    if (rejects || Number(row('WaitingRequests')) > 0) full.set(level, new Set());
  }
  for (const row of rows) {
    const users = full.get(row('PriorityLevelName'));
    if (users !== undefined && users.size < keptMax)
      users.add(row('FlowSchemaName') === anyAccount ? anyAccount : row('UserName'));
  }
  return { slow: rows.flatMap((row) => slowRequestIn(row, nowMs) ?? []).slice(0, keptMax), rejected, full };
}

type Row = (column: string) => string;

/** A cell may contain a comma, and its row is then left out. */
function rowsOf(table: string): readonly Row[] {
  const [header = [], ...rows] = table.split('\n').map((line) => line.split(','));
  const columns = new Map(header.map((name, index) => [name.trim(), index]));
  return rows
    .filter((cells) => cells.length === header.length)
    .map((cells) => (column) => cells[columns.get(column) ?? -1]?.trim() ?? '');
}

function slowRequestIn(row: Row, nowMs: number): SlowRequest | null {
  const [kind, verb] = [kinds[row('Resource')], row('Verb')];
  if (kind === undefined || !['get', 'update', 'patch'].includes(verb)) return null;
  // Go's zero time stands for a request that has not started.
  const startedMs = Date.parse(row('StartTime'));
  const isQueued = !(startedMs > 0);
  const forMs = nowMs - (isQueued ? Date.parse(row('ArriveTime')) : startedMs);
  if (!(forMs >= slowRequestMs)) return null;
  const state = isQueued ? 'queued' : verb === 'get' ? 'reading' : 'writing';
  const [lock, level] = [`${kind}/${row('Namespace')}/${row('Name')}`, row('PriorityLevelName')];
  return { lock: printable(lock, textMax), level: printable(level, textMax), state, forMs };
}

export interface Holder {
  readonly lock: string;
  /** The user name of its ServiceAccount; null if its pod is not known. */
  readonly user: string | null;
}

/**
 * Null without a sample in the period. `answerMs` and the numbers of peers are medians. `queuedIn`: a request for the lock waited in this
 * priority level. `fullLevel`: the holder's level was full most of the time. `writeMs`: the API server worked this long on a write to the
 * lock. The caller finds out on which nodes the late peers are.
 */
export function meanwhileOf(
  all: readonly Sample[],
  { lock, user }: Holder,
  period: Period,
): Meanwhile | null {
  const samples = all.filter(({ atMs }) => atMs > period.fromMs && atMs <= period.toMs);
  const [first, last] = [samples[0], samples.at(-1)];
  if (first === undefined || last === undefined) return null;
  const median = (valueOf: (sample: Sample) => number): number =>
    Math.round(samples.map(valueOf).sort((a, b) => a - b)[Math.floor(samples.length / 2)] ?? 0);
  const states = samples.flatMap(({ server }) => server ?? []);
  const slow = states.flatMap((state) => state.slow.filter((each) => each.lock === lock));
  const fullLevels = states.flatMap(
    ({ full }) =>
      [...full].find(([, users]) => users.has(anyAccount) || users.has(user ?? anyAccount))?.[0] ?? [],
  );
  const server = {
    queuedIn: slow.find(({ state }) => state === 'queued')?.level ?? null,
    fullLevel: fullLevels.length >= states.length / 2 ? printable(fullLevels[0] ?? '', textMax) : null,
    writeMs: Math.round(Math.max(0, ...slow.map(({ state, forMs }) => (state === 'writing' ? forMs : 0)))),
  };
  return {
    kind: 'meanwhile',
    lock,
    fromMs: first.atMs,
    toMs: last.atMs,
    answerMs: median(({ answerMs }) => answerMs),
    // The holder itself is one of the late ones.
    peers: {
      onTime: median(({ onTime }) => onTime),
      late: Math.max(0, median(({ late }) => late) - 1),
      areLateOnNode: false,
    },
    server: states.length === 0 ? null : server,
  };
}

/** Whether a request for the lock itself was seen in the API server. */
export function isHeldUp({ queuedIn, writeMs }: NonNullable<Meanwhile['server']>): boolean {
  return queuedIn !== null || writeMs > 0;
}
