/**
 * While lockwarden is suspended, it rejects nothing. This file has the RoleBinding that stores a suspension, and its effect on decisions.
 * Pure.
 */
import type { EventContent } from '../../kube-client/event.ts';
import type { Role, RoleBinding } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { roleBindings } from '../../kube-client/resources.ts';
import { suspensionName, suspensionRbacRule } from '../registration/suspension.ts';
import { quoteUntrustedText } from '../../core/message.ts';
import type { Settings } from '../../core/settings.ts';
import { parseTimestampMs, formatMetaV1Time } from '../../core/locks/recorded-time.ts';
import { printable } from '../../text/print/text.ts';

/**
 * Who has suspended lockwarden, why, and for how long. The texts are safe to print. Times are by the API server's clock, in the form
 * `2026-01-02T03:04:05Z`.
 */
export interface Suspension {
  /** Who suspended lockwarden, as far as the RoleBinding says. */
  readonly by: string;
  readonly reason: string;
  readonly since: string;
  /** When the suspension ends, or null if it lasts until `lockwarden resume`. */
  readonly until: string | null;
  /** The text of the annotation for `until`, if it is no time. `until` is then null. */
  readonly unreadableUntil?: string;
}

const rbac = 'rbac.authorization.k8s.io';
const keys = { by: 'lockwarden.dev/by', reason: 'lockwarden.dev/reason', until: 'lockwarden.dev/until' };

/** LIMIT: user name and reason must both fit into the note of one Event. */
export const suspensionTextLengthMax = 256;

/** LIMIT: twice the length of a time, so that it fits into that note too. */
const unreadableUntilLengthMax = 40;

const bindingType = { apiVersion: roleBindings.apiVersion, kind: 'RoleBinding' };

export function suspensionPlace(namespace: string): ObjectLocation<RoleBinding> {
  return { ...roleBindings, namespace, name: suspensionName };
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
  { by, reason, until }: Omit<Suspension, 'since'>,
): RoleBinding {
  const annotations = {
    [keys.by]: by,
    [keys.reason]: reason,
    ...(until !== null && { [keys.until]: until }),
  };
  return {
    ...bindingType,
    metadata: { name: suspensionName, namespace: ownNamespace, annotations },
    roleRef: { apiGroup: rbac, kind: 'Role', name: suspensionName },
    subjects: [{ kind: 'ServiceAccount', name: suspensionName, namespace: ownNamespace }],
  };
}

/**
 * Reads a suspension from its RoleBinding. Any RoleBinding of that name suspends, whatever its annotations are, because it may have been
 * typed in a hurry.
 */
export function readSuspension({ metadata }: RoleBinding): Suspension {
  const annotation = (key: string): string => metadata?.annotations?.[key] ?? '';
  const manager = metadata?.managedFields?.[0]?.manager ?? '';
  const untilMs = parseTimestampMs(annotation(keys.until));
  const isUntilUnreadable = untilMs === null && metadata?.annotations?.[keys.until] !== undefined;
  return {
    by: printable(annotation(keys.by) || `a user of ${manager || 'the cluster'}`, suspensionTextLengthMax),
    reason: printable(annotation(keys.reason) || 'no reason given', suspensionTextLengthMax),
    since: metadata?.creationTimestamp ?? '',
    until: untilMs === null ? null : formatMetaV1Time(untilMs),
    ...(isUntilUnreadable && {
      unreadableUntil: printable(annotation(keys.until), unreadableUntilLengthMax),
    }),
  };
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

/** The Event that announces a suspension, or its end if `suspension` is null. */
export function suspensionEvent(ownNamespace: string, suspension: Suspension | null): EventContent {
  const regarding = {
    ...bindingType,
    namespace: ownNamespace,
    name: suspensionName,
  };
  if (suspension === null)
    return {
      regarding,
      type: 'Normal',
      reason: 'Resumed',
      action: 'Resume',
      note: 'the suspension has ended',
    };
  const note = `lockwarden is ${describeSuspension(suspension)}`;
  return { regarding, type: 'Warning', reason: 'Suspended', action: 'Suspend', note };
}
