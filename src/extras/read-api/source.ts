/** Reads recent rejections from the read API of the replicas. All are asked, because each knows only its own. */
import { readFile } from 'node:fs/promises';
import { KubeError, nullOnErrorKind, redactUrlCredentials } from '../../kube-client/errors.ts';
import { contextNamespace } from '../../kube-client/login/kubeconfig.ts';
import type { Pod } from '../../kube-client/objects.ts';
import { openPortForward } from './port-forward.ts';
import { hostAndPortOf } from '../../kube-client/proxy.ts';
import { get } from '../../kube-client/requests.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { connectTcp } from '../../kube-client/tcp.ts';
import type { JsonObject } from '../../general/json.ts';
import { webhookConfigurationPlace } from '../../webhook/registration/webhook-configuration.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import { setInLruMap } from '../../general/lru.ts';
import { LockwardenError, messageOf, usageError } from '../../runtime/errors.ts';
import { caConfigMapName, readApiAudience } from '../../webhook/replica/names.ts';
import { unreadableFileError } from '../../text/input/files.ts';
import { inlineStep } from '../../text/print/advice.ts';
import type { LogCollector } from '../../inspect/logs/collector.ts';
import { parseBareViolation, type LoggedViolation } from '../../inspect/logs/entry.ts';
import { permanentErrors, replicaPodOf } from '../../inspect/logs/pod-logs.ts';
import * as api from './client.ts';
import { repeatKey } from '../../inspect/logs/rejections.ts';
import {
  readingStartOf,
  type LogSession,
  type ReplicaRef,
  type ReplicaSource,
} from '../../inspect/logs/source.ts';
import { totalsOfSummary } from '../../inspect/logs/totals.ts';
import { requestToken } from '../../kube-client/login/identity.ts';

interface Replica extends ReplicaRef, api.ReadApiEndpoint {
  /** When its container started. Null with `--server`. */
  readonly startedMs: number | null;
}

/** LIMIT: as many repeated rejections as ten replicas keep. */
const countsMax = 10_000;
/** LIMIT: longer than a replica keeps a watch open, so that the token does not expire first. */
const expirationSeconds = 3_600;

/** Throws a usage error if `--live` lacks a token, or has an invalid address or port. */
export function checkReadApiFlags({
  serviceAccount,
  tokenFile,
  server,
  readPort,
}: Partial<LogSession['options']>): void {
  if (serviceAccount === undefined && tokenFile === undefined)
    throw usageError('--live needs a token: give --service-account NAME (with -n), or --token-file');
  if (server !== undefined) parseServer(server);
  if (readPort !== undefined) parseReadPort(readPort);
}

/** The source that reads and follows the read API of the replicas, for `--live`. */
export function readApiSource(session: LogSession, collector: LogCollector): ReplicaSource<Replica> {
  const { options, io } = session;
  const { namespace } = options;
  checkReadApiFlags(options);
  const counts = new Map<string, number>();

  function onRecord(raw: JsonObject): void {
    const rejection = newWritesIn(raw, counts);
    if (rejection) collector.add(rejection);
  }

  function onSaved(saved: readonly unknown[]): void {
    for (const total of totalsOfSummary(saved)) collector.add(total);
  }

  /**
   * Notes that a replica's answer covers all time since it started. With `--server`, neither that time nor the other replicas are known.
   */
  function cover({ name: replica, startedMs }: Replica): void {
    const periods = startedMs === null ? [] : [{ fromMs: startedMs, toMs: Infinity }];
    collector.cover({ replica, isRunning: true, periods });
  }

  async function createQuery(signal: AbortSignal): Promise<api.ReadApiQuery> {
    const since = readingStartOf(options.period);
    const params = {
      ...(namespace !== undefined && { namespace }),
      ...(since !== null && { since }),
    };
    return { token: await fetchToken(session), params, signal, onRecord };
  }

  return {
    noReplicas: `there is no pod of lockwarden that is ready in the namespace \`${options.lockwardenNamespace}\`: name another with --lockwarden-namespace, or give --server`,
    // LIMIT: 8 to 15 s with the back-off. A failed port-forward does not show whether the pod still exists.
    attemptsMax: 5,

    isTransient(error) {
      if (error instanceof api.ReadApiError) return error.isTransient;
      return error instanceof KubeError && error.kind !== 'invalid' && !permanentErrors.includes(error.kind);
    },

    async find(signal) {
      const replicas = await findReplicas(session, signal);
      collector.expect(replicas);
      return replicas;
    },

    async read(replicas, signal) {
      const query = await createQuery(signal);
      const lists = replicas.map(async (each) => {
        const onLeasesOnly = () => collector.addStart({ atMs: each.startedMs ?? 0, isLeasesOnly: true });
        await api.listRejections(each, { ...query, onLeasesOnly, onSaved });
        cover(each);
      });
      const failures = (await Promise.allSettled(lists)).filter((result) => result.status === 'rejected');
      if (failures.length === replicas.length) throw failures[0]?.reason;
      for (const { reason } of failures) io.onCaveat(`left out: ${messageOf(reason)}`);
    },

    async readSummary(signal) {
      const replicas = await findReplicas(session, signal);
      const query = { ...(await createQuery(signal)), onRecord: () => undefined, onSaved };
      await Promise.allSettled(replicas.map((each) => api.listRejections(each, query)));
    },

    async follow(replica, signal, onProgress) {
      await api.watchRejections(replica, await createQuery(signal), () => {
        cover(replica);
        onProgress();
      });
      return 'ended';
    },
  };
}

/**
 * Returns an entry for only the writes of a record that `counts` lacks, and updates `counts`. Null if nothing is new, or the record is
 * invalid. The API reports the total count of each repeated rejection, and sends all records again after a reconnection.
 */
