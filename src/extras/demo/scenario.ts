/**
 * The script of the demo: four candidates and a rogue client compete for a lock that lockwarden protects. Each result is printed only after
 * it was observed, so a demo that finishes has verified everything that it printed.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { create, get, patch, remove, type RequestOptions } from '../../kube-client/requests.ts';
import { leases } from '../../kube-client/resources.ts';
import { formatMicroTime } from '../../core/locks/recorded-time.ts';
import { pollUntil } from '../../runtime/until.ts';
import type { Clock } from '../../runtime/clock.ts';
import { formatSeconds } from '../../core/message.ts';
import type { ViolationReason } from '../../core/reasons.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { standInPolicyNames } from '../../webhook/replica/names.ts';
import { applyFailoverPolicy, lockName, namespace, reportPodEnded, rogueClientName } from './cluster.ts';
import type { CandidateProcess } from '../../sandbox/candidate-process.ts';
import type { ReviewedWrite } from './review.ts';
import { leaseRecordFromSpec, type LeaseRecord } from '../../election/record.ts';

interface ScenarioOptions {
  readonly admin: KubeClient;
  readonly rogue: KubeClient;
  /** Runs `lockwarden review --cluster`. */
  readonly review: () => Promise<readonly ReviewedWrite[]>;
  /** Starts the candidates, in place of any earlier ones. */
  readonly startCandidates: () => Promise<readonly CandidateProcess[]>;
  /** A number that grows whenever the API server stalls. */
  readonly countStalls: () => number;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

/**
 * LIMIT: short enough to wait for, and long enough for a leader on a busy machine, whose writes take seconds. client-go's defaults are 15,
 * 10 and 2 s.
 */
export const demoDurations = {
  leaseDurationMs: 10_000,
  renewDeadlineMs: 8_000,
  retryPeriodMs: 1_000,
};
/** LIMIT: the earliest that a takeover may follow the last renewal: the lease, less lockwarden's default tolerance of a second. */
const earliestTakeoverMs = demoDurations.leaseDurationMs - 1_000;
/** LIMIT: even a takeover and the renewal after it need little more than one lease. */
const renewalTimeoutMs = 5 * demoDurations.leaseDurationMs;
/** LIMIT: the lock is protected, and a rejection is logged, within seconds, or later on a busy machine. */
const protectionTimeoutMs = 120_000;
/** LIMIT: a machine whose API server stalls this often in one step is too busy for the demo. */
const attemptsMax = 4;

const place = { ...leases, namespace, name: lockName };

/** One step of the script. It gets the leader, and resolves to the leader after it. */
type Step = (leader: CandidateProcess) => Promise<CandidateProcess>;

type Write = (client: KubeClient, options?: RequestOptions) => Promise<unknown>;

const emptying: Write = (client, options) => patch(client, place, { spec: { holderIdentity: '' } }, options);

/**
 * Plays the demo's steps. The methods throw LockwardenError `ScenarioFailed` at the first unexpected result, or the abort reason if
 * `signal` aborts.
 */
export class DemoScenario {
  readonly #options: ScenarioOptions;
  readonly #print: ScenarioOptions['print'];
  #candidates: readonly CandidateProcess[] = [];
  /** Null until the present candidates have elected one. */
  #leader: CandidateProcess | null = null;
  /** The count of stalls when the present candidates had started. */
  #stallsBefore = 0;

  constructor(options: ScenarioOptions) {
    this.#options = options;
    this.#print = options.print;
  }

