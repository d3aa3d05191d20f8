/** Recognises the deliberate thefts of `lockwarden test --cluster` in an audit log, by an audit annotation of the webhook. */
import { asText } from '../../general/json.ts';
import { testedUntilKey } from '../../webhook/judge/handler.ts';
import { auditedKindOf } from './audit-event.ts';
import type { AuditEvent } from './audit-check.ts';

/** The API server prefixes the keys of audit annotations with the webhook's name. */
const ofWebhook = '.lockwarden.dev/';
const markEnd = ofWebhook + testedUntilKey;

export class PolicyTestRequests {
  /** Until when each lock belongs to a test. Renewals do not reach the webhook, and so get no annotation. */
  readonly #untilMs = new Map<string, number>();

  /** Whether an event belongs to a policy test. Call it for every event, in time order. */
  includes(event: AuditEvent): boolean {
    const annotations = Object.keys(event.annotations);
    const mark = annotations.find((key) => key.endsWith(markEnd));
    if ((mark === undefined && this.#untilMs.size === 0) || auditedKindOf(event) === null) return false;
    const { resource, namespace, name } = event.objectRef;
    const lock = `${resource}/${namespace}/${name}`;
    if (mark !== undefined) {
      this.#untilMs.set(lock, Date.parse(asText(event.annotations[mark])));
      return true;
    }
    // The test is over once the lock is created again, or the webhook answers a write without marking it.
    const isOver =
      (event.verb === 'create' && event.stage === 'ResponseComplete') ||
      annotations.some((key) => key.includes(ofWebhook));
    if (!isOver && Date.parse(event.stageTimestamp) < (this.#untilMs.get(lock) ?? 0)) return true;
    this.#untilMs.delete(lock);
    return false;
  }
}
