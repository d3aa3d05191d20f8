/**
 * Collects the evidence of lost locks from the events of an audit log, which must come in time order. Unlike a watch, it shows the
 * requests that failed. Never throws.
 */
import { isOfOnePod, podOf } from '../core/identity.ts';
import { describeLock, type LockRef } from '../core/lock.ts';
import { seconds } from '../core/message.ts';
import { recordOf } from '../core/stamps.ts';
import { Contact } from '../diagnosis/contact.ts';
import { lossOf, noEvidence, textMax, type Evidence, type FactOf, type Loss } from '../diagnosis/evidence.ts';
import { mayElect } from '../diagnosis/elections.ts';
import { errorKindOf } from '../diagnosis/failure.ts';
import { usualGraceMs } from '../diagnosis/pod-facts.ts';
import { usualLeaseMs } from '../diagnosis/circumstances.ts';
import {
  afterWrite,
  endedAs,
  isOutsider,
  lateAfterMs,
  vacancyOf,
  type Tenure,
  type TenureWrite,
} from '../diagnosis/tenure.ts';
import { at, listAt, textAt, type JsonObject } from '../locks/json.ts';
import { printable } from '../print/text.ts';
import { setNewest } from '../records/lru.ts';
import { readAuditEvent, type LoggedWrite } from './audit-event.ts';
import { stateAfter, type KnownState } from './seen-write.ts';

type Failure = FactOf<'failed'>;

interface Client {
  readonly pod: string | null;
  readonly user: string;
  /** Its address and user agent, which is all that is known of a request whose token was not accepted. */
  readonly origin: string;
}

interface Followed {
  tenure: Tenure | null;
  known: KnownState | null;
  /** The requester of the last write for the holder. */
  writer: Client | null;
  /** The log has no objects, so the writer stands for the holder. */
  isBlind: boolean;
  /** When the lock was last written without its object in the log; 0: never. */
  blindMs: number;
  /** The failed requests since the last write. */
  failures: Failure[];
}

/** LIMIT: as many locks as `replay` follows, and more losses and failures than anybody reads. */
const [locksMax, foundMax] = [20_000, 50_000];
/** LIMIT: more than a leader and a few candidates make within a lease. After them, only the latest is kept. */
const failuresMax = 60;
/** LIMIT: client-go gives up after this share of its lease, with its default settings. */
const deadlineShare = 2 / 3;
/** LIMIT: two leaders may stop together by chance, or with their node. */
const silentLeadersMin = 3;
/** LIMIT: the shortest outage that costs a usual leader its lock is twice as long. */
const holeMinMs = 5_000;
/** LIMIT: more than lockwarden's own timeout, and less than the five seconds that client-go waits. */
const slowWebhookMs = 3_000;

const kinds: Readonly<Partial<Record<string, LockRef['kind']>>> = {
  leases: 'Lease',
  configmaps: 'ConfigMap',
  endpoints: 'Endpoints',
};

export class IncidentAudit {
  readonly #evidence = noEvidence();
  readonly #followed = new Map<string, Followed>();
  /** The pods that have written a lock. The deletions of all others are of no interest. */
  readonly #writers = new Map<string, true>();
  readonly #contact = new Contact({ isAudited: true, periodsMax: 100_000 });
  readonly #ownNamespace: string;
  #lastMs = 0;
  /** When a webhook last refused or failed. It may stop all writes while the API server works. */
  #admissionMs = 0;

  constructor(ownNamespace: string) {
    this.#ownNamespace = ownNamespace;
  }

