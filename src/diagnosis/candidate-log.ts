/**
 * Reads what the election libraries log: client-go and controller-runtime in klog's, zap's and JSON formats, and the Python client. Never
 * throws, because a log may contain anything.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go (and v0.31.0 for the older wording)
 */
import { hostOf } from '../core/pod-names.ts';
import { recordsIn } from '../input/log-records.ts';
import { at, textAt, type JsonObject } from '../locks/json.ts';
import { printable } from '../print/text.ts';
import { lossOf, namespaceOfLock, textMax, type Evidence, type FactOf } from './evidence.ts';
import { errorKindOf } from './failure.ts';

type Failure = FactOf<'failed'>;

const steps = {
  standing: /attempting to acquire leader lease/i,
  // The Python client logs `has successfully acquired lease` for each renewal, and names no lock.
  acquired: /(?<!has )successfully acquired lease/i,
  gaveUp: /failed to renew lease/i,
  readFailed: /error retrieving (?:resource|lease) lock/i,
  writeFailed: /failed to (?:update (?:lock|lease)|create lock)|error initially creating (?:le|lock)/i,
  waited: /waited (?:for|before sending).*client-side throttling.*\/leases\//i,
  /** The Python client logs the answer to a failed write a few lines later. */
  answer: /HTTP response body: /,
};

type Step = keyof typeof steps;

const anyStep = new RegExp(
  Object.values(steps)
    .map(({ source }) => source)
    .join('|'),
  'i',
);
const name = '([a-z0-9-]{1,63})/([a-z0-9][a-z0-9.-]{0,252}(?<![.-]))';
const lockPatterns = [
  new RegExp(`\\block\\\\*"?\\s?[=:]\\s?\\\\*"${name}`),
  new RegExp(`(?:lease|resource lock) ${name}`),
  new RegExp(`/namespaces/${name.replace('/', '/leases/')}`),
];

/** LIMIT: the lines of these libraries are short. Anything longer is cut, which bounds the time for the patterns. */
const lineMax = 4_096;
/** LIMIT: more than a leader logs within its renew deadline. A candidate without rights logs a failure every two seconds, for days. */
const failuresMax = 40;
/** LIMIT: one failure may be the API server's start. */
const blockedMin = 2;

/** One process's part in the election for one lock. */
interface Run {
  heldMs: number | null;
  /** It was seen to stand, and has not led since. */
  isStanding: boolean;
  firstFailure: Failure | null;
  failures: Failure[];
}

/** The log of one container, which may span several processes. */
export class CandidateLog {
  /** How many lines were about an election, and how many of them had no time. */
  lines = 0;
  undated = 0;
  readonly #evidence: Evidence;
  #pod: string | null;
  readonly #nowMs: number;
  readonly #runs = new Map<string | null, Run>();
  #lastLock: string | null = null;
  #lastMs: number | null = null;
  #awaitsAnswer = false;

  /** `pod` may be a bare name, which is then looked for beside the lock. `nowMs` gives the year of klog's times. */
  constructor(evidence: Evidence, pod: string | null, nowMs: number) {
    this.#evidence = evidence;
    this.#pod = pod;
    this.#nowMs = nowMs;
  }

