/**
 * While lockwarden is suspended, it rejects nothing: in the whole cluster, or in one namespace. This file has the RoleBinding that stores a
 * suspension, and its effect on decisions. Pure.
 */
import { hash } from 'node:crypto';
import type { EventContent } from '../../kube-client/event.ts';
import type { Role, RoleBinding } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { roleBindings } from '../../kube-client/resources.ts';
import {
  scopeSuspendedBy,
  suspensionName,
  suspensionNameFor,
  suspensionRbacRule,
} from '../registration/suspension.ts';
import { quoteUntrustedText } from '../../core/message.ts';
import type { Step } from '../../core/step.ts';
import type { Settings } from '../../core/settings.ts';
import { parseTimestampMs, formatMetaV1Time } from '../../core/locks/recorded-time.ts';
import { printable } from '../../text/print/text.ts';

/**
 * Who has suspended lockwarden, why, and for how long. The texts are safe to print. Times are by the API server's clock, in the form
 * `2026-01-02T03:04:05Z`.
 */
export interface Suspension {
  /** The one namespace that is suspended. Absent if the whole cluster is. */
  readonly namespace?: string | undefined;
  /** Who suspended lockwarden, as far as the RoleBinding says. */
  readonly by: string;
  readonly reason: string;
  readonly since: string;
  /** When the suspension ends, or null if it lasts until `lockwarden resume`. */
  readonly until: string | null;
  /** The text of the annotation for `until`, if it is no time. `until` is then null. */
  readonly unreadableUntil?: string | undefined;
}

/** The suspensions of single namespaces, by namespace. */
export type NamespaceSuspensions = ReadonlyMap<string, Suspension>;

export function byNamespace(suspensions: readonly Suspension[]): NamespaceSuspensions {
  return new Map(
    suspensions.flatMap((each) => (each.namespace === undefined ? [] : [[each.namespace, each]])),
  );
}

/** The suspensions that are in force. */
export interface Suspensions {
  /** That of the whole cluster. */
  readonly suspension: Suspension | null;
  readonly suspendedNamespaces: NamespaceSuspensions;
}

/** The suspension that lets a namespace's writes pass: that of the cluster, or its own. */
export function suspensionIn(
  { suspension, suspendedNamespaces }: Suspensions,
  namespace: string,
): Suspension | null {
  return suspension ?? suspendedNamespaces.get(namespace) ?? null;
}

const rbac = 'rbac.authorization.k8s.io';
const keys = { by: 'lockwarden.dev/by', reason: 'lockwarden.dev/reason', until: 'lockwarden.dev/until' };

/** LIMIT: user name and reason must both fit into the note of one Event. */
export const suspensionTextLengthMax = 256;

/** LIMIT: twice the length of a time, so that it fits into that note too. */
const unreadableUntilLengthMax = 40;

const bindingType = { apiVersion: roleBindings.apiVersion, kind: 'RoleBinding' };

/** Where `lockwarden suspend` stores the suspension of a namespace, or else that of the cluster. */
export function suspensionPlace(ownNamespace: string, namespace?: string): ObjectLocation<RoleBinding> {
  return { ...roleBindings, namespace: ownNamespace, name: suspensionNameFor(namespace) };
}

/** The Role that a suspension binds. The manifests install it, and it has no effect until it is bound. */
export const suspensionRole: Role = {
  metadata: { name: suspensionName },
  rules: [suspensionRbacRule],
};

/**
 * Builds the RoleBinding that suspends lockwarden. It has none of the labels by which Helm, Argo CD and Flux recognise their objects, so
 * they leave it alone.
 */
export function suspensionRoleBinding(
  ownNamespace: string,
  { namespace, by, reason, until }: Omit<Suspension, 'since'>,
): RoleBinding {
  const name = suspensionNameFor(namespace);
  const annotations = {
    [keys.by]: by,
    [keys.reason]: reason,
    ...(until !== null && { [keys.until]: until }),
  };
  return {
    ...bindingType,
    metadata: { name, namespace: ownNamespace, annotations },
    roleRef: { apiGroup: rbac, kind: 'Role', name: suspensionName },
    subjects: [{ kind: 'ServiceAccount', name, namespace: ownNamespace }],
  };
}

/** A suspension, and the RoleBinding that stores it. */
export interface StoredSuspension {
  readonly suspension: Suspension;
  readonly binding: RoleBinding;
}

/** The suspensions that a RoleBinding in lockwarden's namespace stores. Each of its subjects may be one. */
export function suspensionsStoredIn(binding: RoleBinding): readonly StoredSuspension[] {
  const scopes = (binding.subjects ?? []).flatMap((subject) => scopeSuspendedBy(binding, subject) ?? []);
  return scopes.map((scope) => ({ suspension: { ...scope, ...readTerms(binding) }, binding }));
}

/** One suspension for each namespace. The key of the whole cluster is `undefined`. */
export type SuspensionsInForce = ReadonlyMap<string | undefined, StoredSuspension>;

/** Chooses the suspensions that count. If several RoleBindings suspend the same, it is the one that ends last. */
export function suspensionsInForce(stored: readonly StoredSuspension[]): SuspensionsInForce {
  const inForce = new Map<string | undefined, StoredSuspension>();
  for (const each of stored) {
    const other = inForce.get(each.suspension.namespace);
    if (other === undefined || outlasts(each, other)) inForce.set(each.suspension.namespace, each);
  }
  return inForce;
}

