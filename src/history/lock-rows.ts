/** Builds one row for each lock of a cluster: its holder, lease state, policies and findings. Pure. */
import { describeLock, type LockRef } from '../core/lock.ts';
import type { Interval, MonotonicMs } from '../core/time.ts';
import { observationOf } from '../core/stored.ts';
import { olderKindOf } from '../failover/dual-lock.ts';
import { mayBeLock } from '../locks/registry.ts';
import { outlookOf, type Outlook } from '../failover/outlook.ts';
import { whyUnguarded } from '../policy/built-in.ts';
import { waiting } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
import { findingsAbout, type Diagnosed, type Hazards, type LockFinding } from './lock-findings.ts';
import type { LockHistory } from './lock-history.ts';
import type { LockStore } from './lock-store.ts';
import { lockViewOf, type LockView } from '../judge/lock-view.ts';
import type { HolderPod, PodIndex } from './pods.ts';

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
  /** By lock; absent unless they were looked for. */
  readonly hazards?: ReadonlyMap<string, Hazards>;
}

/** The rows of all locks that exist, by namespace, name and kind. */
export function rowsAt(at: MonotonicMs, sources: RowSources): readonly LockRow[] {
  return [...sources.locks.all()].flatMap((history) => rowOf(history, at, sources) ?? []).sort(byName);
}

function rowOf(history: LockHistory, at: MonotonicMs, sources: RowSources): LockRow | null {
  const { lock, last, memory } = history;
  // A ConfigMap or Endpoints object that has lost its record is no longer a lock.
  if (last === null || !mayBeLock(lock.kind, last.object)) return null;
  const { locks, store, pods, fences, ownNamespace } = sources;
  const serverNow = locks.serverTimeAt(at);
  const effective = store.effectiveFor(lock);
  const { settings = null, deadHolder = waiting } = effective ?? {};
  const observation = memory.stored && observationOf(memory.stored, at, locks.clock.steppedAt);
  const view = lockViewOf({ lock, state: last.state, observation, effective }, serverNow);
  const holder = history.record?.holder ?? null;
  const knownPod = history.holderPod();
  const isWrittenSince = memory.known.asserted.at(-1)?.version !== last.state.version;
  const pod =
    holder === null
      ? null
      : knownPod
        ? pods.byToken(knownPod, last.state, isWrittenSince)
        : pods.byIdentity(holder, lock.namespace);
  const diagnosed = sources.diagnosed?.get(describeLock(lock));
  const unguardedWhy = whyNotJudged(view, sources);
  const olderKind = olderKindOf(lock, (each) => locks.get(each)?.last?.state ?? null);
  return {
    ...view,
    guarded: unguardedWhy === null,
    pod,
    renewedEveryMs: history.cadence.typicalMs,
    clockOffsetMs: history.clockOffset(),
    client: history.client()?.name ?? null,
    ifHolderDies: outlookOf({
      ...lock,
      state: last.state,
      pod: knownPod,
      deadHolder,
      obstacle: null,
      olderKind,
    }),
    fences: fences && (fences.get(describeLock(lock)) ?? []),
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
      hazards: sources.hazards?.get(describeLock(lock)),
    }),
  };
}

function whyNotJudged(view: LockView, { registered, ownNamespace }: RowSources): string | null {
  if (registered === false) return 'lockwarden is not registered in this cluster';
  return view.guarded ? null : whyUnguarded(view, ownNamespace);
}

export function byName(a: LockRef, b: LockRef): number {
  return `${a.namespace}/${a.name}/${a.kind}` < `${b.namespace}/${b.name}/${b.kind}` ? -1 : 1;
}

/** The findings except `unguarded`, because every cluster has unguarded locks. */
export function problemsOf({ findings }: LockRow): readonly LockFinding[] {
  return findings.filter(({ code }) => code !== 'unguarded');
}
