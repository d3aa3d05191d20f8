/** A replica's first requests to the API server, before any watch starts. */
import { deleteWebhookStep } from '../../core/step.ts';
import { isKubeError, isTransientError, KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import { heartbeatLeaseName } from '../heartbeat/heartbeat-record.ts';
import { withoutCallKey } from '../../core/names/call-path.ts';
import { webhookConfigurationPlace } from '../registration/webhook-configuration.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { readClusterUid } from '../../kube-client/cluster-identity.ts';
import { readOwnUsername } from '../../kube-client/own-user.ts';
import { create, sendObjectRequest, get } from '../../kube-client/requests.ts';
import { leases, namespaces } from '../../kube-client/resources.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { formatStep } from '../../text/print/advice.ts';
import type { PickDependencies } from './context.ts';

type Options = PickDependencies<
  'client' | 'identity' | 'isStandalone' | 'logger' | 'readiness' | 'serverTime' | 'sleep',
  'election' | 'namespace' | 'port' | 'replicaName' | 'webhookUrl'
>;

/** LIMIT: an administrator who has fixed the access should not wait longer for a retry. */
const retryCapMs = 10_000;

/**
 * Reads the cluster's identity, this process's user name and the API server's time. Retries until `signal` aborts.
 * @throws LockwardenError `AlreadyGuarded` if another installation runs
 */
export async function connectAtStartup(options: Options, signal: AbortSignal): Promise<void> {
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
      readiness.set('certificate', { ready: false, why: error.message });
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
      `another lockwarden protects this cluster already, through ${other}, so this one ends and has changed nothing; if the other is gone, run \`${formatStep(deleteWebhookStep, 'user')}\`, and remove its stand-in as \`lockwarden serve --help\` says`,
    );
  }
  if (options.isStandalone) await createNamespace(options, signal);
  identity.cluster = await readClusterUid(client, signal);
  await serverTime.sampleOnce(signal);
  identity.username = await readOwnUsername(client, signal).catch((error: unknown) => {
    if (isTransientError(error)) throw error;
    // An old API server cannot tell the user name. lockwarden's own releases of locks are then checked like any other client's.
    return null;
  });
}

/** Creates lockwarden's namespace, for a standalone process, which is not installed from manifests. */
async function createNamespace({ config, client, logger }: Options, signal: AbortSignal): Promise<void> {
  try {
    await create(client, namespaces, { metadata: { name: config.namespace } }, { signal });
    logger.info({ namespace: config.namespace }, 'namespace created');
  } catch (error) {
    // The namespace may exist although creating it is forbidden. If it does not, the canary reports that later.
    if (!isKubeError(error, 'already-exists', 'forbidden')) throw error;
  }
}

/** SOURCE: https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables (every pod has it) */
const isInPod = (): boolean => process.env['KUBERNETES_SERVICE_HOST'] !== undefined;

/** The webhook address of another installation, or null. Two would keep overwriting each other's webhook configuration. */
async function otherInstallation({ config, client }: Options, signal: AbortSignal): Promise<string | null> {
  const { webhookUrl, namespace, port, election, replicaName } = config;
  // A process that may not read the configuration cannot write it either, and logs that later.
  const configuration = await get(client, webhookConfigurationPlace, { signal }).catch(
    nullOnErrorKind('forbidden'),
  );
  const { service, url: stored = '' } = configuration?.webhooks?.[0]?.clientConfig ?? {};
  const url = withoutCallKey(stored);
  if (service?.name) {
    if (isInPod() && service.namespace === namespace) return null;
    return `the Service ${service.name} in namespace ${service.namespace ?? ''}`;
  }
  // With an election, only the leader writes the address. So a different URL, as during a rolling update, is no conflict.
  if (election !== null || webhookUrl === null || url === '') return null;
  if (port !== 0 && url === webhookUrl.href) return null;
  // What a killed process has left behind may be replaced. A living one still renews the heartbeat.
  const heartbeat = { ...leases, namespace, name: heartbeatLeaseName };
  const answer = await sendObjectRequest(client, heartbeat, { method: 'GET', signal }).catch(
    nullOnErrorKind('not-found', 'forbidden'),
  );
  const { holder, renewTime, durationSeconds } = leaseRecordFromSpec(answer?.object.spec);
  const endsMs = (parseTimestampMs(renewTime) ?? 0) + durationSeconds * 1000;
  const isAlive = holder !== '' && holder !== replicaName && endsMs > (answer?.dateMs ?? 0);
  return isAlive ? url : null;
}
