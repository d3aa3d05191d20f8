/**
 * The model of a lock, independent of its Kubernetes object: the record that clients write, the API server's stamps, and a write that would
 * change them. `src/core/locks` translates objects into these types.
 */
import type { ResourceVersion } from './resource-version.ts';
import type { ServerMs } from './time.ts';

interface KindTraits {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
  /** The other names that kubectl accepts, beside the singular and the resource. */
  readonly aliases: readonly string[];
  /** The kind's plural, for use in sentences. */
  readonly plural: string;
  /**
   * Where the election record is. A `spec` has the fields of a Lease, and every object of such a kind is a lock. An `annotation` is how
   * older clients elect on objects that mostly serve other purposes, so lockwarden reads only the metadata of these.
   */
  readonly recordIn: 'spec' | 'annotation';
}

/** The kinds of object that clients elect on. Code compares a kind with `'Lease'` only for what no other kind has, such as a fence. */
export const lockKindApiInfo = {
  Lease: {
    group: 'coordination.k8s.io',
    version: 'v1',
    resource: 'leases',
    aliases: ['lease.coordination.k8s.io', 'leases.coordination.k8s.io'],
    plural: 'Leases',
    recordIn: 'spec',
  },
  ConfigMap: {
    group: '',
    version: 'v1',
    resource: 'configmaps',
    aliases: ['cm'],
    plural: 'ConfigMaps',
    recordIn: 'annotation',
  },
  Endpoints: {
    group: '',
    version: 'v1',
    resource: 'endpoints',
    aliases: ['ep'],
    plural: 'Endpoints',
    recordIn: 'annotation',
  },
} as const satisfies Record<string, KindTraits>;

export type LockKind = keyof typeof lockKindApiInfo;

export const lockKinds = Object.keys(lockKindApiInfo) as readonly LockKind[];

/** Whether a kind keeps its record in an annotation, and not in its `spec`. */
export function hasRecordInAnnotation(kind: LockKind): boolean {
  return lockKindApiInfo[kind].recordIn === 'annotation';
}

/** The kinds with the record in an annotation, and those with it in the `spec`. */
export const annotationLockKinds: readonly LockKind[] = lockKinds.filter(hasRecordInAnnotation);
export const specLockKinds: readonly LockKind[] = lockKinds.filter((kind) => !hasRecordInAnnotation(kind));

/** The kind of lock that a resource such as `leases` has, or null. */
export function kindOfResource(resource: string): LockKind | null {
  return lockKinds.find((kind) => lockKindApiInfo[kind].resource === resource) ?? null;
}

/** Identifies a lock for as long as its object exists. */
export interface LockRef {
  readonly kind: LockKind;
  readonly namespace: string;
  readonly name: string;
}

/**
 * A time that a client wrote. It comes from the client's clock and is not trusted.
 * `raw` is the exact text (for equality). `at` is null if the text is not an unambiguous instant (such as a time without
 * an offset, as the Python client writes into annotations).
 */
export interface ClientWrittenTime {
  readonly raw: string;
  readonly at: ServerMs | null;
}

/**
 * The election fields of a lock; null wherever the client wrote nothing usable.
 * SOURCE: https://github.com/kubernetes/client-go/blob/master/tools/leaderelection/resourcelock/interface.go (LeaderElectionRecord)
 */
export interface LockRecord {
  /** The holder's identity. Null means that the lock is free. Never the empty string. */
  readonly holder: string | null;
  /** The time within which the holder promises to renew, in milliseconds, greater than 0. */
  readonly leaseDurationMs: number | null;
  readonly renewTime: ClientWrittenTime | null;
  readonly acquireTime: ClientWrittenTime | null;
  /** Changes of holder, as counted by the clients (many do not). */
  readonly transitions: number | null;
  /** The candidate to which a coordinated election wants the holder to yield. Only reports read it. */
  readonly preferredHolder?: string;
}

/** The lease that client-go, the Java clients and `lockwarden release` leave in a released lock. A mutex usually keeps its own. */
export const releasedLeaseDurationMs = 1_000;

/**
 * Whether a record has all five fields of an election. Several pods may renew one heartbeat on purpose, but heartbeats count no transitions.
 * The official Python client counts none either, so its elections cannot be told from heartbeats.
 * SOURCE: https://github.com/kubernetes/component-helpers/blob/master/apimachinery/lease/controller.go (newLease)
 */
export function hasAllElectionFields(record: LockRecord | null): boolean {
  if (record === null) return false;
  const { holder, leaseDurationMs, renewTime, acquireTime, transitions } = record;
  return (
    holder !== null &&
    leaseDurationMs !== null &&
    renewTime !== null &&
    acquireTime !== null &&
    transitions !== null
  );
}

/**
 * Whether a later write keeps an acquire time, given as text. client-go's dual locks take the Lease with microseconds, and renew it with the
 * time that they read from the older lock, which has whole seconds.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.26.15/tools/leaderelection/resourcelock/multilock.go
 */
export function keepsAcquireTime(earlier: string | null, later: string | null): boolean {
  return later === earlier || later === earlier?.replace(/\.\d{6}Z$/, '.000000Z');
}