  /** Elects the first leader, before lockwarden is installed. */
  elect(): Promise<void> {
    return this.#play((leader) => {
      this.#print(
        `0. ${this.#candidates.length} processes with lockwarden's own elector compete for lease/${namespace}/${lockName}. ${leader.identity} is elected.`,
      );
      return Promise.resolve(leader);
    });
  }

  async run(): Promise<void> {
    const first = this.#leader;
    await this.#play((leader) => this.#untilProtected(leader, leader === first));
    await this.#play((leader) => this.#earlyTakeover(leader));
    await this.#play((leader) => this.#crash(leader));
    await this.#play((leader) => this.#fastFailover(leader));
    await this.#play((leader) => this.#deleteAndRecreate(leader));
    await this.#play((leader) => this.#freeze(leader));
  }

  /** Plays a step. A stall of the API server can cost any leader its lock, so a step that fails after one is repeated with new candidates. */
  async #play(step: Step): Promise<void> {
    const { countStalls, signal } = this.#options;
    for (let attempts = 1; ; attempts += 1) {
      try {
        this.#leader = await step(this.#leader ?? (await this.#startElection()));
        return;
      } catch (error) {
        if (countStalls() === this.#stallsBefore || attempts === attemptsMax || signal.aborted) throw error;
      }
      this.#print('   (The API server has stalled, so the demo repeats this step with new candidates.)');
      this.#leader = null;
    }
  }

  /** Starts new candidates, and resolves to their leader. */
  async #startElection(): Promise<CandidateProcess> {
    const candidates = await this.#options.startCandidates();
    this.#candidates = candidates;
    this.#stallsBefore = this.#options.countStalls();
    const isCandidate = (holder: string): boolean => candidates.some(({ identity }) => identity === holder);
    const lease = await this.#nextRenewal('a candidate is elected and renews', isCandidate);
    const leader = candidateHolding(lease, candidates);
    for (const each of candidates) if (each !== leader) await each.untilFollowing(leader.identity);
    return leader;
  }

  /**
   * Waits until a dry run of the rogue's release is rejected. That proves that the API server calls lockwarden, and that lockwarden knows
   * the leader's pod.
   */
  async #untilProtected(leader: CandidateProcess, isFirst: boolean): Promise<CandidateProcess> {
    const { rogue } = this.#options;
    const isRejected = async (): Promise<true | null> => {
      const answer = await emptying(rogue, { query: { dryRun: 'All' } }).catch(nullOnErrorKind('forbidden'));
      return answer === null ? true : null;
    };
    await this.#until('lockwarden protects the lock', isRejected);
    await this.#stillLeads(leader, 'under lockwarden');
    const remark = isFirst ? ', which was there first and is not restarted' : '';
    this.#print(`1. lockwarden starts. It protects ${leader.identity}${remark}.`);
    return leader;
  }

  async #earlyTakeover(leader: CandidateProcess): Promise<CandidateProcess> {
    const rejection = await this.#requireRejection('PrematureTakeover', this.#asRogue(theft));
    this.#print(
      `2. ${rogueClientName}, a pod that may update leases, tries to make itself the holder. Rejected:`,
    );
    this.#print(`   ${rejection}`);
    await this.#untilReviewed();
    await this.#requireRejection('ForeignRelease', emptying);
    await this.#stillLeads(leader, 'after the rejections');
    requireNoRejections([leader]);
    this.#print(
      `   \`lockwarden review\` shows it. Emptying the holder is rejected too (ForeignRelease). ${leader.identity} has noticed nothing.`,
    );
    return leader;
  }

  /**
   * Sends the write as the rogue, and returns the webhook's rejection. The stand-in answers first until the heartbeat is renewed, so the
   * write is then repeated.
   */
  #requireRejection(reason: ViolationReason, write: Write): Promise<string> {
    const what = `the webhook, and not the stand-in, rejects a write as ${reason}`;
    return this.#until(what, () => rejectionOf(reason, this.#options.rogue, write));
  }

  #asRogue(write: (holder: string, nowMs: number) => Write): Write {
    return (client) => write(rogueClientName, this.#options.clock.wallMs())(client);
  }

  async #untilReviewed(): Promise<void> {
    const findTheft = async () => (await this.#options.review()).find(isRejectedTheft) ?? null;
    await this.#until('`lockwarden review` shows the rejected theft', findTheft);
  }

  #until<T>(what: string, check: () => Promise<T | null>): Promise<T> {
    return pollUntil(check, { what, timeoutMs: protectionTimeoutMs, signal: this.#options.signal });
  }

  async #crash(leader: CandidateProcess): Promise<CandidateProcess> {
    const last = await this.#kill(leader);
    await reportPodEnded(this.#options.admin, leader.identity);
    const duration = formatSeconds(demoDurations.leaseDurationMs);
    this.#print(`3. ${leader.identity} is killed. The others wait until its lease of ${duration} expires.`);
    const { successor, gapMs } = await this.#takeover(last);
    const when = `${formatSeconds(gapMs)} after the last renewal`;
    if (gapMs < earliestTakeoverMs) throw failure(`\`${successor.identity}\` took over ${when}`);
    this.#print(`4. ${successor.identity} leads, ${when}. No candidate was rejected.`);
    return successor;
  }

  async #fastFailover(leader: CandidateProcess): Promise<CandidateProcess> {
    const { admin, signal } = this.#options;
    await applyFailoverPolicy(admin, signal);
    await this.#stillLeads(leader, 'under the policy');
    const last = await this.#kill(leader);
    await reportPodEnded(admin, leader.identity);
    const { successor, gapMs } = await this.#takeover(last);
    if (gapMs >= earliestTakeoverMs)
      throw failure(`\`${successor.identity}\` had to wait although the leader was known to be dead`);
    this.#print(
      `5. With the policy \`deadHolder: {action: Release}\`, ${leader.identity} is killed, and its pod ends.`,
    );
    this.#print(
      `   lockwarden releases the lock, and ${successor.identity} leads ${formatSeconds(gapMs)} after the last renewal.`,
    );
    return successor;
  }

  async #deleteAndRecreate(leader: CandidateProcess): Promise<CandidateProcess> {
    await remove(this.#options.rogue, place);
    await this.#requireRejection('PrematureRecreation', this.#asRogue(creation));
    this.#print(
      `6. ${rogueClientName} deletes the lock, and tries to recreate it as its own. Rejected (PrematureRecreation).`,
    );
    await this.#stillLeads(leader, 'after the deletion');
    this.#print(`   ${leader.identity} has recreated its lock, and still leads.`);
    return leader;
  }

  async #freeze(leader: CandidateProcess): Promise<CandidateProcess> {
    const { identity } = leader;
    // lockwarden recognises a late renewal only once it knows the usual interval.
    await this.#stillLeads(leader, 'a second time');
    await this.#stillLeads(leader, 'a third time');
    leader.pause();
    const next = await this.#nextRenewal('the frozen leader is replaced', (holder) => holder !== identity);
    const eventsBefore = leader.events.length;
    leader.resume();
    const rejection = await leader.untilRejected(eventsBefore);
    this.#print(
      `7. ${identity} is frozen past its lease, and ${next.holder} leads. A fence rejects ${identity}'s late write:`,
    );
    this.#print(`   ${rejection}`);
    return candidateHolding(next, this.#candidates);
  }

  /** Kills the leader, and resolves to the Lease with its last renewal. */
  async #kill(leader: CandidateProcess): Promise<LeaseRecord> {
    await leader.kill();
    const last = await readLease(this.#options.admin);
    if (last?.holder === leader.identity) return last;
    throw failure(`\`${leader.identity}\` did not hold the lock when it was killed`);
  }

  async #takeover(last: LeaseRecord): Promise<{ successor: CandidateProcess; gapMs: number }> {
    const next = await this.#nextRenewal('another candidate takes over', (holder) => holder !== last.holder);
    const successor = candidateHolding(next, this.#candidates);
    requireNoRejections(this.#candidates.filter(({ identity }) => identity !== last.holder));
    return { successor, gapMs: Date.parse(next.acquireTime) - Date.parse(last.renewTime) };
  }

  async #stillLeads({ identity }: CandidateProcess, when: string): Promise<void> {
    await this.#nextRenewal(`${identity} renews ${when}`, (holder) => {
      if (holder === identity) return true;
      throw failure(`\`${holder}\` holds the lock, not \`${identity}\``);
    });
  }

  /** Waits for a renewal after this call. */
  #nextRenewal(what: string, isExpected: (holder: string) => boolean = () => true): Promise<LeaseRecord> {
    const { admin, signal } = this.#options;
    let previous: LeaseRecord | null = null;
    const poll = async (): Promise<LeaseRecord | null> => {
      const lease = await readLease(admin);
      if (lease === null || lease.holder === '' || !isExpected(lease.holder)) return null;
      const isRenewal = previous?.holder === lease.holder && previous.renewTime !== lease.renewTime;
      previous = lease;
      return isRenewal ? lease : null;
    };
    return pollUntil(poll, { what, timeoutMs: renewalTimeoutMs, signal });
  }
}

