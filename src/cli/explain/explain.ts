/** `lockwarden explain`: shows the settings of a lock, their sources, and how a takeover would be judged now. */
import { createKubeClient } from '../../api-server/client.ts';
import { protectionOf } from '../../cel/switch-protection.ts';
import { switchScope } from '../../cel/switch-terms.ts';
import { describeLock } from '../../core/lock.ts';
import { readStopReason } from '../../failover/stop.ts';
import { readFences, switchStandsIn } from '../cluster/installation.ts';
import { findLock } from '../cluster/one-lock.ts';
import { requirePolicies } from '../cluster/policies.ts';
import { processIo, type Io } from '../io.ts';
import { lockAndConfig, type LockOptions } from '../lock-name.ts';
import { explanationOf } from './explanation.ts';
import { render, type OutputFormat } from './render.ts';

export interface ExplainOptions extends LockOptions {
  /** lockwarden's own namespace, which no policy covers. */
  readonly lockwardenNamespace: string;
  readonly output: OutputFormat;
}

/** Prints the explanation. Resolves to the exit code. */
export async function explain(options: ExplainOptions, io: Io = processIo()): Promise<number> {
  const { lock, config } = lockAndConfig(options);
  const client = createKubeClient(config);
  try {
    const ownNamespace = options.lockwardenNamespace;
    const [store, found, standsIn, allFences, releaseObstacle] = await Promise.all([
      requirePolicies(client, lock.namespace, ownNamespace),
      findLock({ client, clock: io.clock, namespace: lock.namespace, ownNamespace }, lock),
      switchStandsIn(client, ownNamespace),
      readFences(client),
      // If this cannot be read, assume that nothing stops early releases.
      readStopReason(client, ownNamespace).catch(() => null),
    ]);
    const fences = allFences === null ? null : (allFences.get(describeLock(lock)) ?? []);
    const effective = store.effectiveFor(lock);
    const scope = standsIn === true ? switchScope(store, ownNamespace) : null;
    const protection = protectionOf(lock, effective, scope);
    // Report `Unknown` only if the answer depends on the switch and that could not be read.
    const isUnknown = standsIn === null && lock.kind === 'Lease' && protection === 'Nothing';
    const whileDown = isUnknown ? 'Unknown' : protection;
    const explanation = explanationOf({ ...found, lock, effective, whileDown, fences, releaseObstacle });
    io.stdout.write(render(explanation, options.output));
    return 0;
  } finally {
    client.close();
  }
}
