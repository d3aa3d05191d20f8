/** Finds the addresses, CAs and token for the read API, the HTTPS endpoint on which a replica serves its recent rejections. */
import { readFile } from 'node:fs/promises';
import type { Pod } from '../../../../api-server/objects.ts';
import { hostAndPortOfUrl } from '../../../../api-server/proxy.ts';
import { contextNamespace } from '../../../../api-server/login/kubeconfig.ts';
import { openPortForward } from '../../../../api-server/port-forward.ts';
import { create, get } from '../../../../api-server/requests.ts';
import { serviceAccountTokens, webhookConfigurations } from '../../../../api-server/resources.ts';
import { ownWebhookConfigurationName } from '../../../../enforcement/cel/webhook-configuration.ts';
import { parseNamespace } from '../../../../replica/config.ts';
import { LockwardenError, usageError } from '../../../../runtime/errors.ts';
import { unreadableFileError } from '../../../../text/input/files.ts';
import { readApiAudience } from '../../../../stored/names.ts';
import { replicaPodOf } from '../log-periods.ts';
import type { LogSourceOptions } from './options.ts';
import type { ReadApiEndpoint } from './read-api-client.ts';
import type { LazyClusterConnection } from './replicas.ts';

/** The name and default number of the port on which a replica serves its recent rejections, as in lockwarden's manifests. */
const portName = 'review';
const portDefault = '9444';
/** LIMIT: the lifetime of the requested token. It is longer than a replica keeps a watch open, so it does not expire first. */
const expirationSeconds = 3_600;

/** Finds the replicas' read API: at the address in `--server`, or else through a port-forward to each ready replica. */
export async function findReadApiEndpoints(
  cluster: LazyClusterConnection,
  options: LogSourceOptions,
  signal: AbortSignal,
): Promise<readonly ReadApiEndpoint[]> {
  const { caFile, server, readPort = portDefault, lockwardenNamespace: namespace } = options;
  const { ca, host } = caFile === undefined ? await registration(cluster) : { ca: await readText(caFile) };
  if (server !== undefined) {
    const url = parseServer(server);
    const given = hostAndPortOfUrl(url);
    const address = { host: given.host, port: Number(given.port) };
    const serverName = options.serverName ?? host ?? address.host;
    return [{ id: url.host, name: url.host, ca, serverName, transport: () => address }];
  }
  const serverName = options.serverName ?? host ?? `lockwarden.${namespace}.svc`;
  return (await cluster.replicaPods(signal)).filter(isReady).map((pod) => {
    const target = { namespace, pod: pod.metadata?.name ?? '', port: readPortOf(pod, readPort) };
    const transport = async () => ({ socket: await openPortForward(cluster.config, target) });
    const { startedMs } = replicaPodOf(pod, namespace);
    return { id: pod.metadata?.uid ?? '', name: target.pod, startedMs, ca, serverName, transport };
  });
}

/** Reads the bearer token from `--token-file`, or else requests one for `--service-account`. The token is never cached. */
export async function fetchReadApiToken(
  cluster: LazyClusterConnection,
  options: LogSourceOptions,
): Promise<string> {
  const { serviceAccount = '', tokenFile } = options;
  if (tokenFile !== undefined) return (await readText(tokenFile)).trim();
  const [name = '', ownNamespace] = serviceAccount.split('/').toReversed();
  const namespace = parseNamespace(ownNamespace ?? options.namespace ?? contextNamespace(cluster.config));
  const spec = { audiences: [readApiAudience], expirationSeconds };
  const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec };
  const { status } = await create(cluster.client, { ...serviceAccountTokens, namespace, name }, request);
  return status?.token ?? '';
}

/** Reads the CA bundle and the host name from lockwarden's webhook configuration, to verify the certificate of a replica. */
async function registration({ client }: LazyClusterConnection): Promise<{ ca: string; host?: string }> {
  const configuration = await get(client, { ...webhookConfigurations, name: ownWebhookConfigurationName });
  if (configuration === null) {
    const advice = 'run `lockwarden status` to see whether it is installed';
    throw new LockwardenError('StorageFailed', `lockwarden is not registered in this cluster: ${advice}`);
  }
  const { caBundle, service, url } = configuration.webhooks?.[0]?.clientConfig ?? {};
  if (!caBundle) {
    const advice = 'wait until lockwarden is registered, or give --ca-file';
    throw new LockwardenError('CertificateInvalid', `the webhook configuration has no CA yet: ${advice}`);
  }
  const ca = Buffer.from(caBundle, 'base64').toString('utf8');
  if (service !== undefined) return { ca, host: `${service.name ?? ''}.${service.namespace ?? ''}.svc` };
  return url !== undefined && URL.canParse(url) ? { ca, host: hostAndPortOfUrl(new URL(url)).host } : { ca };
}

function isReady(pod: Pod): boolean {
  return pod.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
}

function readPortOf(pod: Pod, fallback: string): number {
  const ports = pod.spec?.containers?.flatMap((each) => each.ports ?? []);
  const named = ports?.find(({ name }) => name === portName)?.containerPort;
  if (named !== undefined) return named;
  const port = /^\d{1,5}$/.test(fallback) ? Number(fallback) : 0;
  if (port >= 1 && port <= 65_535) return port;
  throw usageError(`--read-port does not take \`${fallback}\`: give a port`);
}

function parseServer(value: string): URL {
  const url = URL.parse(value);
  if (url?.protocol === 'https:' && url.pathname === '/' && url.search === '' && url.username === '')
    return url;
  throw usageError(`--server does not take \`${value}\`: give https://HOST:PORT`);
}

function readText(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error: unknown) => {
    throw unreadableFileError(path, error, 'StorageFailed');
  });
}
