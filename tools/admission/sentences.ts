/** The comments of manifests/reference/admission.yaml. A list follows the order of the terms in its expression. */
import type { Sentences } from './explain.ts';

const isSuspended =
  'Whether an administrator has suspended lockwarden, by creating the RoleBinding lockwarden-suspended.';

const isSuspendedHere = `${isSuspended} The RoleBinding lockwarden-suspended.NAMESPACE does that for one namespace.`;

const nothing =
  'Does nothing, because an annotation whose value is null is left out. The API server accepts no policy without a validation or an annotation, and the manifests install this one without validations, which the leader then adds.';

const canary = {
  'the-canary':
    'Selects only the Lease lockwarden-canary, with which replicas prove that API servers call them.',
  'a-dry-run': 'Selects only dry runs, so this webhook cannot block a real write.',
  'no-probe-while-suspended':
    'Selects every dry run, with one exception: while lockwarden is suspended, it skips a dry run whose holder is lockwarden-canary-probe-unless-suspended. Replicas send such dry runs. If one reaches the webhook, lockwarden is not suspended.',
};

export const sentences: Sentences = {
  'leases.lockwarden.dev': {
    'not-a-plain-renewal': `Selects every write of a Lease, apart from two kinds. Each has its own \`!(...)\` below.
- A plain renewal. It keeps holder and duration, moves the renew time forward to at most a minute past its stamp, and adds no other stamp.
- A write of one of two Leases of Kyverno, which are not locks.`,
  },
  'not-expired.leases.lockwarden.dev': {
    'certainly-too-early': `Selects a takeover that the stamps prove to be too early. The webhook above gets it too, and records it. Only such a write of a lock fails if no replica answers. All of this must hold:
- An update changes the holder, and the Lease was written or created within its duration.
- The old and the new Lease have a holder, and the old one has a renew time and stamps.
- The time from the last renewal (\`_renewed\`) to this write (\`_now\`) is less than the duration minus the tolerance, and the user is not exempt. The names with \`_\` mean the same as the variables of lockwarden-switch below. \`entry\` has the lock's settings, from a table that is written as one string. \`\\n\` separates its rows. A row ends with its namespaces, each between two \`\\f\`; the last row has none, and is the default. \`\\r\` separates a row's entries, and the first that matches the lock's name counts. \`\\t\` separates an entry's fields: a pattern of names, the tolerance, the exempt users and the exempt groups. \`\\b\` separates the names in those two lists.
- The lock is not one that is taken early by design, and its holder has at most 512 characters.
- The user is not Longhorn writing for a node, nor an API server, and the namespace is not OpenShift's.
- lockwarden is not suspended, and its account still has its permissions.`,
    'namespace-not-suspended':
      'Selects every write, apart from a takeover that may be early, in a namespace that the RoleBinding lockwarden-suspended.NAMESPACE has suspended. The authorizer is asked last, so never about a renewal.',
  },
  'records.lockwarden.dev': {
    'not-a-plain-renewal': `Selects a write of a ConfigMap or Endpoints that has or had the leader annotation, apart from two kinds of update:
- A plain renewal. In the annotation it only moves the renew time forward, to at most a minute past its stamp, and it adds no other stamp.
- An update that leaves the annotation and its stamps as they are.`,
  },
  'canary.lockwarden.dev': canary,
  'canary-cause.lockwarden.dev': canary,
  'lockwarden-switch': {
    nothing,
    'may-be-refused': `Selects the writes that a validation might reject, and none if the heartbeat (\`params\`) is missing. In lockwarden's namespace, that is only the dry run that asks for the heartbeat. Elsewhere, it is an update of a held Lease that is no plain renewal, and does one of these:
- It could tamper with stamps: it keeps the renew time, floods managedFields, or has no duration or renew time.
- It takes, shortens or releases the lease while the heartbeat is expired.`,
    numberIn0: 'The group of each namespace that differs from the default. -1 means that it is not covered.',
    number: "The group of this write's namespace.",
    namesIn0:
      'For each group: the index of its settings, a pattern of the covered lock names, and one of the excluded names.',
    names: 'Those of this group. Empty if it is not covered.',
    settingsIn0:
      'For each index: the tolerance in milliseconds with the rules that are enforced, the exempt users, and the exempt groups.',
    settings: 'Those of this lock.',
    isCovered:
      'Whether the policies cover this lock, it is not taken early by design, and the user is not exempt.',
    toleranceMs: 'By how much a takeover may be early.',
    clockSkew: 'How far the clocks of the API servers differ, as replicas have noted on the heartbeat.',
    isSmall: 'Whether managedFields is short enough to compare its old and new entries.',
    touched: 'The entries of managedFields that this write adds or gives a new stamp.',
    before: 'The stamps of the renew time before this write.',
    after: 'The stamps of the renew time after this write.',
    created: 'When the Lease was created.',
    takes: 'Whether the write names another holder.',
    shortens: 'Whether the write keeps the holder and shortens the duration.',
    releasers: 'If the write removes the holder: the entries that own a field that it sets.',
    writers: 'The entries that stand for this write.',
    touchedAt: 'Their stamps.',
    now: "The API server's stamp on this write. Empty if it cannot be told from forged ones.",
    isJudged: 'Whether the time of this write is known. If not, the write passes.',
    stamps: 'The stamps of the last renewal, without those that are too far in the future to be real.',
    stamped: 'The earliest of them, or the creation if the Lease was restored from a backup since.',
    renewed:
      "When the lease was last renewed. If a write of metadata may have moved the stamp, the Lease's own renew time counts if it is earlier.",
    isGuarded:
      'Whether the lease has certainly not expired, while the heartbeat has. That means that lockwarden is down.',
    guardsEvidence: 'Whether the write could tamper with stamps, and the policies forbid that for this lock.',
    strips: 'Whether another client than the holder removes the renew time or the duration.',
    floods: 'Whether managedFields is too long, and grows by more than one entry.',
    plants: 'Whether the write keeps the renew time, takes nothing, and adds or changes several stamps.',
    falsifies:
      'Whether the write keeps the renew time, but removes its stamp, back-dates it, or gives the field to another manager.',
    isStranger:
      "Whether the user is certainly not the holder of a running election: another pod of the holder's workload, or a person with kubectl. `lockwarden release` does not count.",
    jumpsAhead:
      'Whether the write takes a covered lock, or someone other than the holder shortens or releases its lease.',
    isRefused: 'Whether it does so before the lease has expired, while lockwarden is down.',
    isSuspended: isSuspendedHere,
    isQuestion:
      'Whether this is the dry run that asks for the heartbeat. The condition selects nothing else in this namespace.',
    seenRenewTime: "The heartbeat's renew time in this API server's cache.",
    'validation guardsEvidence strips isSuspended':
      'Rejects the removal of the renew time or the duration from a live lock by another client than its holder.',
    'validation guardsEvidence floods isSuspended':
      'Rejects a flood of entries in managedFields, even if the lease has expired or lockwarden is up.',
    'validation guardsEvidence plants isSuspended': 'Rejects a write that plants stamps in a live lock.',
    'validation guardsEvidence falsifies isSuspended':
      "Rejects a write that removes or falsifies the stamp of a live lock's last renewal.",
    'validation isRefused isSuspended':
      'Rejects the takeover of a live lock, and its release or shortening by someone other than its holder.',
    'validation isQuestion':
      'Rejects the dry run that asks for the heartbeat, to answer it in the message. That is how replicas find a cache that is out of date.',
  },
  'lockwarden-guard': {
    nothing,
    'the-guard-lease':
      'Selects writes of the heartbeat, also as part of the deletion of all Leases in its namespace.',
    'validation isSuspended': `Rejects every write of the heartbeat, apart from these:
- A write by lockwarden.
- A deletion by the control plane.
- An update that keeps the spec, the owners, the finalizers and lockwarden's annotations.
- A creation without owners and finalizers, as in a restore from a backup.
- Any write during a suspension.`,
    isSuspended,
  },
};