  read(line: string): void {
    if (!anyStep.test(line.slice(0, lineMax))) return;
    for (const { text, error, time } of entriesIn(line)) {
      const step = (Object.keys(steps) as Step[]).find((each) => steps[each].test(text));
      if (step === undefined || (step === 'answer' && !this.#awaitsAnswer)) continue;
      this.#awaitsAnswer = step === 'writeFailed';
      const atMs = timeOf(time, this.#nowMs) ?? (step === 'answer' ? this.#lastMs : null);
      this.lines += 1;
      if (atMs === null) this.undated += 1;
      else this.#take(step, text, error, atMs);
    }
  }

  /** Ends the log. */
  end(): void {
    for (const [lock, run] of this.#runs) this.#flush(lock, run, run.heldMs !== null);
  }

  #take(step: Step, text: string, error: string, atMs: number): void {
    const named = lockIn(text);
    // The Python client names itself instead.
    if (step === 'acquired' && named === null)
      this.#pod ??= hostOf(/(?<![^\s:])([^\s:]+) successfully/.exec(text)?.[1] ?? '');
    // Older versions of client-go do not name the lock when a write fails.
    const lock = named ?? (step === 'writeFailed' && this.#runs.size === 1 ? this.#lastLock : null);
    const run = this.#runs.get(lock) ?? { heldMs: null, isStanding: false, firstFailure: null, failures: [] };
    // The request that waited may be for any Lease.
    if (step === 'waited' && !this.#runs.has(lock)) return;
    this.#runs.set(lock, run);
    [this.#lastLock, this.#lastMs] = [lock, atMs];
    if (step === 'standing' || step === 'acquired' || step === 'gaveUp') {
      if (lock !== null) this.#turn(step, lock, run, text, atMs);
      return;
    }
    const kind = errorKindOf(text);
    if (kind === null) return;
    const [pod, message] = [this.#podOf(lock), printable(error, textMax)];
    const how = {
      isHolder: false,
      isRead: step === 'readFailed' && !text.includes('rate limiter'),
      isAudited: false,
    };
    const failure: Failure = { kind: 'failed', atMs, lock, pod, ...how, error: kind, message };
    run.firstFailure ??= failure;
    if (run.failures.push(failure) > failuresMax) run.failures.shift();
  }

  #turn(step: 'standing' | 'acquired' | 'gaveUp', lock: string, run: Run, text: string, atMs: number): void {
    const { heldMs } = run;
    const pod = this.#podOf(lock);
    // A restart does not end the time in which a candidate is blocked.
    if (step === 'standing' && run.isStanding) return;
    this.#flush(lock, run, step === 'gaveUp' || heldMs !== null);
    run.heldMs = step === 'acquired' ? atMs : null;
    run.isStanding = step === 'standing';
    if (step === 'acquired')
      this.#evidence.acquisitions.push({ lock, atMs, holder: null, pod, isElection: true, isLogged: true });
    // A leader that is told to stop during a renewal logs this too.
    if (step !== 'gaveUp' || text.includes('context canceled')) return;
    const known = { lock, pod, atMs, heldMs, gaveUpMs: atMs };
    this.#evidence.losses.push(lossOf({ ...known, ending: 'gaveUp', isElection: true, isLogged: true }));
  }

  #flush(lock: string | null, run: Run, isHolder: boolean): void {
    const { firstFailure: first, failures } = run;
    [run.firstFailure, run.failures] = [null, []];
    if (first === null) return;
    for (const each of new Set([first, ...failures])) this.#evidence.facts.push({ ...each, isHolder });
    const refusals = failures.filter(({ error }) => error === 'forbidden' || error === 'admission');
    if (lock === null || isHolder || refusals.length < Math.max(blockedMin, failures.length / 2)) return;
    const known = {
      lock,
      pod: first.pod,
      atMs: (first.error === refusals[0]?.error ? first : refusals[0])?.atMs ?? first.atMs,
    };
    this.#evidence.losses.push(lossOf({ ...known, ending: 'blocked' }));
  }

  #podOf(lock: string | null): string | null {
    const pod = this.#pod;
    return pod === null || lock === null || pod.includes('/') ? pod : `${namespaceOfLock(lock)}/${pod}`;
  }
}

function lockIn(text: string): string | null {
  const [, namespace, lock] = lockPatterns.map((each) => each.exec(text)).find((each) => each !== null) ?? [];
  return namespace === undefined || lock === undefined ? null : `lease/${namespace}/${lock}`;
}

interface LogEntry {
  readonly text: string;
  readonly error: string;
  /** Text that begins with the time, or seconds since 1970. */
  readonly time: string | number;
}

const messageKeys = ['msg', 'message', 'log', 'MESSAGE', 'textPayload'];
const timeKeys = ['ts', 'time', 'timestamp', '@timestamp'];

function messageOf(record: JsonObject): string | undefined {
  const messages = messageKeys.map((key) => textAt(record, key).slice(0, lineMax));
  return messages.find((each) => !each.startsWith('{') && anyStep.test(each));
}

function entriesIn(line: string): readonly LogEntry[] {
  const records = recordsIn(line, (record) => messageOf(record) !== undefined);
  const plain = line.slice(0, lineMax);
  if (typeof records === 'string') return [{ text: plain, error: errorIn(plain), time: plain }];
  return records.map(({ value, writtenAt }) => {
    const message = messageOf(value) ?? '';
    const error = (textAt(value, 'error') || textAt(value, 'err')).slice(0, lineMax);
    const own = timeKeys
      .map((key) => at(value, key))
      .find((each) => typeof each === 'string' || typeof each === 'number');
    return {
      text: `${message} lock="${textAt(value, 'lock')}" ${error}`,
      error: error || errorIn(message),
      time: own ?? (writtenAt || message),
    };
  });
}

/** The error alone, from `err="…"`, `"error": "…"` or `"message":"…"`, or else all after the library's own words. */
function errorIn(text: string): string {
  const quoted = /(?:\berr=|"(?:error|message)": ?)"((?:[^"\\]|\\.)*)/.exec(text)?.[1];
  if (quoted !== undefined) return quoted.replaceAll(/\\(["\\])/g, '$1');
  const fromStep = text.slice(Math.max(0, text.search(anyStep)));
  return /^.*?: (.+)/.exec(fromStep)?.[1] ?? fromStep;
}

const fullTime = /(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d+))?(Z|[+-]\d\d:?\d\d)?/;
const klogTime = /\b[IWEF](\d\d)(\d\d) (\d\d:\d\d:\d\d\.\d+)/;
/** LIMIT: room for the prefixes of kubectl and of a container runtime. A later time belongs to the message. */
const prefixMax = 400;
const dayMs = 86_400_000;

/** A time without a zone counts as UTC, which containers use unless they are told otherwise. */
function timeOf(time: string | number, nowMs: number): number | null {
  // zap writes seconds, and klog's JSON format milliseconds.
  if (typeof time === 'number') return validMs(time > 1e11 ? time : time * 1_000);
  const head = time.slice(0, Math.min(prefixMax, anyStep.exec(time)?.index ?? Infinity));
  const [, date, clock = '', fraction = '0', zone = 'Z'] = fullTime.exec(head) ?? [];
  if (date !== undefined) return validMs(Date.parse(`${date}T${clock}.${fraction}${zone}`));
  const [, month, day = '', klogClock = ''] = klogTime.exec(head) ?? [];
  if (month === undefined) return validMs(1_000 * Number(/^\d\.\d+e\+0?9\b/.exec(head)?.[0]));
  const year = new Date(nowMs).getUTCFullYear();
  const inYears = [year, year - 1].map((each) => Date.parse(`${each}-${month}-${day}T${klogClock}Z`));
  return inYears.find((ms) => ms <= nowMs + dayMs) ?? null;
}

function validMs(ms: number): number | null {
  return ms > 0 && ms < 1e14 ? ms : null;
}
