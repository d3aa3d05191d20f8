/** What the read API, which serves locks and recent rejections over HTTPS, needs from the replica that runs it. */
import type { KubeClient } from '../../../kube-client/client.ts';
import type { LockKind, LockRef } from '../../../core/lock.ts';
import type { LockDisplayState } from '../../../webhook/judge/lock-view.ts';
import type { Log } from '../../../webhook/log/logger.ts';
import type { RecentRejectionsStore } from '../../../webhook/log/recent-rejections.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import type { ReadApiLimits } from './limits.ts';
import type { ReadApiMetrics } from './metrics.ts';
import type { SavedViolationReader } from './saved-violations.ts';

export interface ReadApiDependencies extends PickDependencies<'clock' | 'nowMs'> {
  readonly client: Pick<KubeClient, 'request'>;
  readonly recent: Pick<RecentRejectionsStore, 'list' | 'subscribe'>;
  readonly sources: {
    /** This replica's name. Responses give it, because each replica reports only its own decisions and observations. */
    readonly replica: string;
    readonly locks: () => Iterable<LockRef>;
    /** The kinds of lock that the replica does not watch, and so cannot list. */
    readonly excludedKinds?: readonly LockKind[];
    /** A lock as the API shows it. Null if it was deleted meanwhile. */
    readonly viewOf: (lock: LockRef) => LockDisplayState | null;
    readonly saved?: SavedViolationReader;
  };
  readonly metrics: ReadApiMetrics;
  readonly log: Log;
  readonly limits: ReadApiLimits;
}
