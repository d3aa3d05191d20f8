/** `lockwarden explain`: shows the settings of a lock, their sources, and how a takeover would be judged now. */
import { createKubeClient } from '../../api-server/client.ts';
import { protectionOf } from '../../stand-in/protection.ts';
import { standInScope } from '../../stand-in/terms.ts';
import { describeLock } from '../../core/lock.ts';
import { readGuard } from '../../inspect/cluster/guard.ts';
import { readFences } from '../../inspect/cluster/installation.ts';
import { findLock } from '../../inspect/cluster/one-lock.ts';
import { requirePolicies } from '../../inspect/cluster/policies.ts';
import { processIo, type Io } from '../io.ts';
import { lockAndConfig, type LockOptions } from '../lock-name.ts';
import { faultsOf } from '../../inspect/explain/cluster-faults.ts';
import { hindrancesOf } from '../../inspect/explain/early-release.ts';
import { explanationOf } from '../../inspect/explain/explanation.ts';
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
    const [{ store, conditions }, found, allFences] = await Promise.all([
      requirePolicies(client, lock.namespace, ownNamespace),
      findLock({ client, clock: io.clock, namespace: lock.namespace, ownNamespace }, lock),
      readFences(client),
    ]);
    const fences = allFences === null ? null : (allFences.get(describeLock(lock)) ?? []);
    const effective = store.effectiveFor(lock);
    const { guard, standIn, doubt, suspension } = await readGuard(client, ownNamespace, store);
    const scope = standIn === 'Ready' || standIn === 'Awake' ? standInScope(store, ownNamespace) : null;
    const protection = protectionOf(lock, effective, scope, guard);
    // Report `Unknown` only if the answer depends on the stand-in and that could not be read.
    const isUnknown = standIn === 'Unknown' && lock.kind === 'Lease' && protection === 'Nothing';
    const known = {
      client,
      clock: io.clock,
      ownNamespace,
      found,
      effective,
      conditions,
      isSuspended: suspension !== null,
    };
    const explanation = explanationOf({
      ...found,
      lock,
      effective,
      whileDown: isUnknown ? 'Unknown' : protection,
      fences,
      faults: await faultsOf(client, lock, { ...known, store, hasFences: (fences?.length ?? 0) > 0 }),
      ...(await hindrancesOf(lock, known)),
      ...(doubt === null && { guard }),
    });
    io.stdout.write(render(explanation, options.output));
    return 0;
  } finally {
    client.close();
  }
}
