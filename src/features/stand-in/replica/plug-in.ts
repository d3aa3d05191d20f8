import { messageOf } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/ports.ts';
import type { Replica } from '../../../webhook/feature.ts';
import type { ProvableThefts } from '../../../webhook/registration/webhook-configuration.ts';
import { provableTheftsOf } from '../provable-thefts.ts';
import { ConfinementChecker } from './confinement-check.ts';
import { FrozenViewDetector } from './frozen-view-check.ts';
import { StandInReconciler } from './reconciler.ts';
import type { StandInScope } from '../scope.ts';
import { formatStep } from '../../../text/print/advice.ts';

/** Plugs the stand-in into a replica, with the webhook for provable thefts and the checks for frozen caches and confinement. */
export function addStandIn(replica: Replica): StandInReconciler {
  const { context, store, heartbeat, canary, add, lead } = replica;
  const standInReconciler = lead(new StandInReconciler({ ...context, heartbeat }, store));
  add('checks', {
    start: () => void context.sync.done.then(replica.guard(() => standInReconciler.enable())),
  });
  replica.onUnregister((hurry) => removeStandIn(standInReconciler, context.logger, hurry));
  if (heartbeat !== null && !context.config.canaryFailsOpen) addCertainThefts(replica, standInReconciler);
  const frozen = context.metrics.registry.computed(
    'lockwarden_api_server_frozen_view',
    'Whether the admission policies of an API server see Leases that no longer change. Only the leader reports it.',
  );
  if (heartbeat !== null) {
    const views = lead(new FrozenViewDetector({ ...context, heartbeat, standInReconciler, canary }));
    frozen.follow(() => (views.isFrozen === null ? null : Number(views.isFrozen)));
  }
  addConfinementCheck(replica);
  return standInReconciler;
}

function addConfinementCheck({ context, lead }: Replica): void {
  const unconfined = context.metrics.registry.computed(
    'lockwarden_account_unconfined',
    'Whether the limits or the confinement of lockwarden’s account do not apply. Only the leader reports it.',
  );
  if (context.isStandalone) return;
  const checker = lead(new ConfinementChecker(context));
  unconfined.follow(() => (checker.isUnconfined === null ? null : Number(checker.isUnconfined)));
}

/** Gives the replica the condition for provable thefts. It is cached, because the leader asks every second, and it rarely changes. */
function addCertainThefts(replica: Replica, reconciler: StandInReconciler): void {
  const { config, identity } = replica.context;
  let last: { scope: StandInScope; clockSkewMs: number; thefts: ProvableThefts | null } | null = null;
  replica.failClosedFor(() => {
    const scope = reconciler.desiredScope;
    const clockSkewMs = replica.heartbeat?.annotatedSkewMs ?? 0;
    if (last?.scope === scope && last.clockSkewMs === clockSkewMs) return last.thefts;
    const installation = { ownNamespace: config.namespace, username: identity.username, clockSkewMs };
    last = { scope, clockSkewMs, thefts: provableTheftsOf(scope, replica.store, installation) };
    return last.thefts;
  });
}

/** Removes the stand-in when a replica unregisters. A failure is logged, with the command that deletes the objects. */
export async function removeStandIn(
  reconciler: Pick<StandInReconciler, 'remove'>,
  logger: Logger,
  hurry: AbortSignal,
): Promise<void> {
  await reconciler.remove(hurry).catch((error: unknown) => {
    const kinds = 'validatingadmissionpolicybindings,validatingadmissionpolicies';
    const labels = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=switch';
    const remedy = formatStep(['kubectl', 'delete', kinds, '-l', labels], 'user');
    logger.error({ reason: messageOf(error), remedy }, 'switch not removed');
  });
}
