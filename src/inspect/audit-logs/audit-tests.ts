/**
 * Recognises the requests that `lockwarden test --cluster` has made in an audit log, so that reports can skip those deliberate thefts. The
 * webhook marks such requests with an audit annotation.
 */
import { asText } from '../../core/locks/json.ts';
import { policyTestAuditAnnotationKey } from '../../webhook/judge/handler.ts';
import { lockKindOfAuditEvent } from './audit-event.ts';
import type { AuditEvent } from './audit-check.ts';

/** Part of the key of each of lockwarden's audit annotations, because the API server prefixes those keys with the webhook's name. */
const ofWebhook = '.lockwarden.dev/';
const markEnd = ofWebhook + policyTestAuditAnnotationKey;

export class PolicyTestRequestDetector {
  /**
   * For each lock that a policy test uses, the time until which its writes belong to the test, in Unix milliseconds. It must be remembered,
   * because renewals do not reach the webhook, and so get no audit annotation.
   */
  readonly #untilMs = new Map<string, number>();

  /** Whether an audit event belongs to a policy test. Call it for every event in time order, because it remembers the tested locks. */
  includes(event: AuditEvent): boolean {
    const annotations = Object.keys(event.annotations);
    const mark = annotations.find((key) => key.endsWith(markEnd));
    if ((mark === undefined && this.#untilMs.size === 0) || lockKindOfAuditEvent(event) === null)
      return false;
    const { resource, namespace, name } = event.objectRef;
    const lock = `${resource}/${namespace}/${name}`;
    if (mark !== undefined) {
      this.#untilMs.set(lock, Date.parse(asText(event.annotations[mark])));
      return true;
    }
    // A run of `lockwarden test` is over for a lock once it is created again, or the webhook answers a write without marking it as a test.
    const isOver =
      (event.verb === 'create' && event.stage === 'ResponseComplete') ||
      annotations.some((key) => key.includes(ofWebhook));
    if (!isOver && Date.parse(event.stageTimestamp) < (this.#untilMs.get(lock) ?? 0)) return true;
    this.#untilMs.delete(lock);
    return false;
  }
}
