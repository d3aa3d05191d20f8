/** Reads the suspensions in case their watch hangs, and deletes the RoleBindings whose time has passed. */
import { isKubeError, nullOnErrorKind } from '../kube-client/errors.ts';
import type { RoleBinding } from '../kube-client/objects.ts';
import { remove } from '../kube-client/requests.ts';
import { roleBindings } from '../kube-client/resources.ts';
import { messageOf } from '../runtime/errors.ts';
import { Loop, retryAfterOf } from '../runtime/loop.ts';
import { probeRoundIntervalMs } from './canary/probe-state.ts';
import { endMsOf } from './judge/suspension.ts';
import type { CommonDependencyKeys, PickDependencies } from './replica/context.ts';
import type { SuspensionBindings } from './suspension-bindings.ts';

/** LIMIT: `suspend` and `resume` must take effect within three seconds, but a hanging watch is noticed only after minutes. */
const pollMs = 2_000;
/** LIMIT: a probe's answer counts until the next one is due, with a margin for the request, and for less than those three seconds. */
const probeValidMs = probeRoundIntervalMs + 120;
/**
 * LIMIT: the pause while polls are needless or forbidden. Probes cannot replace them altogether, because the cluster's authorizer may
 * ignore RoleBindings. And a replica that may not read those should not fill the audit log with denials.
 */
const slowPollMs = 60_000;

type Options = PickDependencies<CommonDependencyKeys | 'controls' | 'nowMs', 'namespace'>;

/** Creates the loop. Readiness does not depend on it, or an outage of the API server would make all replicas unready. */
export function createSuspensionPoll(options: Options, bindings: SuspensionBindings): Loop {
  const { clock, controls, logger, sleep } = options;
  let polledAt = -Infinity;

  /** A poll is needless while there is no suspension, a probe has just shown that the cluster has none, and this replica rejects nothing. */
  const dueAt = (): number => {
    if (bindings.all.length > 0 || controls.rejectedAt >= polledAt) return -Infinity;
    return Math.min(controls.seenNotSuspendedAt + probeValidMs, polledAt + slowPollMs);
  };

  const check = async (signal: AbortSignal): Promise<number> => {
    const waitMs = dueAt() - clock.monotonicMs();
    // Nothing wakes the loop, so the pause is short.
    if (waitMs > 0) return Math.min(waitMs, pollMs);
    polledAt = clock.monotonicMs();
    try {
      await bindings.poll({ timeoutMs: pollMs, signal });
    } catch (error) {
      // The watch and the probes already log why the API server does not respond.
      return isKubeError(error, 'forbidden') ? slowPollMs : Math.max(pollMs, retryAfterOf(error));
    }
    const ends = new Map(bindings.all.map(({ binding, suspension }) => [binding, endMsOf(suspension)]));
    const pauses = await Promise.all(
      [...ends].map(([binding, endMs]) => endIfDue(options, binding, endMs, signal)),
    );
    return Math.min(pollMs, ...pauses);
  };

  const onError = (error: unknown, retryInMs: number): void =>
    logger.warn({ reason: messageOf(error), retryInMs }, 'suspension not ended');
  return new Loop({ check, onError, retryMs: pollMs, sleep });
}

/** Deletes a RoleBinding whose time has passed. Resolves to the time until it must be looked at again. */
async function endIfDue(
  { client, config, nowMs }: Options,
  { metadata }: RoleBinding,
  endMs: number,
  signal: AbortSignal,
): Promise<number> {
  const leftMs = endMs - nowMs();
  if (leftMs > 0) return leftMs;
  const { name = '', uid = '', resourceVersion = '' } = metadata ?? {};
  const place = { ...roleBindings, namespace: config.namespace, name };
  // The preconditions keep a suspension that somebody has just extended.
  const body = { preconditions: { uid, resourceVersion } };
  await remove(client, place, { body, signal }).catch(nullOnErrorKind('not-found', 'conflict'));
  return Infinity;
}
