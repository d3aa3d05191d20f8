/** The first contact with the API server, before any watch starts. */
import { isKubeErrorOfKind, isTransientError, KubeError, nullOnErrorKind } from '../../api-server/errors.ts';
import { heartbeatLeaseName } from '../../enforcement/stand-in/policies.ts';
import { webhookConfigurationPlace } from '../../enforcement/cel/webhook-configuration.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { readClusterUid } from '../../api-server/cluster-identity.ts';
import { readOwnUsername } from '../../api-server/own-user.ts';
import { create, sendObjectRequest, get } from '../../api-server/requests.ts';
import { leases, namespaces } from '../../api-server/resources.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import type { PickDependencies } from './context.ts';

type Options = PickDependencies<
  'client' | 'identity' | 'isStandalone' | 'logger' | 'readiness' | 'serverTime' | 'sleep',
  'election' | 'namespace' | 'port' | 'replicaName' | 'webhookUrl'
>;

/** LIMIT: an operator who has fixed something should not wait longer than this to see it. */
const retryCapMs = 10_000;

/**
 * Checks that no other lockwarden runs, and fills in `identity` and `serverTime`. Failed requests are retried until `signal` aborts.
 * @throws LockwardenError `AlreadyGuarded`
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
    // An old API server cannot report the user name. The webhook then judges lockwarden's early releases like anybody else's.
    return null;
  });
}

/** A standalone process is not installed from manifests, so it creates its namespace itself. */
async function createNamespace({ config, client, logger }: Options, signal: AbortSignal): Promise<void> {
  try {
    await create(client, namespaces, { metadata: { name: config.namespace } }, { signal });
    logger.info({ namespace: config.namespace }, 'namespace created');
  } catch (error) {
    // Without the permission to create the namespace, it may still exist. If it does not, the canary says so.
    if (!isKubeErrorOfKind(error, 'already-exists') && !isKubeErrorOfKind(error, 'forbidden')) throw error;
  }
}

/** SOURCE: https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables (every pod has it) */
const isInPod = (): boolean => process.env['KUBERNETES_SERVICE_HOST'] !== undefined;

/** The address of another installation, or null. Two installations would keep overwriting each other's webhook configuration. */
async function otherInstallation({ config, client }: Options, signal: AbortSignal): Promise<string | null> {
  const { webhookUrl, namespace, port, election, replicaName } = config;
  // A process that may not read the configuration cannot write it either, and logs that later.
  const configuration = await get(client, webhookConfigurationPlace, { signal }).catch(
    nullOnErrorKind('forbidden'),
  );
  const { service, url = '' } = configuration?.webhooks?.[0]?.clientConfig ?? {};
  if (service?.name) {
    // Only pods are behind a Service.
    if (isInPod() && service.namespace === namespace) return null;
    return `the Service ${service.name} in namespace ${service.namespace ?? ''}`;
  }
  // Replicas elect who writes the configuration, so they never fight over it, even while a rolling update changes the URL.
  if (election !== null || webhookUrl === null || url === '') return null;
  if (port !== 0 && url === webhookUrl.href) return null;
  // A configuration left by a killed process may be replaced. A live process renews the heartbeat Lease.
  const heartbeat = { ...leases, namespace, name: heartbeatLeaseName };
  const answer = await sendObjectRequest(client, heartbeat, { method: 'GET', signal })
    .catch(nullOnErrorKind('not-found'))
    .catch(nullOnErrorKind('forbidden'));
  const { holder, renewTime, durationSeconds } = leaseRecordFromSpec(answer?.object.spec);
  const endsMs = (parseTimestampMs(renewTime) ?? 0) + durationSeconds * 1000;
  const isAlive = holder !== '' && holder !== replicaName && endsMs > (answer?.dateMs ?? 0);
  return isAlive ? url : null;
}
