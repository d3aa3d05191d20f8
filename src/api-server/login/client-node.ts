/** Makes client-node's KubeConfig behave like kubectl. All workarounds for their differences are here. */
import { readFileSync } from 'node:fs';
import type { OutgoingHttpHeaders } from 'node:http';
import type { RequestOptions } from 'node:https';
import { isIP } from 'node:net';
import { getCACertificates } from 'node:tls';
import { KubeConfig } from '@kubernetes/client-node';
import { LockwardenError } from '../../runtime/errors.ts';
import { whyUnreadable } from '../../text/input/files.ts';
import { impersonationHeaders, trimHeaderValues } from '../client.ts';
import {
  getExecPluginCredential,
  interactiveLoginTimeoutMs,
  discardCachedCredential,
  type ExecPlugin,
} from './exec-plugin.ts';
import { asList, asText, fieldsOf, isObject, asUnchecked, type JsonObject } from '../../core/locks/json.ts';
import { getOrRefreshIdToken, type OidcLogin } from './oidc.ts';
import { hostAndPortOfUrl, proxyUrlForServer, type EnvironmentVariables } from '../proxy.ts';
import {
  parseExecConfig,
  parseOidcSettings,
  kubeconfigEntryName,
  type ClusterEntry,
  type ContextEntry,
  type UserEntry,
} from './kubeconfig-fields.ts';

/** A context of a kubeconfig with its cluster and its user, as they are written there, but with absolute paths. */
export interface SelectedKubeconfigContext {
  readonly name: string;
  readonly context: ContextEntry;
  readonly cluster: ClusterEntry;
  readonly user: UserEntry;
  /** The file that defines the user. */
  readonly userFile: string;
  readonly environment: EnvironmentVariables;
  /** Whether a person may be there to log in. */
  readonly isAttended: boolean;
}

export class KubectlCompatibleConfig extends KubeConfig {
  readonly loginMs: number | undefined;
  readonly #plugin: ExecPlugin | null;
  readonly #oidc: OidcLogin | null;
  readonly #impersonation: OutgoingHttpHeaders;

  constructor(chosen: SelectedKubeconfigContext) {
    super();
    const { name, context, cluster, user, isAttended } = chosen;
    // client-node omits the certificate authority if there is no user.
    const names = { cluster: asText(context.cluster), user: asText(context.user) || 'nobody' };
    const { exec, ...others } = user;
    this.#oidc = oidcLoginOf(chosen);
    const provider = { ...(isOidc(user) && { 'auth-provider': undefined }), ...tokenFile(user) };
    this.loadFromString(
      JSON.stringify({
        'current-context': name,
        contexts: [{ name, context: { ...context, ...names } }],
        clusters: [{ name: names.cluster, cluster: forClientNode(cluster) }],
        users: [{ name: names.user, user: { ...others, ...provider } }],
      }),
    );
    const config = isObject(exec) ? parseExecConfig(exec) : null;
    this.#plugin = config && {
      exec: config,
      cluster: config.provideClusterInfo ? clusterInformation(cluster) : null,
      isAttended,
    };
    this.loginMs =
      isAttended && (this.#plugin ?? this.#oidc) !== null ? interactiveLoginTimeoutMs : undefined;
    this.#impersonation = impersonationOf(user);
  }

