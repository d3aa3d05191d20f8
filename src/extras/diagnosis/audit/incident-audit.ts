/**
 * Collects evidence from an audit log on why leaders lost their locks: writes to locks, failed requests, and deleted pods and workloads.
 * The events must come in time order. It never throws.
 */
import { hasRecordInAnnotation } from '../../../core/lock.ts';
import { asText } from '../../../general/json.ts';
import { parseTimestampMs } from '../../../core/locks/recorded-time.ts';
import { workloadKindOfResource } from '../../../kube-client/workload-resources.ts';
import { AuditEvidenceCollector, type AuditedTiming } from './audited-locks.ts';
import type { DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import type { AuditEvent } from '../../audit-logs/audit-check.ts';
import { auditedKindOf, auditedWritesOf, isDryRun } from '../../audit-logs/audit-event.ts';
import { auditedClientOf, AuditHistories, locksMax, stageLatencyMs } from '../../audit-logs/audit-history.ts';
import { workloadKey } from '../../../kube-client/pod-workloads.ts';

export class IncidentAudit {
  readonly locks: AuditEvidenceCollector;
  /** The locks of which the log lacks some writes, such as those that went to another API server. */
  readonly incomplete = new Set<string>();
  readonly #history: AuditHistories;
  #lastMs = 0;

  constructor(ownNamespace: string, history = new AuditHistories()) {
    this.#history = history;
    this.locks = new AuditEvidenceCollector(ownNamespace);
  }

  read(event: AuditEvent): void {
    const { stageTimestamp, requestReceivedTimestamp, responseStatus, objectRef } = event;
    const doneMs = parseTimestampMs(stageTimestamp || requestReceivedTimestamp) ?? 0;
    const status = responseStatus.code;
    if (doneMs <= 0 || status === null || isDryRun(event)) return;
    this.#lastMs = Math.max(this.#lastMs, doneMs);
    if (status >= 400) this.#failed(event, status, doneMs);
    else if (objectRef.resource === 'pods') this.#podDeleted(event, doneMs);
    else if (objectRef.apiGroup === 'apps') this.#workloadChanged(event, doneMs);
    else if (typeof auditedWritesOf(event) !== 'string') this.#wrote(event, doneMs);
  }

  /** The collected evidence. Call it at the log's end. `endMs` is the time of its last event of any kind. */
  evidence(endMs = 0): DiagnosisEvidence {
    return this.locks.evidence(Math.max(this.#lastMs, endMs));
  }

  #wrote(event: AuditEvent, doneMs: number): void {
    const steps = this.#history.read(event);
    // The Leases of nodes and API servers are no elections, but show that the API server worked then.
    if (steps.length > 0 || auditedKindOf(event) === 'Lease') this.locks.stored(timesOf(event, doneMs));
    for (const { followed, write } of steps) {
      if (!write.isNext && this.incomplete.size < locksMax) this.incomplete.add(followed.key);
      this.locks.wrote(followed, write);
    }
  }

  #failed(event: AuditEvent, status: number, doneMs: number): void {
    const kind = auditedKindOf(event);
    const verb = event.verb;
    const { namespace } = event.objectRef;
    const name = event.objectRef.name || asText(event.requestObject?.metadata?.name);
    if (kind === null || namespace === '' || name === '') return;
    if (!['get', 'create', 'update', 'patch'].includes(verb)) return;
    const lock = { kind, namespace, name };
    if (hasRecordInAnnotation(kind) && !this.locks.follows(lock)) return;
    const message = event.responseStatus.message || asText(event.responseObject?.message);
    const sentHolder = asText(event.requestObject?.spec?.holderIdentity);
    const request = { lock, client: auditedClientOf(event), isRead: verb === 'get', sentHolder };
    this.locks.failed({ ...request, ...timesOf(event, doneMs), status, message });
  }

  #podDeleted(event: AuditEvent, atMs: number): void {
    const verb = event.verb;
    const subresource = event.objectRef.subresource;
    const isEviction = verb === 'create' && subresource === 'eviction';
    const pod = `${event.objectRef.namespace}/${event.objectRef.name}`;
    if (isEviction || verb === 'delete') this.locks.podDeleted(pod, isEviction ? 'Evicted' : '', atMs);
  }

  #workloadChanged(event: AuditEvent, atMs: number): void {
    const { resource, namespace, name } = event.objectRef;
    const kind = workloadKindOfResource(resource);
    if (kind === null) return;
    const workload = workloadKey(namespace, { kind, name });
    const isCreated = event.verb === 'create' || event.responseStatus.code === 201;
    if (isCreated || event.verb === 'delete') this.locks.workloadChanged(workload, !isCreated, atMs);
  }
}

const noneSpent = { queue: 0, webhooks: 0, etcd: 0 };

function timesOf(event: AuditEvent, doneMs: number): AuditedTiming {
  const arrivedMs = parseTimestampMs(event.requestReceivedTimestamp) ?? doneMs;
  const isSlow = 'apiserver.latency.k8s.io/total' in event.annotations || event.responseStatus.code === 504;
  if (!isSlow) return { arrivedMs, doneMs, spentMs: noneSpent };
  const queue = stageLatencyMs(event, 'apf-queue-wait');
  const etcd = stageLatencyMs(event, 'etcd');
  const webhooks = stageLatencyMs(event, 'validating-webhook') + stageLatencyMs(event, 'mutating-webhook');
  return { arrivedMs, doneMs, spentMs: { queue, webhooks, etcd } };
}