/**
 * LIMIT: a lock is protected for at most a day after its renewal, so that every rejection ends eventually. The longest leases of real
 * programs last an hour (node maintenance), but a typo can create one of 68 years.
 */
export const protectedLeaseDurationMaxMs = 86_400_000;

/** A record with nothing in it: nobody holds the lock. */
export const emptyLockRecord: LockRecord = {
  holder: null,
  leaseDurationMs: null,
  renewTime: null,
  acquireTime: null,
  transitions: null,
};

/**
 * An object's record: `record`, `none` (a ConfigMap or Endpoints without the annotation) or `unreadable`, when
 * clients in different languages would read it differently or cannot read it at all. `why` is a short human-readable phrase.
 */
export type LockRecordParseResult =
  | { readonly kind: 'record'; readonly record: LockRecord }
  | { readonly kind: 'none' }
  | { readonly kind: 'unreadable'; readonly why: string };

/** The parts of a `metadata.managedFields` entry that serve as evidence. */
export interface ManagedFieldsStamp {
  /** Identity of the entry within the list: manager, operation, apiVersion and subresource, joined. */
  readonly key: string;
  readonly manager: string;
  /** When the API server wrote the entry, in whole seconds. Null if the entry has no readable time. */
  readonly at: ServerMs | null;
  /** Whether the entry owns the renew time: `f:spec.f:renewTime` of a Lease, the lock annotation of the others. */
  readonly ownsRenewTime: boolean;
  /** Whether the entry owns the holder: `f:spec.f:holderIdentity` of a Lease, the lock annotation of the others. */
  readonly ownsHolder: boolean;
  /** The entry of a Lease also owns labels, annotations or references. A write of those moves its stamp too. */
  readonly ownsMetadata?: true;
}

/**
 * A lock's `metadata.managedFields`. `entries` holds at most `stampEntriesMax` of them; if there are more, the owners of renew time and
 * holder come first. `count` is the true length.
 */
export interface ManagedFieldsStamps {
  readonly entries: readonly ManagedFieldsStamp[];
  readonly count: number;
}

/**
 * LIMIT: the API server merges the entries of old updaters once more than ten managers have updated an object, so an
 * honest list stays short, unless each leader applies under a manager of its own; the cost of a renewal grows with the list (measured: 1.0 s at 400 entries, 5.8 s at 1,000).
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/managedfields/internal/fieldmanager.go (DefaultMaxUpdateManagers)
 */
export const managedFieldsEntriesMax = 64;

/** Synthetic stamps with a single renewal at `at`. Empty if `at` is null. */
export function syntheticManagedFieldsAt(at: ServerMs | null): ManagedFieldsStamps {
  if (at === null) return { entries: [], count: 0 };
  return { entries: [{ key: '', manager: '', at, ownsRenewTime: true, ownsHolder: true }], count: 1 };
}

/** A lock object at one moment. */
export interface LockState {
  /** `metadata.uid`; empty on an object that is only about to be created. */
  readonly uid: string;
  /** `metadata.resourceVersion`, which grows with every write to any object. Null if it is absent or not a number. */
  readonly version: ResourceVersion | null;
  readonly reading: LockRecordParseResult;
  readonly stamps: ManagedFieldsStamps;
  /** `metadata.creationTimestamp`, in whole seconds. Only the API server can write it. Null if it is absent. */
  readonly createdAt: ServerMs | null;
  /** `metadata.deletionTimestamp` is set. */
  readonly terminating: boolean;
}

/** The authenticated user of a write. Not the holder: replicas usually share one ServiceAccount. */
export interface Requester {
  readonly username: string;
  readonly groups: readonly string[];
  /** The pod its token is bound to (`authentication.kubernetes.io/pod-name`, `/pod-uid`), or null. Tokens name the node since Kubernetes 1.30. */
  readonly pod: { readonly name: string; readonly uid: string; readonly node?: string } | null;
}

/** A write to a lock as admission sees it. CREATE has no `before`, DELETE no `after`. */
export interface LockWrite {
  readonly operation: 'CREATE' | 'UPDATE' | 'DELETE';
  readonly lock: LockRef;
  readonly before: LockState | null;
  readonly after: LockState | null;
  readonly requester: Requester;
  readonly dryRun: boolean;
  /** Why `lockwarden release` frees the lock. It is logged, and decides nothing. */
  readonly releaseReason?: string;
}

/** The singular names, as kubectl takes them. Each renewal needs one, so they are computed once. */
const kindWords = new Map(lockKinds.map((kind) => [kind, kind.toLowerCase()]));

/** The text form of a lock reference in messages and logs: `lease/ns/name`. */
export function describeLock(lock: LockRef): string {
  return `${kindWords.get(lock.kind)}/${lock.namespace}/${lock.name}`;
}

/** The inverse of `describeLock`: neither namespaces nor names contain a slash. */
export function parseLockRef(text: string): LockRef {
  const [first, second] = [text.indexOf('/'), text.lastIndexOf('/')];
  const kind = lockKinds.find((each) => text.slice(0, first) === kindWords.get(each)) ?? 'Lease';
  return { kind, namespace: text.slice(first + 1, second), name: text.slice(second + 1) };
}
