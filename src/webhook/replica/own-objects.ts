/** Maps requests for lockwarden's own objects to the tasks that need them, and tells from each response whether the task works. Pure. */
import type { KubeRequest } from '../../kube-client/client.ts';
import { isPermanentRejection, type KubeError } from '../../kube-client/errors.ts';
import { webhookConfigurationName } from '../registration/webhook-configuration.ts';
import { canaryLeaseName } from '../../core/names/canary.ts';
import type { ReplicaTask } from './tasks.ts';
import { textAt } from '../../general/json.ts';
import { quotedHeartbeatOf } from '../heartbeat/frozen-view.ts';
import { heartbeatLeaseName } from '../heartbeat/heartbeat-record.ts';
import {
  summaryConfigMapName,
  bypassesConfigMapName,
  lockoutsConfigMapName,
  confiningBindingNames,
  ownElectionLeaseName,
} from './names.ts';
import { replicasConfigMapName } from './presence.ts';

/**
 * LIMIT: a failure that does not recur within this time is forgotten, because another replica may have taken over the work. Urgent writes
 * time out after ten seconds, and are retried within five.
 */
const urgentMs = 20_000;
/** LIMIT: the same for other requests, which are retried within a minute. */
const patientMs = 70_000;

/**
 * The task that needs each object, by `resource/name`, or by resource alone. Shared facts and fences are not listed: the writer of the
 * facts reports its own failures, and fences report theirs in status conditions.
 */
const tasksByObject = new Map<string, readonly [ReplicaTask, lastsMs: number]>([
  ['secrets', ['Certificates', urgentMs]],
  [`validatingwebhookconfigurations/${webhookConfigurationName}`, ['WebhookConfiguration', urgentMs]],
  [`leases/${ownElectionLeaseName}`, ['Election', urgentMs]],
  [`leases/${heartbeatLeaseName}`, ['Heartbeat', urgentMs]],
  [`leases/${canaryLeaseName}`, ['Canary', urgentMs]],
  [`configmaps/${replicasConfigMapName}`, ['ReplicaReports', urgentMs]],
  [`configmaps/${bypassesConfigMapName}`, ['BypassReports', urgentMs]],
  [`configmaps/${lockoutsConfigMapName}`, ['LockoutReports', patientMs]],
  [`configmaps/${summaryConfigMapName}`, ['Summary', patientMs]],
  ...Object.entries(confiningBindingNames).flatMap(([policy, binding]) => [
    [`validatingadmissionpolicies/${policy}`, ['StandIn', patientMs]] as const,
    [`validatingadmissionpolicybindings/${binding}`, ['StandIn', patientMs]] as const,
  ]),
]);

interface OwnObjectRequest {
  readonly task: ReplicaTask;
  /** The object and the kind of request, such as `leases/lockwarden write`, so that a read that works does not hide a write that fails. */
  readonly part: string;
  readonly lastsMs: number;
}

/** Finds the task that a request serves. Null unless the request is about one of lockwarden's own objects. */
export function classifyOwnRequest(
  { method, path, query = {}, body }: KubeRequest,
  ownNamespace: string,
): OwnObjectRequest | null {
  const segments = path.split('/').slice(path.startsWith('/api/') ? 3 : 4);
  const isNamespaced = segments[0] === 'namespaces';
  if (isNamespaced && segments[1] !== ownNamespace) return null;
  const [resource = '', named] = isNamespaced ? segments.slice(2) : segments;
  const selected = query['fieldSelector']?.replace('metadata.name=', '');
  const object = `${resource}/${named ?? selected ?? textAt(body, 'metadata', 'name')}`;
  const [task, lastsMs = 0] = tasksByObject.get(object) ?? tasksByObject.get(resource) ?? [];
  if (task === undefined) return null;
  if (method !== 'GET') return { task, part: `${object} ${'dryRun' in query ? 'try' : 'write'}`, lastsMs };
  const readVerb = named === undefined ? 'list' : 'get';
  const verb = 'watch' in query ? 'watch' : readVerb;
  return { task, part: `${object} ${verb}`, lastsMs: patientMs };
}

const byOwnWebhook = /^[^"]*webhook "[^"]*\.lockwarden\.dev"/u;

/** Whether an admission policy, or a webhook other than lockwarden's, has blocked the request. */
export function isBlockedByOthers(message: string): boolean {
  return /denied (?:the )?request|failed calling webhook/u.test(message) && !byOwnWebhook.test(message);
}

/** Whether a response shows that the task works or fails; null if it shows neither, as with a conflict. `error` is null after a success. */
export function ownRequestOutcomeOf(
  { method, path, query = {} }: KubeRequest,
  error: KubeError | null,
): 'worked' | 'failed' | null {
  // The canary reports rejections and failed calls of lockwarden's own webhook separately.
  if (error === null || byOwnWebhook.test(error.message)) return 'worked';
  // This rejection is the stand-in's answer when a replica asks which heartbeat it sees.
  if (quotedHeartbeatOf(error.message) !== null) return 'worked';
  if (error.kind === 'not-found' && method !== 'POST') return method === 'GET' ? 'worked' : null;
  // Replicas deliberately may not create the webhook configuration and the stand-in, so that an administrator can turn lockwarden off by
  // deleting those.
  if (error.missing?.verb === 'create' && !path.includes('/namespaces/')) return null;
  if (isPermanentRejection(error) || isBlockedByOthers(error.message)) return 'failed';
  const isWrite = method !== 'GET' && !('dryRun' in query);
  return isWrite && ['server-error', 'timeout', 'throttled'].includes(error.kind) ? 'failed' : null;
}
