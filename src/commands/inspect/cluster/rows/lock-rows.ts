/** Builds one row for each lock of a cluster: its holder, lease state, policies and findings. Pure. */
import { describeLock, type Requester } from '../../../../core/lock.ts';
import type { Interval, MonotonicMs } from '../../../../core/time.ts';
import { olderKindOf } from '../../../../enforcement/failover/dual-lock.ts';
import type { LeaselessProgram } from '../../../../core/locks/leaseless.ts';
import type { FoundHolder, LeaselessLock } from '../../../../core/locks/leaseless-holders.ts';
import { mayBeLock } from '../../../../core/locks/registry.ts';
import { outlookOf, type Outlook } from '../../../../enforcement/failover/outlook.ts';
import { whyUnguarded } from '../../../../policy/built-in.ts';
import { waiting } from '../../../../policy/policy.ts';
import type { PolicyStore } from '../../../../policy/store.ts';
import { neededPolicy } from '../../../history/exception.ts';
import { isProblem } from '../../../history/finding-codes.ts';
import { holderOf } from '../pods/holder.ts';
import type { Hazards, LockFinding } from '../../../history/lock-findings.ts';
import { findingsAbout, leaselessFindings, type Diagnosed } from './row-findings.ts';
import type { LockHistory } from '../../../history/lock-history.ts';
import { byName, type LockStore } from '../../../history/lock-store.ts';
import { lockViewOf, printableName, type LockView } from '../../../../enforcement/judge/lock-view.ts';
import { onePodPolicy } from '../../../history/one-pod-policy.ts';
import type { HolderPod, PodIndex } from '../pods/pod-index.ts';

/** A lock of one of the kinds that have no lease semantics. It is printable. */
export interface LeaselessView {
  readonly program: LeaselessProgram;
  readonly holders: readonly Pick<FoundHolder, 'identity' | 'role' | 'pod'>[];
}

export interface LockRow extends LockView {
  readonly pod: HolderPod | null;
  readonly renewedEveryMs: number | null;
  /** Bounds on the holder's clock minus the API server's. Without a watch, they come from the field manager's last stamp. */
  readonly clockOffsetMs: Interval | null;
  readonly client: string | null;
  /** What would happen if the holder died now, according to policies and pods; null if the lock is free. */
  readonly ifHolderDies: Outlook | null;
  /** The fences that refuse late writes of its old holders; null without permission to read fences. */
  readonly fences: readonly string[] | null;
  readonly findings: readonly LockFinding[];
  readonly leaseless: LeaselessView | null;
}

export interface RowSources {
  readonly locks: LockStore;
  readonly store: PolicyStore;
  readonly pods: PodIndex;
  readonly ownNamespace: string;
  /** Whether lockwarden is registered with the API server; null: it is not known. */
  readonly registered: boolean | null;
  /** Fence names by lock; null without permission to read fences. */
  readonly fences: ReadonlyMap<string, readonly string[]> | null;
  /** By lock; absent unless a diagnosis was made. */
  readonly diagnosed?: ReadonlyMap<string, Diagnosed>;
  /** Why nobody needs a lock any more, by lock; absent unless that was looked for. */
  readonly abandoned?: ReadonlyMap<string, string>;
  /** By lock; absent unless they were looked for. */
  readonly hazards?: ReadonlyMap<string, Hazards>;
  /** The evidence that replicas have reported, by lock; absent unless it was read. */
  readonly sharedIdentities?: ReadonlyMap<string, string>;
  /** By lock; absent unless they were looked for. */
  readonly leaseless?: ReadonlyMap<string, LeaselessLock>;
  /** The users that the holders of Camel's locks write as, by lock. */
  readonly accounts?: ReadonlyMap<string, Requester>;
}

/** The rows of all locks that exist, by namespace, name and kind. */
export function rowsAt(at: MonotonicMs, sources: RowSources): readonly LockRow[] {
  const withRecord = [...sources.locks.all()].flatMap((history) => rowOf(history, at, sources) ?? []);
  return [...withRecord, ...withoutRecord(sources).map(leaselessRowOf)].sort(byName);
}

/** The locks without lease semantics that no replica sees. A watch may have shown a record since they were read. */
export function withoutRecord({
  locks,
  leaseless,
}: Pick<RowSources, 'locks' | 'leaseless'>): readonly LeaselessLock[] {
  return [...(leaseless?.values() ?? [])].filter(
    ({ lock }) => lock.kind !== 'Lease' && !mayBeLock(lock.kind, locks.get(lock)?.last?.object),
  );
}