export function newWritesIn(raw: JsonObject, counts: Map<string, number>): LoggedViolation | null {
  const rejection = parseBareViolation(raw);
  if (!rejection) return null;
  const { record, lastMs } = rejection;
  const key = repeatKey(rejection);
  const previous = counts.get(key);
  setInLruMap(counts, key, record.count, countsMax);
  if (previous === undefined) return rejection;
  if (previous === record.count) return null;
  // A lower count means that the replica forgot this rejection and began counting again, so all its writes are new.
  const count = record.count > previous ? record.count - previous : record.count;
  return { ...rejection, atMs: lastMs, record: { ...record, count, firstSeen: record.lastSeen } };
}

/** Finds the replicas to ask: the address in `--server`, or else a port-forward to each ready pod. */
async function findReplicas(session: LogSession, signal: AbortSignal): Promise<readonly Replica[]> {
  const { caFile, server, serverName, readPort, lockwardenNamespace: namespace } = session.options;
  const { ca, host } = caFile === undefined ? await readTrust(session) : { ca: await readText(caFile) };
  const withTrust = (fallback: string) => ({
    ca,
    serverName: serverName ?? host ?? fallback,
    isRunning: true,
  });
  if (server !== undefined) {
    const url = parseServer(server);
    const given = hostAndPortOf(url);
    const transport = (stop: AbortSignal) => connectTcp(given.host, Number(given.port), stop);
    return [{ id: url.host, name: url.host, startedMs: null, ...withTrust(given.host), transport }];
  }
  return (await session.replicaPods(signal)).filter(isReady).map((pod) => {
    const replica = replicaPodOf(pod, namespace);
    const target = { namespace, pod: replica.name, port: readPortOf(pod, readPort) };
    const transport = () => openPortForward(session.config, target);
    return { ...replica, ...withTrust(`lockwarden.${namespace}.svc`), transport };
  });
}

/** Reads `--token-file`, or else requests a token for `--service-account`. The token is never cached. */
async function fetchToken(session: LogSession): Promise<string> {
  const { serviceAccount = '', tokenFile, namespace: asked } = session.options;
  if (tokenFile !== undefined) return (await readText(tokenFile)).trim();
  const [name = '', given] = serviceAccount.split('/').toReversed();
  const namespace = parseNamespace(given ?? asked ?? contextNamespace(session.config));
  const options = { pod: null, expirationSeconds, audiences: [readApiAudience] };
  return requestToken(session.client, { namespace, name }, options);
}

/** The CA and the host name that a replica's certificate must have. */
interface Trust {
  readonly ca: string;
  readonly host?: string | undefined;
}

/** Reads the CA from the webhook configuration, or else from a ConfigMap. Teams may not read the first, which has a secret path. */
async function readTrust(session: LogSession): Promise<Trust> {
  const registered = await readRegistration(session).catch(nullOnErrorKind('forbidden'));
  return registered ?? (await readPublishedTrust(session));
}

async function readPublishedTrust(session: LogSession): Promise<Trust> {
  const { client, options } = session;
  const place = { ...configMaps, namespace: options.lockwardenNamespace, name: caConfigMapName };
  const published = await get(client, place).catch((error: unknown) => {
    throw session.withEventsAdvice(error, ', or give --ca-file');
  });
  const { 'ca.crt': ca, host } = published?.data ?? {};
  if (ca !== undefined) return { ca, host };
  const advice = 'ask an administrator to add the component read-api, or give --ca-file';
  const what = `the ConfigMap \`${caConfigMapName}\` is missing in \`${place.namespace}\``;
  throw new LockwardenError('CertificateInvalid', `${what}: ${advice}`);
}

async function readRegistration({ client }: LogSession): Promise<Trust> {
  const configuration = await get(client, webhookConfigurationPlace);
  if (!configuration) {
    const advice = `run ${inlineStep`lockwarden status`} to see whether it is installed`;
    throw new LockwardenError('StorageFailed', `lockwarden is not registered in this cluster: ${advice}`);
  }
  const { caBundle, service, url = '' } = configuration.webhooks?.[0]?.clientConfig ?? {};
  if (!caBundle) {
    const advice = 'wait until lockwarden is registered, or give --ca-file';
    throw new LockwardenError('CertificateInvalid', `the webhook configuration has no CA yet: ${advice}`);
  }
  const ca = Buffer.from(caBundle, 'base64').toString();
  if (service) return { ca, host: `${service.name ?? ''}.${service.namespace ?? ''}.svc` };
  return URL.canParse(url) ? { ca, host: hostAndPortOf(new URL(url)).host } : { ca };
}

function isReady(pod: Pod): boolean {
  return pod.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
}

/**
 * The port of a pod's read API: the one named `review`, or else `--read-port`. The name and the default number are those of lockwarden's
 * manifests.
 */
function readPortOf(pod: Pod, flag = '9444'): number {
  const ports = pod.spec?.containers?.flatMap((each) => each.ports ?? []);
  const named = ports?.find(({ name }) => name === 'review')?.containerPort;
  return named ?? parseReadPort(flag);
}

function parseReadPort(flag: string): number {
  const port = /^\d{1,5}$/.test(flag) ? Number(flag) : 0;
  if (port >= 1 && port <= 65_535) return port;
  throw usageError(`--read-port does not take \`${flag}\`: give a port`);
}

function parseServer(value: string): URL {
  const url = URL.parse(value);
  if (url?.protocol === 'https:' && url.pathname === '/' && !url.search && !url.username && !url.password)
    return url;
  throw usageError(`--server does not take \`${redactUrlCredentials(value)}\`: give https://HOST:PORT`);
}

function readText(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error: unknown) => {
    throw unreadableFileError(path, error, 'StorageFailed');
  });
}
