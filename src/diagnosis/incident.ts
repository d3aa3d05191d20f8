/** Turns evidence into incidents: a loss with its cause, in words. Pure. */
import { causeByError, causesOf, tellingFailure } from './classify.ts';
import type { Cause, Evidence } from './evidence.ts';
import { admitterIn } from './failure.ts';
import { mergedLosses } from './merge.ts';
import { FactIndex, type Circumstances } from './circumstances.ts';
import { advice, duration, evidenceOf } from './sentences.ts';

/** docs/diagnose.md describes the keys. Times are RFC 3339. */
export interface Incident {
  readonly lock: string;
  readonly cause: Cause;
  readonly time: string;
  readonly holder: string | null;
  readonly pod: string | null;
  readonly nextHolder: string | null;
  readonly ledAgain: string | null;
  readonly leaderlessMs: number | null;
  readonly ongoing: boolean;
  readonly group: string;
  readonly evidence: readonly string[];
  readonly advice: string;
}

/** Oldest first. */
export function incidentsIn(evidence: Evidence): readonly Incident[] {
  const facts = new FactIndex(evidence.facts);
  const incidents = mergedLosses(evidence).flatMap((loss) => incidentsOf(facts.circumstancesOf(loss)));
  return withOutagesGrouped(incidents.sort((a, b) => Date.parse(a.time) - Date.parse(b.time)));
}

export function incidentsOf(around: Circumstances): readonly Incident[] {
  const { lock, holder, pod, next, vacantMs } = around.loss;
  const stoppedMs = stoppedLeadingMs(around);
  const untilMs = next?.atMs ?? vacantMs;
  return causesOf(around).map((cause) => ({
    lock,
    cause,
    time: new Date(stoppedMs ?? next?.atMs ?? around.loss.atMs).toISOString(),
    holder,
    pod,
    nextHolder: next?.holder ?? null,
    ledAgain: next && new Date(next.atMs).toISOString(),
    leaderlessMs:
      stoppedMs === null || untilMs === null ? null : Math.max(0, Math.round(untilMs - stoppedMs)),
    ongoing: next === null && vacantMs !== null,
    ...wordsOf(cause, around),
  }));
}

function wordsOf(cause: Cause, whole: Circumstances): Pick<Incident, 'group' | 'evidence' | 'advice'> {
  const { lastFailure } = whole;
  const isAbout = (failure: Circumstances['lastFailure']): boolean =>
    failure !== null && causeByError[failure.error] === cause;
  // The cause may be a failure of the candidates that came after the holder.
  const isLater = lastFailure !== null && isAbout(lastFailure) && !isAbout(tellingFailure(whole));
  const around = isLater ? { ...whole, failures: [lastFailure] } : whole;
  return {
    group: groupOf(cause, around),
    evidence: evidenceOf(cause, around),
    advice: advice[cause](around),
  };
}

/** When the holder stopped leading: it released, gave up or ended. If it did none of these, its last renewal counts. */
function stoppedLeadingMs({ loss, end, leaseMs }: Circumstances): number | null {
  const { ending, atMs, next, isLastRenewal } = loss;
  if (ending === 'blocked') return atMs;
  const signs = [ending === 'released' ? loss.releasedMs : null, loss.gaveUpMs, end?.atMs ?? null];
  if (ending === 'taken') signs.push(next?.atMs ?? null);
  const firstMs = Math.min(...signs.filter((each) => each !== null));
  if (!isLastRenewal) return Number.isFinite(firstMs) ? firstMs : null;
  return firstMs <= atMs + leaseMs ? Math.max(atMs, firstMs) : atMs;
}

/** The key that the incidents of a common cause share. */
function groupOf(cause: Cause, around: Circumstances): string {
  if (cause === 'NodeLost') return `the node ${around.nodeSilence?.node ?? ''}`;
  const admitter = cause === 'BlockedByAdmission' ? admitterIn(tellingFailure(around)?.message ?? '') : null;
  return admitter ?? around.loss.lock;
}

/** LIMIT: the leaders that one outage costs give up within their leases, of which few are longer. */
const sameOutageMs = 60_000;

function withOutagesGrouped(incidents: readonly Incident[]): readonly Incident[] {
  let [group, lastMs] = ['', -Infinity];
  return incidents.map((incident) => {
    if (incident.cause !== 'ControlPlaneUnavailable') return incident;
    const atMs = Date.parse(incident.time);
    if (atMs - lastMs > sameOutageMs) group = `the outage at ${incident.time.slice(0, 19)}Z`;
    lastMs = atMs;
    return { ...incident, group };
  });
}

/** How long nobody led, as a clause. */
export function leaderlessOf({ leaderlessMs, ongoing, cause }: Incident): string {
  if (cause === 'TakenEarly') return 'two may have led at once';
  if (leaderlessMs === null) return 'how long nobody led is not known';
  return ongoing
    ? `no leader for ${duration(leaderlessMs)} so far`
    : `no leader for ${duration(leaderlessMs)}`;
}