async function readLease(client: KubeClient): Promise<LeaseRecord | null> {
  const found = await get(client, place);
  return found && leaseRecordFromSpec(found.spec);
}

function creation(holder: string, nowMs: number): Write {
  const spec = {
    ...acquiredBy(holder, nowMs),
    leaseDurationSeconds: demoDurations.leaseDurationMs / 1_000,
  };
  return (client) => create(client, { ...leases, namespace }, { metadata: { name: lockName }, spec });
}

/** A write that takes the lock without a resourceVersion precondition, like a buggy client. */
function theft(holder: string, nowMs: number): Write {
  return (client) => patch(client, place, { spec: acquiredBy(holder, nowMs) });
}

function acquiredBy(holderIdentity: string, nowMs: number): NonNullable<Lease['spec']> {
  return { holderIdentity, acquireTime: formatMicroTime(nowMs), renewTime: formatMicroTime(nowMs) };
}

function candidateHolding(
  { holder }: LeaseRecord,
  candidates: readonly CandidateProcess[],
): CandidateProcess {
  const found = candidates.find(({ identity }) => identity === holder);
  if (found === undefined) throw failure(`\`${holder}\` has taken the lock, but is not a candidate`);
  return found;
}

function isRejectedTheft({ enforcement, wouldBeHolder, dryRun }: ReviewedWrite): boolean {
  return enforcement === 'Deny' && wouldBeHolder === rogueClientName && !dryRun;
}

