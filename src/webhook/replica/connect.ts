/** A replica's first requests to the API server at startup, before any watch starts. */
import { isKubeErrorOfKind, isTransientError, KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import { heartbeatLeaseName } from '../heartbeat/heartbeat-record.ts';
import { webhookConfigurationPlace } from '../registration/webhook-configuration.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { readClusterUid } from '../../kube-client/cluster-identity.ts';
import { readOwnUsername } from '../../kube-client/own-user.ts';
import { create, sendObjectRequest, get } from '../../kube-client/requests.ts';
import { leases, namespaces } from '../../kube-client/resources.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import type { PickDependencies } from './context.ts';

type Options = PickDependencies<
  'client' | 'identity' | 'isStandalone' | 'logger' | 'readiness' | 'serverTime' | 'sleep',
  'election' | 'namespace' | 'port' | 'replicaName' | 'webhookUrl'
>;

/** LIMIT: at startup, an administrator who has fixed the access to the API server should not wait longer than this for a retry. */
const retryCapMs = 10_000;

/**
 * Checks that no other installation of lockwarden runs in the cluster. Then reads the cluster's identity, this process's user name and the
 * API server's time. Failed requests are retried until `signal` aborts.
 * @throws LockwardenError `AlreadyGuarded` if another installation runs
 */
export async function connectToApiServerAtStartup(options: Options, signal: AbortSignal): Promise<void> {
  const { logger, readiness, sleep } = options;
  const backoff = new Backoff({ capMs: retryCapMs });
  while (!signal.aborted) {
    try {
      await connectOnce(options, signal);
      return;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      if (error.kind === 'aborted') return;
      const retryInMs = backoff.nextMs(error.retryAfterMs);
      logger.warn({ reason: error.message, retryInMs }, 'API server not reached');
      readiness.set('certificate', false, error.message);
      await sleep(retryInMs, signal);
    }
  }
}

async function connectOnce(options: Options, signal: AbortSignal): Promise<void> {
  const { client, identity, serverTime } = options;
  const other = await otherInstallation(options, signal);
  if (other !== null) {
    throw new LockwardenError(
      'AlreadyGuarded',
      `another lockwarden protects this cluster already, through ${other}, so this one ends and has changed nothing; if the other is gone, run \`kubectl delete validatingwebhookconfiguration lockwarden\``,
    );
  }
  if (options.isStandalone) await createNamespace(options, signal);
  identity.cluster = await readClusterUid(client, signal);
  await serverTime.sampleOnce(signal);
  identity.username = await readOwnUsername(client, signal).catch((error: unknown) => {
    if (isTransientError(error)) throw error;
    // An old API server cannot tell lockwarden its own user name. If lockwarden then releases the lock of a dead holder, the webhook checks
    // that write like a write by any other client.
    return null;
  });
}

/** A standalone process (`--webhook-url`) is not installed from manifests, so it creates lockwarden's namespace itself. */
async function createNamespace({ config, client, logger }: Options, signal: AbortSignal): Promise<void> {
  try {
    await create(client, namespaces, { metadata: { name: config.namespace } }, { signal });
    logger.info({ namespace: config.namespace }, 'namespace created');
  } catch (error) {
    // Forbidden is ignored, because the namespace may exist anyway. If it does not, the webhook's self-test reports that later.
    if (!isKubeErrorOfKind(error, 'already-exists') && !isKubeErrorOfKind(error, 'forbidden')) throw error;
  }
}

/** SOURCE: https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables (every pod has it) */
const isInPod = (): boolean => process.env['KUBERNETES_SERVICE_HOST'] !== undefined;

/**
 * Returns the webhook address of another lockwarden installation in this cluster, or null if there is none. Two installations would keep
 * overwriting each other's webhook configuration.
 */
async function otherInstallation({ config, client }: Options, signal: AbortSignal): Promise<string | null> {
  const { webhookUrl, namespace, port, election, replicaName } = config;
  // Forbidden is ignored: a process that may not read the webhook configuration cannot write it either, and logs that later.
  const configuration = await get(client, webhookConfigurationPlace, { signal }).catch(
    nullOnErrorKind('forbidden'),
  );
  const { service, url = '' } = configuration?.webhooks?.[0]?.clientConfig ?? {};
  if (service?.name) {
    // The registered Service is this installation's own only if it is in this namespace, and this process runs in a pod.
    if (isInPod() && service.namespace === namespace) return null;
    return `the Service ${service.name} in namespace ${service.namespace ?? ''}`;
  }
  // Replicas with a leader election never fight over the webhook configuration, because only the leader writes it. So a different URL, as
  // during a rolling update, is no conflict.
  if (election !== null || webhookUrl === null || url === '') return null;
  if (port !== 0 && url === webhookUrl.href) return null;
  // A webhook configuration that a killed process has left behind may be replaced. To tell whether the other process is alive, check
  // whether it still renews lockwarden's heartbeat Lease.
  const heartbeat = { ...leases, namespace, name: heartbeatLeaseName };
  const answer = await sendObjectRequest(client, heartbeat, { method: 'GET', signal })
    .catch(nullOnErrorKind('not-found'))
    .catch(nullOnErrorKind('forbidden'));
  const { holder, renewTime, durationSeconds } = leaseRecordFromSpec(answer?.object.spec);
  const endsMs = (parseTimestampMs(renewTime) ?? 0) + durationSeconds * 1000;
  const isAlive = holder !== '' && holder !== replicaName && endsMs > (answer?.dateMs ?? 0);
  return isAlive ? url : null;
}
