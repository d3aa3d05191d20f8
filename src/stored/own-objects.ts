/** The objects that replicas keep, and what the outcome of a request says about keeping one. Pure. */
import type { KubeRequest } from '../api-server/client.ts';
import { isPermanentRejection, type KubeError } from '../api-server/errors.ts';
import { configurationName } from '../enforcement/cel/webhook-configuration.ts';
import { canaryLeaseName } from '../core/canary.ts';
import type { ReplicaTask } from '../enforcement/claims/failures.ts';
import { lockoutsConfigMapName } from '../enforcement/judge/lockout.ts';
import { textAt } from '../core/locks/json.ts';
import { heartbeatRenewTimeInRejection } from '../enforcement/stand-in/frozen-view.ts';
import { heartbeatLeaseName, standInNames } from '../enforcement/stand-in/policies.ts';
import { webhookBypassesConfigMapName } from './bypasses.ts';
import { ownElectionLeaseName } from './names.ts';
import { replicasConfigMapName } from './presence.ts';
import { summaryConfigMapName } from './summary.ts';

/**
 * LIMIT: a failure ends if it is not repeated in this time, because another replica may have taken over the work. Urgent writes time out
 * after ten seconds, and are retried within five. Other requests are retried within a minute.
 */
const [urgentMs, patientMs] = [20_000, 70_000];

/**
 * The task that each of lockwarden's own objects belongs to, by `resource/name` or by resource alone. Shared facts report their failures
 * themselves, and fences in their conditions.
 */
const objects = new Map<string, readonly [ReplicaTask, lastsMs: number]>([
  ['secrets', ['Certificates', urgentMs]],
  [`validatingwebhookconfigurations/${configurationName}`, ['WebhookConfiguration', urgentMs]],
  [`leases/${ownElectionLeaseName}`, ['Election', urgentMs]],
  [`leases/${heartbeatLeaseName}`, ['Heartbeat', urgentMs]],
  [`leases/${canaryLeaseName}`, ['Canary', urgentMs]],
  [`configmaps/${replicasConfigMapName}`, ['ReplicaReports', urgentMs]],
  [`configmaps/${webhookBypassesConfigMapName}`, ['BypassReports', urgentMs]],
  [`configmaps/${lockoutsConfigMapName}`, ['LockoutReports', patientMs]],
  [`configmaps/${summaryConfigMapName}`, ['Summary', patientMs]],
  ...['validatingadmissionpolicies', 'validatingadmissionpolicybindings'].flatMap((resource) =>
    Object.values(standInNames).map((name) => [`${resource}/${name}`, ['StandIn', patientMs]] as const),
  ),
]);

export interface OwnObjectRequest {
  readonly task: ReplicaTask;
  /** Names the object and the kind of request, so that a read that works does not hide a write that fails. */
  readonly part: string;
  readonly lastsMs: number;
}

/** The task that a request belongs to. Null unless the request is about one of lockwarden's own objects. */
export function classifyOwnObjectRequest(
  { method, path, query = {}, body }: KubeRequest,
  ownNamespace: string,
): OwnObjectRequest | null {
  const steps = path.split('/').slice(path.startsWith('/api/') ? 3 : 4);
  const isNamespaced = steps[0] === 'namespaces';
  if (isNamespaced && steps[1] !== ownNamespace) return null;
  const [resource = '', named] = isNamespaced ? steps.slice(2) : steps;
  const selected = query['fieldSelector']?.replace('metadata.name=', '');
  const object = `${resource}/${named ?? selected ?? textAt(body, 'metadata', 'name')}`;
  const [task, lastsMs = 0] = objects.get(object) ?? objects.get(resource) ?? [];
  if (task === undefined) return null;
  if (method !== 'GET') return { task, part: `${object} ${'dryRun' in query ? 'try' : 'write'}`, lastsMs };
  const verb = 'watch' in query ? 'watch' : named === undefined ? 'list' : 'get';
  return { task, part: `${object} ${verb}`, lastsMs: patientMs };
}

const byOwnWebhook = /^[^"]*webhook "[^"]*\.lockwarden\.dev"/u;

/** Whether an admission rule or a webhook of somebody else has stopped a request. */
export function isRejectedByOtherAdmission(message: string): boolean {
  return /denied (?:the )?request|failed calling webhook/u.test(message) && !byOwnWebhook.test(message);
}

/**
 * Whether a request shows that its task works or fails. `error` is null after a success. The result is null if the error says nothing about
 * the object, as after a lost race.
 */
export function requestOutcomeOf(
  { method, path, query = {} }: KubeRequest,
  error: KubeError | null,
): 'worked' | 'failed' | null {
  // The canary's prober reports the answers of lockwarden's own webhook, and failed calls of it, so they are no failure here.
  if (error === null || byOwnWebhook.test(error.message)) return 'worked';
  // The stand-in answers the question about its heartbeat by rejecting the dry run.
  if (heartbeatRenewTimeInRejection(error.message) !== null) return 'worked';
  if (error.kind === 'not-found' && method !== 'POST') return method === 'GET' ? 'worked' : null;
  // Replicas lack the permission to create admission rules on purpose: an administrator deletes them to turn lockwarden off.
  if (error.missing?.verb === 'create' && !path.includes('/namespaces/')) return null;
  if (isPermanentRejection(error) || isRejectedByOtherAdmission(error.message)) return 'failed';
  const isWrite = method !== 'GET' && !('dryRun' in query);
  return isWrite && ['server-error', 'timeout', 'throttled'].includes(error.kind) ? 'failed' : null;
}
