/** The part of a replica that notes its checks in the summary, without timers or requests. */
import { mergeChecks } from '../../../src/features/summary/noted-checks.ts';
import { ChecksTracker } from '../../../src/features/summary/replica/checks-tracker.ts';
import type { NotedChecks } from '../../../src/features/summary/summary.ts';
import type { PolicyStore } from '../../../src/policy/store.ts';

export class NotingReplica {
  readonly store: PolicyStore;
  readonly tracker: ChecksTracker;

  constructor(store: PolicyStore, nowMs: number) {
    this.store = store;
    this.tracker = new ChecksTracker(store);
    this.look(nowMs);
  }

  look(nowMs: number): void {
    Array.from(this.tracker.pass(() => nowMs));
  }

  /** Returns the stored notes with what this replica has seen. */
  save(checks: NotedChecks | undefined): NotedChecks | undefined {
    const exists = (name: string): boolean => this.store.hasNamespace(name);
    return mergeChecks({ checks, watched: [] }, this.tracker.takeForSaving()!, 0, exists);
  }
}