function leaselessRowOf(found: LeaselessLock): LockRow {
  const { lock, state, program, holders } = found;
  const identities = [...new Set(holders.map(({ identity }) => identity))];
  return {
    ...lockViewOf({ lock, state, observation: null, effective: null }, null),
    ...(holders.length > 0 && { holder: printableName(identities.join(', ')), lease: 'untimed' }),
    pod: identities.length === 1 ? (holders[0]?.pod ?? null) : null,
    renewedEveryMs: null,
    clockOffsetMs: null,
    client: program,
    ifHolderDies: null,
    fences: [],
    findings: leaselessFindings(found),
    leaseless: leaselessViewOf(found),
  };
}

export function leaselessViewOf({ program, holders }: LeaselessLock): LeaselessView {
  return {
    program,
    holders: holders.map(({ identity, role, pod }) => ({ identity: printableName(identity), role, pod })),
  };
}

function rowOf(history: LockHistory, at: MonotonicMs, sources: RowSources): LockRow | null {
  const { lock, last } = history;
  // A ConfigMap or Endpoints object that has lost its record is no longer a lock.
  if (last === null || !mayBeLock(lock.kind, last.object)) return null;
  const { locks, store, pods, fences, ownNamespace } = sources;
  const serverNow = locks.serverTimeAt(at);
  const effective = store.effectiveFor(lock);
  const { settings = null, deadHolder = waiting } = effective ?? {};
  const observation = locks.shown(lock, at)?.observation ?? null;
  const view = lockViewOf({ lock, state: last.state, observation, effective }, serverNow);
  const key = describeLock(lock);
  const found = lock.kind === 'Lease' ? sources.leaseless?.get(key) : undefined;
  // A watch may have shown another holder since it was read.
  const leaseless = found !== undefined && view.leaseDurationMs === null ? ofHolder(found, history) : null;
  const knownPod = history.holderPod();
  const holder = holderOf(history, serverNow);
  const pod = leaseless?.holders[0]?.pod ?? (holder && pods.resolve(holder));
  const diagnosed = sources.diagnosed?.get(key);
  const unguardedWhy = whyNotJudged(view, sources);
  const olderKind = olderKindOf(lock, (each) => locks.get(each)?.last?.state ?? null);
  return {
    ...view,
    guarded: unguardedWhy === null,
    pod,
    renewedEveryMs: history.cadence.typicalMs,
    clockOffsetMs: history.clockOffset(),
    client: leaseless?.program ?? history.client()?.name ?? null,
    ifHolderDies: outlookOf({
      ...lock,
      state: last.state,
      pod: knownPod,
      deadHolder,
      obstacle: null,
      olderKind,
    }),
    fences: fences && (fences.get(key) ?? []),
    findings: findingsAbout({
      view,
      pod,
      history,
      at,
      serverNow,
      settings,
      unguardedWhy,
      ownNamespace,
      diagnosed,
      abandoned: sources.abandoned?.get(key),
      hazards: { ...sources.hazards?.get(key), 'shared-identity': sources.sharedIdentities?.get(key) },
      onePodPolicy: () => onePodPolicy(lock, store),
      leaseless,
      policy: neededPolicy(lock, last.object, effective, sources.accounts?.get(key) ?? null),
    }),
    leaseless: leaseless && leaselessViewOf(leaseless),
  };
}

function ofHolder(found: LeaselessLock, { record }: LockHistory): LeaselessLock {
  const identity = record?.holder ?? null;
  if (identity === (found.holders[0]?.identity ?? null)) return found;
  return {
    ...found,
    holders: identity === null ? [] : [{ identity, role: null, podName: null, pod: null, end: null }],
  };
}

function whyNotJudged(view: LockView, { registered, ownNamespace }: RowSources): string | null {
  if (registered === false) return 'lockwarden is not registered in this cluster';
  return view.guarded ? null : whyUnguarded(view, ownNamespace);
}

export function problemsOf({ findings }: LockRow): readonly LockFinding[] {
  return findings.filter(({ code }) => isProblem(code));
}

/** The findings that a list prints. It shows `unguarded` as the lock's protection. */
export function shownFindings({ findings }: LockRow): readonly LockFinding[] {
  return findings.filter(({ code }) => code !== 'unguarded');
}
