/** Recognises the requests of policy tests in an audit log, by the annotation with which the webhook has answered them. */
import { asText } from '../../core/locks/json.ts';
import { policyTestAuditAnnotationKey } from '../../enforcement/judge/handler.ts';
import { lockKindOfAuditEvent } from './audit-event.ts';
import type { AuditEvent } from './audit-check.ts';

/** The API server puts the webhook's name before each key. */
const ofWebhook = '.lockwarden.dev/';
const markEnd = ofWebhook + policyTestAuditAnnotationKey;

export class PolicyTestRequestDetector {
  /** When the mark of each tested lock expires, in Unix milliseconds. Renewals do not reach the webhook, so they have no annotation. */
  readonly #untilMs = new Map<string, number>();

  /** Takes every event, in the order of time. */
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
    // The test is over once the lock is created or checked without its mark.
    const isOver =
      (event.verb === 'create' && event.stage === 'ResponseComplete') ||
      annotations.some((key) => key.includes(ofWebhook));
    if (!isOver && Date.parse(event.stageTimestamp) < (this.#untilMs.get(lock) ?? 0)) return true;
    this.#untilMs.delete(lock);
    return false;
  }
}
