/**
 * A program with several replicas. Only the leader works: it increments a counter in a ConfigMap.
 *
 *     node elect.ts                                                         # if lockwarden is installed
 *     node --conditions=lockwarden-source docs/examples/elect.ts            # in a checkout, without a build
 *
 * It uses the cluster in the kubeconfig, and keeps the Lease and the ConfigMap in NAMESPACE. SIGTERM shuts it down gracefully.
 */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiException, CoreV1Api, KubeConfig, V1ConfigMap, V1ObjectMeta } from '@kubernetes/client-node';
import { Elector, leaseLock, type LiveTerm } from 'lockwarden/election';

const namespace = process.env['NAMESPACE'] ?? 'default';
const name = 'elect-example';
const config = new KubeConfig();
config.loadFromDefault();
const core = config.makeApiClient(CoreV1Api);

/** Runs until the term ends. An error that escaped from here would end the election, so a failed write is only logged. */
async function work(term: LiveTerm): Promise<void> {
  console.log(`leading, token ${term.token}`);
  while (!term.signal.aborted) {
    try {
      await countUp(term);
    } catch (error) {
      term.signal.throwIfAborted();
      console.error(`could not count: ${String(error)}`);
    }
    await sleep(1_000, undefined, { signal: term.signal });
  }
}

/** One protected write: read, wait until leadership is certain, and write only if the object is unchanged. */
async function countUp(term: LiveTerm): Promise<void> {
  const found = await read();
  const map = found ?? new V1ConfigMap();
  map.data = { count: String(Number(map.data?.['count'] ?? 0) + 1) };
  await term.whenCertain();
  // The process may stall between that check and the write. The resource version makes the API server reject the write if
  // the object has changed meanwhile. For stores without such versions, use `term.token`: see database.ts.
  if (found === null) {
    map.metadata = new V1ObjectMeta();
    map.metadata.name = name;
    await core.createNamespacedConfigMap({ namespace, body: map });
  } else {
    await core.replaceNamespacedConfigMap({ namespace, name, body: map });
  }
}

async function read(): Promise<V1ConfigMap | null> {
  try {
    return await core.readNamespacedConfigMap({ namespace, name });
  } catch (error) {
    if (error instanceof ApiException && error.code === 404) return null;
    throw error;
  }
}

const elector = new Elector({
  lock: leaseLock({ api: config, namespace, name, identity: `${hostname()}_${randomUUID()}` }),
  onStartedLeading: work,
  onStoppedLeading: () => {
    console.log('not leading any more');
  },
  onNewLeader: (leader) => {
    console.log(`the leader is ${leader ?? 'nobody'}`);
  },
});

const stop = new AbortController();
for (const signal of ['SIGTERM', 'SIGINT'] as const) {
  process.once(signal, () => {
    stop.abort();
  });
}
const end = await elector.run(stop.signal);
// After losing the lease, exit with an error, so that the supervisor restarts the process with a new identity.
process.exitCode = end === 'stopped' ? 0 : 1;
