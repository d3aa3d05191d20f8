/**
 * Checks what can block the early release of a dead holder's lock: the emergency stop after a holder was wrongly declared dead, the rate
 * limit, and missing RBAC permissions.
 */
import { describeLock, type LockRef } from '../../core/lock.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { isAllowedByRbac } from '../../kube-client/login/identity.ts';
import type { Logger, MonotonicClock } from '../../runtime/ports.ts';
import { ReleaseLimiter } from './release-limit.ts';
import { readReleaseStop, stopEarlyReleases } from './stop.ts';

export interface ReleaseBlockersOptions {
  readonly client: KubeClient;
  readonly namespace: string;
  readonly clock: MonotonicClock;
  readonly logger: Logger;
}

/** LIMIT: a granted permission or a lifted stop shows in a policy's status within this time. */
const cacheMs = 60_000;

export class ReleaseBlockers {
  readonly #options: ReleaseBlockersOptions;
  readonly #limit = new ReleaseLimiter();
  /** The reasons of stops that are not yet stored in the ConfigMap, by namespace. */
  readonly #unwrittenStops = new Map<string, string>();
  /** The last check of each namespace for a stop or a missing permission. */
  readonly #cache = new Map<string, { readonly at: number; readonly obstacle: string | null }>();
  readonly #withoutPermission = new Set<string>();

  constructor(options: ReleaseBlockersOptions) {
    this.#options = options;
  }

  /** Why the lock must not be released now: a stop, or the rate limit. @throws KubeError */
  async current(lock: LockRef): Promise<string | null> {
    return (await this.#stopReason(lock.namespace)) ?? this.#limitReason(lock);
  }

  /** Like `current`, but also knows of a missing permission. The cache is refreshed in the background. */
  cached(lock: LockRef): string | null {
    const { clock, logger } = this.#options;
    const { namespace } = lock;
    const now = clock.monotonicMs();
    const known = this.#cache.get(namespace);
    if (known === undefined || now - known.at >= cacheMs) {
      this.#cache.set(namespace, { at: now, obstacle: known?.obstacle ?? null });
      this.#checkNamespace(namespace).then(
        (obstacle) => this.#cache.set(namespace, { at: now, obstacle }),
        (error: unknown) => logger.warn({ err: error, namespace }, 'rights for early releases not known'),
      );
    }
    return known?.obstacle ?? this.#limitReason(lock);
  }

  /** Whether the last check showed that lockwarden may not patch the namespace's Leases. */
  lacksPermission(namespace: string): boolean {
    return this.#withoutPermission.has(namespace);
  }

  released(lock: LockRef): void {
    this.#limit.released(describeLock(lock), this.#options.clock.monotonicMs());
  }

  /** Stops early releases in a namespace. That takes effect at once, and is stored in the background. */
  stop(namespace: string, reason: string): void {
    this.#cache.delete(namespace);
    this.#unwrittenStops.set(namespace, reason);
    this.#stopReason(namespace).catch((err: unknown) =>
      this.#options.logger.error(
        { err, namespace },
        'stop of early releases not written, and in force only here',
      ),
    );
  }

  async #stopReason(namespace: string): Promise<string | null> {
    const { client, namespace: ownNamespace } = this.#options;
    const unwritten = this.#unwrittenStops.get(namespace);
    if (unwritten !== undefined) {
      await stopEarlyReleases(client, ownNamespace, namespace, unwritten);
      this.#unwrittenStops.delete(namespace);
    }
    return readReleaseStop(client, ownNamespace, namespace);
  }

  #limitReason(lock: LockRef): string | null {
    const isWithinLimit = this.#limit.allows(describeLock(lock), this.#options.clock.monotonicMs());
    return isWithinLimit ? null : 'it was released early three times within ten minutes';
  }

  async #checkNamespace(namespace: string): Promise<string | null> {
    const reason = await this.#stopReason(namespace);
    if (reason !== null) return reason;
    const access = { group: 'coordination.k8s.io', resource: 'leases', verb: 'patch', namespace };
    const hasPermission = await isAllowedByRbac(this.#options.client, access);
    if (hasPermission) this.#withoutPermission.delete(namespace);
    else this.#withoutPermission.add(namespace);
    return hasPermission ? null : mayNotPatchMessage(namespace);
  }
}

export function mayNotPatchMessage(namespace: string): string {
  return `lockwarden may not patch Leases in ${namespace} (docs/extras/failover.md has the command)`;
}
