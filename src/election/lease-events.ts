/** Records Kubernetes Events about leader changes on the election's Lease, where `kubectl describe lease` shows them. */
import { hostname } from 'node:os';
import type { KubeConnectionConfig } from '../kube-client/client.ts';
import { truncateEventNote } from '../kube-client/event.ts';
import type { EventsApiEvent } from '../kube-client/objects.ts';
import { collectionPath } from '../kube-client/paths.ts';
import { events } from '../kube-client/resources.ts';
import { formatMicroTime } from '../core/locks/recorded-time.ts';
import { responseBodyOf, leaseClientOf, type LeaseClient } from './lease-lock.ts';
import type { ElectionEvent } from './options.ts';

/**
 * The API server's length limit for an Event's `reportingInstance`.
 * SOURCE: pkg/apis/core/validation/events.go of Kubernetes
 */
const instanceLengthMax = 128;
const timeoutMs = 5_000;

/**
 * Returns a function that creates Kubernetes Events, for the elector's option `recordEvent`. The client needs the permission to create
 * `events` of `events.k8s.io` in the namespace of the Lease.
 */
export function leaseEvents(
  api: KubeConnectionConfig | LeaseClient,
): (event: ElectionEvent) => Promise<void> {
  const { client } = leaseClientOf(api, 'leader-election');
  return async ({ type, reason, message, regarding }) => {
    const { namespace, name } = regarding;
    const body: EventsApiEvent = {
      apiVersion: events.apiVersion,
      kind: 'Event',
      metadata: { namespace, generateName: `${name}-` },
      eventTime: formatMicroTime(Date.now()),
      reportingController: 'leader-election',
      reportingInstance: hostname().slice(0, instanceLengthMax),
      action: 'Elect',
      type,
      reason,
      regarding,
      note: truncateEventNote(message),
    };
    const path = collectionPath({ ...events, namespace });
    await responseBodyOf(client, { method: 'POST', path, body, timeoutMs });
  };
}