  /** Sentences about what the log could not show of the locks that are asked about. */
  caveatsFor(isWanted: (lock: string) => boolean): readonly string[] {
    const followed = [...this.#followed].filter(([key]) => isWanted(key)).map(([, each]) => each);
    const isMissing = followed.length === 0 && !this.#evidence.losses.some(({ lock }) => isWanted(lock));
    const advice =
      this.#followed.size === 0 ? 'a lock: check its policy' : 'such a lock: check the name, and -n';
    return [
      isMissing && `the audit log has no request for ${advice}`,
      followed.some(({ blindMs }) => blindMs > 0) &&
        'the audit log has Leases without their content, so it shows only renewals that failed: log them at the level RequestResponse',
      this.#isFull && 'the audit log has too many incidents, and its end was not read: give a shorter one',
    ].filter((each) => each !== false);
  }

  get #isFull(): boolean {
    return this.#evidence.losses.length + this.#evidence.facts.length >= foundMax;
  }

  read(event: JsonObject): void {
    const doneMs = Date.parse(textAt(event, 'stageTimestamp') || textAt(event, 'requestReceivedTimestamp'));
    const status = Number(at(event, 'responseStatus', 'code') ?? NaN);
    if (!(doneMs > 0) || Number.isNaN(status) || this.#isFull) return;
    if (/[?&]dryRun=All/.test(textAt(event, 'requestURI'))) return;
    this.#lastMs = Math.max(this.#lastMs, doneMs);
    if (status >= 400) this.#failed(event, status, doneMs);
    else if (textAt(event, 'objectRef', 'resource') === 'pods') this.#podDeleted(event, doneMs);
    else {
      const writes = readAuditEvent(event);
      if (typeof writes !== 'string') for (const write of writes) this.#wrote(write, clientOf(event));
    }
  }

  /** Ends the log. `endMs` is the time of its last event of any kind. */
  evidence(endMs = 0): Evidence {
    this.#lastMs = Math.max(this.#lastMs, endMs);
    const { losses, facts } = this.#evidence;
    for (const [key, followed] of this.#followed) {
      const loss = this.#lossAtEnd(key, followed);
      if (loss === null) continue;
      losses.push(loss);
      facts.push(...followed.failures);
    }
    return { ...this.#evidence, facts: facts.concat(this.#contact.facts()) };
  }

  #lossAtEnd(key: string, { tenure, failures, isBlind, blindMs }: Followed): Loss | null {
    if (tenure === null) return blockedLoss(key, failures);
    const vacancy = blindMs >= tenure.renewedMs ? null : vacancyOf(key, tenure, this.#lastMs);
    if (vacancy !== null) return vacancy;
    const failingMs = (failures.findLast(({ isHolder }) => isHolder)?.atMs ?? 0) - tenure.renewedMs;
    return failingMs >= deadlineShare * tenure.leaseMs
      ? blinded(endedAs(key, tenure, 'failing'), isBlind)
      : null;
  }

  #open(lock: LockRef): Followed {
    const key = describeLock(lock);
    const followed = this.#followed.get(key) ?? {
      tenure: null,
      known: null,
      writer: null,
      isBlind: false,
      blindMs: 0,
      failures: [],
    };
    setNewest(this.#followed, key, followed, locksMax);
    return followed;
  }

  #wrote(write: LoggedWrite, client: Client): void {
    const { lock, storedAt: atMs } = write;
    if (lock === null || lock.name === '') return;
    const key = describeLock(lock);
    const before = this.#followed.get(key);
    const known = write.shows === 'nothing' ? null : stateAfter(write, before?.known ?? null);
    if (lock.kind !== 'Lease' && before === undefined && recordOf(known?.state ?? null) === null) return;
    this.#served(atMs);
    if (!mayElect(lock, this.#ownNamespace)) return;
    const followed = this.#open(lock);
    if (client.pod !== null) setNewest(this.#writers, client.pod, true, locksMax);
    if (write.shows === 'deleted' && !isSameClient(followed.writer, client)) {
      this.#followed.delete(key);
      return;
    }
    const isBlind = write.shows === 'nothing';
    if (isBlind) followed.blindMs = atMs;
    // Somebody else's write may be a mere label. The next object will show whether the term has ended.
    if (isBlind && !followed.isBlind && followed.tenure !== null && !isSameClient(followed.writer, client)) {
      followed.known = null;
      return;
    }
    // Without objects, the writer stands for the holder, so a change of the audit level would look like a change of holder.
    const comparable = isBlind === followed.isBlind ? followed.tenure : null;
    const { tenure, loss } = afterWrite(key, comparable, tenureWriteOf(write, known, followed, client));
    const isUnblocked = followed.tenure === null && followed.failures.some(({ pod }) => pod === client.pod);
    const blocked = isUnblocked ? blockedLoss(key, followed.failures) : null;
    const found = blocked === null ? loss : { ...blocked, next: { holder: tenure?.holder ?? null, atMs } };
    if (found !== null) this.#evidence.losses.push(blinded(found, isBlind));
    if (tenure?.release == null) {
      if (found !== null) this.#evidence.facts.push(...followed.failures);
      Object.assign(followed, { failures: [], writer: client });
    }
    Object.assign(followed, { tenure, known, isBlind });
  }

  /** A write was stored. If it is the first for a while, and several leaders were due meanwhile, the API server was away. */
  #served(atMs: number): void {
    const lastMs = this.#contact.servedMs ?? atMs;
    if (atMs - lastMs >= holeMinMs && this.#admissionMs < lastMs) {
      const silent = new Set<string>();
      for (const { tenure } of this.#followed.values()) {
        if (tenure?.release !== null || tenure.gapsMs.length === 0) continue;
        const lateMs = tenure.renewedMs + lateAfterMs(tenure);
        if (lateMs > lastMs && lateMs < atMs) silent.add(tenure.pod ?? tenure.holder);
      }
      if (silent.size >= silentLeadersMin) this.#contact.failed(atMs);
    }
    this.#contact.served(atMs);
  }

  #failed(event: JsonObject, status: number, atMs: number): void {
    const [kind, verb] = [kinds[textAt(event, 'objectRef', 'resource')], textAt(event, 'verb')];
    const namespace = textAt(event, 'objectRef', 'namespace');
    const name = textAt(event, 'objectRef', 'name') || textAt(event, 'requestObject', 'metadata', 'name');
    if (
      kind === undefined ||
      namespace === '' ||
      name === '' ||
      !['get', 'create', 'update', 'patch'].includes(verb)
    )
      return;
    const lock = { kind, namespace, name };
    const said = textAt(event, 'responseStatus', 'message') || textAt(event, 'responseObject', 'message');
    const webhookMs = webhookMsOf(event);
    const error = webhookMs === null ? errorKindOf(said, status) : 'admission';
    if (error === null || isOutsider(textAt(event, 'userAgent')) || !mayElect(lock, this.#ownNamespace))
      return;
    if (kind !== 'Lease' && !this.#followed.has(describeLock(lock))) return;
    if (error === 'admission') this.#admissionMs = atMs;
    const { failures, writer, tenure } = this.#open(lock);
    const client = clientOf(event);
    const sentHolder = textAt(event, 'requestObject', 'spec', 'holderIdentity');
    const isHolder =
      isSameClient(writer, client) &&
      (sentHolder === '' || sentHolder === tenure?.holder || client.pod !== null);
    const how = { isHolder, isRead: verb === 'get', isAudited: true, error };
    const message = printable(
      `${status} ${said}${webhookMs === null ? '' : ` (webhooks took ${seconds(webhookMs)})`}`.trim(),
      textMax,
    );
    failures[Math.min(failures.length, failuresMax)] = {
      kind: 'failed',
      atMs,
      lock: describeLock(lock),
      pod: client.pod,
      ...how,
      message,
    };
  }

  #podDeleted(event: JsonObject, fromMs: number): void {
    const [verb, subresource] = [textAt(event, 'verb'), textAt(event, 'objectRef', 'subresource')];
    const isEviction = verb === 'create' && subresource === 'eviction';
    const pod = `${textAt(event, 'objectRef', 'namespace')}/${textAt(event, 'objectRef', 'name')}`;
    if (!isEviction && verb !== 'delete') return;
    if (!this.#writers.has(pod)) return;
    const reason = isEviction ? 'Evicted' : '';
    this.#evidence.facts.push({ kind: 'deleted', pod, reason, fromMs, toMs: fromMs + usualGraceMs });
  }
}

function tenureWriteOf(
  write: LoggedWrite,
  after: KnownState | null,
  { known: before, writer }: Followed,
  client: Client,
): TenureWrite {
  const common = { atMs: write.storedAt, acquiredMs: null, isClockOff: false, by: 'holder' } as const;
  if (write.shows === 'nothing') {
    const record = { holder: client.pod ?? client.user, leaseDurationMs: usualLeaseMs };
    return { ...common, record, isNext: true, pod: client.pod };
  }
  const record = recordOf(after?.state ?? null) ?? { holder: null, leaseDurationMs: null };
  const { basedOn = '', agent = '', requester } = write.request ?? {};
  const version = before?.isSent === false ? textAt(before.object, 'metadata', 'resourceVersion') : '';
  const pod = requester === undefined ? null : podOf(requester);
  return {
    ...common,
    record,
    // The log of one API server lacks the writes that went to another.
    isNext: basedOn === '' || version === '' || basedOn === version,
    by: isSameClient(writer, client) ? 'holder' : isOutsider(agent) ? 'outsider' : 'stranger',
    pod: pod !== null && isOfOnePod(record.holder ?? '', pod) ? client.pod : null,
  };
}

/** Without objects, a release looks like a renewal and the lease is not known. Only the failures of the last writer tell something. */
function blinded(loss: Loss, isBlind: boolean): Loss {
  if (!isBlind || loss.ending === 'blocked') return loss;
  return {
    ...loss,
    ending: loss.next?.holder === loss.holder ? 'paused' : 'failing',
    leaseMs: null,
    isElection: false,
  };
}

/** A lock that nobody was seen to hold, and that a candidate was refused more than once. */
function blockedLoss(lock: string, failures: readonly Failure[]): Loss | null {
  const [first, second] = failures.filter(({ error }) => error === 'forbidden' || error === 'admission');
  if (first === undefined || second === undefined) return null;
  return lossOf({ lock, ending: 'blocked', atMs: first.atMs, pod: first.pod });
}

/**
 * The time that webhooks took of a request that timed out, if that was seconds. A client that gives up first never learns their error.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/endpoints/request/webhook_duration.go
 */
function webhookMsOf(event: JsonObject): number | null {
  const ms = ['validating', 'mutating']
    .map((kind) => textAt(event, 'annotations', `apiserver.latency.k8s.io/${kind}-webhook`))
    .reduce((sum, text) => sum + 1_000 * Number(/^([\d.]+)s$/.exec(text)?.[1] ?? 0), 0);
  return at(event, 'responseStatus', 'code') === 504 && ms >= slowWebhookMs ? ms : null;
}

function clientOf(event: JsonObject): Client {
  const user = at(event, 'impersonatedUser') ?? at(event, 'user');
  const name = textAt(user, 'username');
  const [pod] = listAt(user, 'extra', 'authentication.kubernetes.io/pod-name');
  const namespace = /^system:serviceaccount:([^:]+):/.exec(name)?.[1];
  return {
    pod: typeof pod === 'string' && namespace !== undefined ? `${namespace}/${pod}` : null,
    user: name,
    origin: `${JSON.stringify(listAt(event, 'sourceIPs')[0] ?? '')} ${textAt(event, 'userAgent')}`,
  };
}

function isSameClient(writer: Client | null, client: Client): boolean {
  if (writer === null) return false;
  if (client.pod !== null || (writer.pod !== null && client.user !== '')) return client.pod === writer.pod;
  return client.origin === writer.origin && (client.user === '' || client.user === writer.user);
}