const isByWebhook = (message: string): boolean => message.includes('denied the request');
const isByStandIn = (message: string): boolean => message.includes(`'${standInPolicyNames.locks}'`);

/**
 * Sends a write that must be rejected, and returns the webhook's message. Null if the stand-in has rejected it or the call has failed. Any
 * other result fails the demo.
 */
async function rejectionOf(
  reason: ViolationReason,
  client: KubeClient,
  write: Write,
): Promise<string | null> {
  try {
    await write(client);
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    const isExpected = error.kind === 'forbidden' && error.message.includes(` ${reason},`);
    if (isExpected && isByWebhook(error.message)) return error.message;
    if (isExpected && isByStandIn(error.message)) return null;
    // On a busy machine, lockwarden can miss the webhook's timeout.
    if (error.message.includes('failed calling webhook')) return null;
    throw failure(`a write should have been rejected as ${reason}, but failed with: ${error.message}`);
  }
  throw failure(`the API server accepted a write that should have been rejected as ${reason}`);
}

/** Fails the demo if lockwarden has rejected a candidate. Candidates print every failed write. */
function requireNoRejections(candidates: readonly CandidateProcess[]): void {
  for (const { identity, events } of candidates) {
    const denied = events.find(({ error = '' }) => isByWebhook(error) || isByStandIn(error));
    if (denied !== undefined) throw failure(`\`${identity}\` was rejected: ${denied.error ?? ''}`);
  }
}

function failure(message: string): LockwardenError {
  return new LockwardenError('ScenarioFailed', message);
}