/** Of two that end together, the name decides, so that all readers choose the same. */
function outlasts(a: StoredSuspension, b: StoredSuspension): boolean {
  if (a.suspension.until !== b.suspension.until) return endMsOf(a.suspension) > endMsOf(b.suspension);
  return (a.binding.metadata?.name ?? '') < (b.binding.metadata?.name ?? '');
}

/** When a suspension ends, in Unix milliseconds. Infinity if it lasts until somebody resumes. */
export function endMsOf({ until }: Suspension): number {
  return until === null ? Infinity : Date.parse(until);
}

/** Reads who has suspended, why, and until when. No annotation is required, because the RoleBinding may have been typed in a hurry. */
function readTerms({ metadata }: RoleBinding): Suspension {
  const annotation = (key: string): string => metadata?.annotations?.[key] ?? '';
  // The API server writes `unknown` for a request that names no field manager.
  const manager = metadata?.managedFields?.[0]?.manager ?? 'unknown';
  const somebody = manager === 'unknown' || manager === '' ? 'somebody' : `a user of ${manager}`;
  const untilMs = parseTimestampMs(annotation(keys.until));
  const isUntilUnreadable = untilMs === null && metadata?.annotations?.[keys.until] !== undefined;
  return {
    by: printable(annotation(keys.by) || somebody, suspensionTextLengthMax),
    reason: printable(annotation(keys.reason) || 'no reason given', suspensionTextLengthMax),
    since: metadata?.creationTimestamp ?? '',
    until: untilMs === null ? null : formatMetaV1Time(untilMs),
    ...(isUntilUnreadable && {
      unreadableUntil: printable(annotation(keys.until), unreadableUntilLengthMax),
    }),
  };
}

/** Names what a suspension is for, as the subject of a sentence. */
export function whatIsSuspended({ namespace }: Pick<Suspension, 'namespace'>): string {
  return namespace === undefined ? 'lockwarden' : `the namespace ${namespace}`;
}

/** The command that ends a suspension. */
export function resumeStep({ namespace }: Pick<Suspension, 'namespace'>): Step {
  return ['lockwarden', 'resume', ...(namespace === undefined ? [] : ['-n', namespace])];
}

export function describeSuspension(suspension: Suspension): string {
  const { by, reason, since } = suspension;
  return `suspended by ${by} since ${since}, until ${describeEnd(suspension)}: ${quoteUntrustedText(reason)}`;
}

function describeEnd({ until, unreadableUntil }: Suspension): string {
  if (unreadableUntil === undefined) return until ?? 'somebody resumes';
  const text = unreadableUntil === '' ? 'empty' : quoteUntrustedText(unreadableUntil);
  return `somebody resumes (the annotation ${keys.until} is ignored: it is ${text}, and must be a time such as 2030-01-02T03:04:05Z)`;
}

const suspended = new WeakMap<Settings, Settings>();

/** The settings during a suspension: every rule only audits, and a violation's log record says why. */
export function suspendedSettings(settings: Settings): Settings {
  const known = suspended.get(settings);
  if (known !== undefined) return known;
  // `Warn` becomes `Audit` too. A log record is named after its strictest violation, so a warning would hide the rule that would have
  // rejected the write.
  const rules = Object.keys(settings.enforcement).map((reason) => [reason, 'Audit']);
  const result = {
    ...settings,
    enforcement: Object.fromEntries(rules) as Settings['enforcement'],
    note: [settings.note, 'lockwarden is suspended'].filter((each) => each !== '').join('; '),
  };
  suspended.set(settings, result);
  return result;
}

/**
 * The Events that announce a suspension, or its end. That of one namespace is announced there too, because a team may not read
 * lockwarden's Events. All replicas and commands give a change the same `id`, so it is stored once.
 */
export function suspensionEvents(
  { suspension, binding }: StoredSuspension,
  change: 'begun' | 'ended',
): readonly EventContent[] {
  const { namespace } = suspension;
  const { name = '', namespace: ownNamespace = '', uid, resourceVersion } = binding.metadata ?? {};
  const id = hash('sha256', JSON.stringify([uid, resourceVersion, namespace, change])).slice(0, 16);
  const ofBinding = { ...bindingType, namespace: ownNamespace, name };
  const ofTeam =
    namespace === undefined ? [] : [{ apiVersion: 'v1', kind: 'Namespace', namespace, name: namespace }];
  const content = change === 'begun' ? announcementOf(suspension) : endOf(suspension);
  return [ofBinding, ...ofTeam].map((regarding) => ({ regarding, id, ...content }));
}

function announcementOf(suspension: Suspension): Omit<EventContent, 'regarding'> {
  const note = `${whatIsSuspended(suspension)} is ${describeSuspension(suspension)}`;
  return { type: 'Warning', reason: 'Suspended', action: 'Suspend', note };
}

function endOf({ namespace }: Suspension): Omit<EventContent, 'regarding'> {
  const note = `the suspension${namespace === undefined ? '' : ` of the namespace ${namespace}`} has ended`;
  return { type: 'Normal', reason: 'Resumed', action: 'Resume', note };
}
