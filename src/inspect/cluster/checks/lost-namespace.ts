/**
 * Finds the problems after a deletion of lockwarden's namespace, and the steps to recover. The webhook configuration belongs to no
 * namespace, so it stays. Locks whose policy fails closed are then *stranded*: they can get no new leader. Pure.
 */
import type { Namespace, WebhookConfiguration } from '../../../kube-client/objects.ts';
import type { Owner } from '../../../kube-client/owner.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { capitalised, joinWords } from '../../../text/print/words.ts';
import { limiting, type Found } from './answer.ts';
import { nameClosedNamespaces } from './closed-locks.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { foundOrNull } from '../snapshot/object-read.ts';
import {
  namespaceLossOf,
  selectorNamespaceOf,
  type HealthObjects,
  type NamespaceLoss,
} from '../snapshot/own-objects.ts';

/**
 * The advice for locks that fail closed after lockwarden's namespace is lost. It is the one step that works for every kind of installation:
 * a suspension would be stored in the lost namespace, and only a replica applies a changed policy. A sync need not be paused: it brings the
 * configuration back without webhooks.
 */
export const strandedRemedy = (): string =>
  `No suspension works without lockwarden’s namespace. To let leaders be elected again, unprotected until you restore lockwarden, run: ${shellStep`kubectl delete validatingwebhookconfiguration lockwarden`}`;

/** Names the locks that fail closed, and the loss, as a clause. Null if no lock fails closed. */
export function describeStranded(
  configuration: WebhookConfiguration | null,
  loss: NamespaceLoss,
): string | null {
  const closed = nameClosedNamespaces(configuration);
  const own = selectorNamespaceOf(configuration) ?? '';
  return closed && `those in ${closed} fail closed, and lockwarden’s namespace ${own} ${loss}`;
}

/** Like `describeStranded`, for the objects that a command has read. Null also if the namespace of the webhooks exists, or was not read. */
export function strandedIn({
  configuration,
  installations,
  namespace,
  namespaceObject,
}: HealthObjects): string | null {
  const stored = foundOrNull(configuration);
  if (installations?.isRegisteredGone === true) return describeStranded(stored, 'was deleted');
  if (namespaceObject.kind === 'unread' || selectorNamespaceOf(stored) !== namespace) return null;
  const loss = namespaceLossOf(foundOrNull(namespaceObject));
  return loss && describeStranded(stored, loss);
}

/**
 * Reports locks that fail closed for good. It does so before a lease expires, and while replicas still answer, because nothing
 * ends that state by itself.
 * @param lockout the sentence about the locks that have no leader already
 */
export function stranded({ objects, own }: ClusterSnapshot, lockout?: string | null): Found {
  const why = strandedIn(objects);
  if (why === null) return null;
  const when = own.obstacle === null ? ' once lockwarden stops' : '';
  const headline = `${lockout ?? ''} Locks can get no leader${when}: ${why}.`.trim();
  return { headline, remedy: strandedRemedy(), fails: 'always' };
}

/** Reports a namespace that is being deleted. Replicas can create nothing in it, and nobody can stop the deletion. */
export function terminating({ objects, own }: ClusterSnapshot): Found {
  const namespace = foundOrNull(objects.namespaceObject);
  if (namespace?.status?.phase !== 'Terminating' || own.state === 'Elsewhere') return null;
  const clause = `the namespace ${objects.namespace} is being deleted`;
  const waits = describeDeletionWaits(namespace);
  return {
    ...(['Running', 'Suspended', 'Unread'].includes(own.state)
      ? { headline: `${capitalised(clause)}.` }
      : { ...limiting(own.obstacle?.isUnprovable ? 'not known' : 'no', clause), fails: 'always' }),
    why: waits === '' ? clause : `${clause}, but that is held up: ${waits}`,
    remedy: deletionRemedy(namespace, objects.remains?.owner ?? null),
  };
}

/**
 * Reports an installation whose namespace was deleted. That differs from no installation, because the steps for a new user begin with
 * audit-only.
 */
export function namespaceGone({ objects, own }: ClusterSnapshot): Found {
  if (!objects.remains || objects.namespaceObject.kind !== 'missing' || own.state !== 'NotInstalled')
    return null;
  return {
    ...limiting(
      'no',
      `lockwarden is not installed any more, because its namespace ${objects.namespace} was deleted`,
    ),
    remedy: `To restore lockwarden, ${restoreAdvice(objects.remains.owner)}`,
    fails: 'always',
  };
}

/** What holds up the deletion of a namespace, in the words of Kubernetes' namespace controller. Empty if nothing does. */
export function describeDeletionWaits({ metadata, spec, status }: Namespace): string {
  const reported = (status?.conditions ?? []).filter((each) => each.status === 'True');
  // The controller removes its own finalizer `kubernetes` last, and does not report the others.
  const finalizers = [...(spec?.finalizers ?? []), ...(metadata?.finalizers ?? [])].filter(
    (name) => name !== 'kubernetes',
  );
  return [
    ...reported.map(({ type = '', message = '' }) => {
      const apis = failingApisIn({ type, message }).map(({ group, version }) => `${group}/${version}`);
      return apis.length === 0 ? message || type : `an aggregated API does not answer: ${joinWords(apis)}`;
    }),
    ...finalizers.map((name) => `the namespace has the finalizer ${name}`),
  ].join('; ');
}

/**
 * The aggregated APIs that a namespace's condition names as failing. The message lists each failure as `GROUP/VERSION: ERROR`. Only valid
 * names match, because they go into a command.
 */
function failingApisIn({ type, message = '' }: { readonly type?: string; readonly message?: string }) {
  if (type !== 'NamespaceDeletionDiscoveryFailure') return [];
  const found = message.matchAll(/(?<=[:,] )([a-z0-9][a-z0-9.-]*)\/([a-z][a-z0-9-]*)(?=: )/g);
  return [...found].map(([, group = '', version = '']) => ({ group, version }));
}

/** The step while the namespace is Terminating. Removing its finalizer is never advised, because that leaves its objects behind. */
function deletionRemedy(namespace: Namespace, owner: Owner | null): string {
  const apis = (namespace.status?.conditions ?? [])
    .filter((each) => each.status === 'True')
    .flatMap(failingApisIn);
  const then = `until the namespace is gone. To restore lockwarden after that, ${restoreAdvice(owner)}`;
  if (apis.length === 0)
    return describeDeletionWaits(namespace) === ''
      ? `Wait ${then}`
      : `If the deletion stays stuck, remove what it waits for. Then wait ${then}`;
  const names = apis.map(({ group, version }) => `${version}.${group}`);
  return `Repair that aggregated API, or delete its APIService if its program was removed. Kubernetes notices that only at its next attempt, about a minute later, so do not remove the namespace’s finalizer. Wait ${then} To see why the API fails (NotFound means that you need only wait): ${shellStep`kubectl describe apiservice ${names}`}`;
}

/** The step once the namespace is gone, as the end of a sentence. `owner` manages the rest of the installation. */
function restoreAdvice(owner: Owner | null): string {
  if (owner?.name === 'Argo CD' || owner?.name === 'Flux')
    return `let ${owner.name} sync it again, and its namespace too.`;
  // Helm usually keeps the release in the lost namespace, and `helm upgrade` then finds none.
  if (owner?.name === 'Helm')
    return 'install its chart again, with `--create-namespace`, the old release name and your latest values (without auditOnly, if you now enforce). If Helm still lists the release, upgrade it instead.';
  return `${reinstallAdvice()}. The mode was lost with the namespace, so give that command --no-audit-only if the cluster enforced, or else --audit-only.`;
}