  /** Sets what a request to the API server needs, for port-forwards as well. */
  override async applyToHTTPSOptions(options: RequestOptions): Promise<void> {
    const user = this.getCurrentUser();
    if (this.#plugin !== null && user !== null) {
      const { token, clientCertificateData, clientKeyData } = await getExecPluginCredential(this.#plugin);
      const given = { certData: base64(clientCertificateData), keyData: base64(clientKeyData) };
      this.users = [{ ...user, token, ...(clientCertificateData !== '' && given) }];
    }
    if (this.#oidc !== null && user !== null)
      this.users = [{ ...user, token: await getOrRefreshIdToken(this.#oidc) }];
    // client-node keeps its first agent, whose certificates would override those that have been rotated since.
    (Reflect.get(this, 'agentCache') as Map<string, unknown>).clear();
    await super.applyToHTTPSOptions(options);
    adjustProxyAgent(options, this.getCurrentCluster()?.proxyUrl ?? '');
    options.headers = { ...trimHeaderValues(options.headers), ...this.#impersonation };
  }

  /** Called after a 401. Discards the exec plugin's cached credential. Returns false if there is no plugin. */
  renewCredentials(sentMs: number): boolean {
    if (this.#plugin !== null) discardCachedCredential(this.#plugin, sentMs);
    return this.#plugin !== null;
  }
}

/** The in-cluster config of the pod's ServiceAccount. `server` overrides the address from the pod's environment. */
export function loadInClusterConfig(server?: string): KubeConfig {
  const config = new KubeConfig();
  config.loadFromCluster();
  if (server !== undefined) config.clusters = config.clusters.map((cluster) => ({ ...cluster, server }));
  return config;
}

/** client-node has no settings for the agents that it makes for proxies. */
function adjustProxyAgent({ agent, ca, rejectUnauthorized }: RequestOptions, proxyUrl: string): void {
  if (typeof agent !== 'object') return;
  // kubectl lets a SOCKS proxy look up the name, which often only the cluster's network knows.
  if (proxyUrl.startsWith('socks')) Object.assign(agent, { shouldLookup: false });
  if (!proxyUrl.startsWith('https:')) return;
  const url = new URL(proxyUrl);
  const { host, port } = hostAndPortOfUrl(url);
  const proxyRequestOptions: RequestOptions = {
    // kubectl checks a proxy's certificate as it checks the cluster's.
    ...(ca !== undefined && { ca: [...getCACertificates(), ...[ca].flat()] }),
    ...(rejectUnauthorized === false && { rejectUnauthorized }),
    servername: isIP(host) === 0 ? host : '',
  };
  // Without a protocol, hpagent still uses TLS, but does not set the host as the server name, which Node rejects for an address.
  const proxy = { hostname: host, port, username: url.username, password: url.password };
  Object.assign(agent, { proxy, proxyRequestOptions });
}

function isOidc(user: UserEntry): boolean {
  return user['auth-provider']?.name === 'oidc';
}

/** The user's OIDC login. Null if the user has no OIDC provider, or has a token, which kubectl prefers. */
function oidcLoginOf({ context, user, userFile, environment }: SelectedKubeconfigContext): OidcLogin | null {
  const hasToken = asText(user.token) !== '' || asText(user.tokenFile) !== '';
  if (!isOidc(user) || hasToken) return null;
  return {
    place: { file: userFile, user: asText(context.user) },
    settings: parseOidcSettings(user['auth-provider']?.config),
    routeTo: async (url, settings) => {
      const cluster = {
        server: url.origin,
        'proxy-url': proxyUrlForServer(url, environment) ?? undefined,
        'certificate-authority': settings['idp-certificate-authority'] || undefined,
        'certificate-authority-data': settings['idp-certificate-authority-data'] || undefined,
      };
      const anonymous = { context: { cluster: 'provider' }, user: {}, userFile, isAttended: false };
      const options: RequestOptions = {};
      await new KubectlCompatibleConfig({
        ...anonymous,
        name: 'provider',
        cluster,
        environment,
      }).applyToHTTPSOptions(options);
      return options;
    },
  };
}

function forClientNode(cluster: ClusterEntry): ClusterEntry {
  const { 'certificate-authority': file, ...others } = cluster;
  return {
    ...others,
    // If both are set, client-node prefers the file and kubectl the data.
    ...(asText(cluster['certificate-authority-data']) === '' && { 'certificate-authority': file }),
    // Without this flag, client-node rejects http.
    ...(asText(cluster.server).startsWith('http:') && { 'insecure-skip-tls-verify': true }),
  };
}

/** `tokenFile` takes precedence over `token`. client-node rereads the file every minute, but supports it only as an auth provider. */
function tokenFile(user: UserEntry): UserEntry {
  const file = asText(user.tokenFile);
  return file === ''
    ? {}
    : { token: null, 'auth-provider': { name: 'tokenFile', config: { tokenFile: file } } };
}

/** SOURCE: https://kubernetes.io/docs/reference/config-api/client-authentication.v1/#client-authentication-k8s-io-v1-Cluster */
function clusterInformation(cluster: ClusterEntry): JsonObject {
  const file = asText(cluster['certificate-authority']);
  const { extensions, ...fields } = cluster;
  const extension = asList(extensions).find(
    (each) => kubeconfigEntryName(each) === 'client.authentication.k8s.io/exec',
  );
  return {
    ...(file !== '' && { 'certificate-authority-data': authorityIn(file) }),
    ...fields,
    'certificate-authority': undefined,
    ...(isObject(extension) && { config: asUnchecked<{ extension: unknown }>(extension).extension }),
  };
}

function authorityIn(file: string): string {
  try {
    return readFileSync(file).toString('base64');
  } catch (error) {
    const why = whyUnreadable(error);
    throw new LockwardenError(
      'KubeconfigMissing',
      `the certificate authority \`${file}\` cannot be read: ${why}`,
    );
  }
}

function impersonationOf(user: UserEntry): OutgoingHttpHeaders {
  const name = asText(user.as);
  if (name === '') return {};
  return impersonationHeaders({
    user: name,
    uid: asText(user['as-uid']),
    groups: asList(user['as-groups']).map(String),
    extra: fieldsOf(user['as-user-extra']) as Readonly<Record<string, readonly string[]>>,
  });
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}
