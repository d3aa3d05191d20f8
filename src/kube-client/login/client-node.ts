/** Makes the KubeConfig of @kubernetes/client-node behave like kubectl. */
import { existsSync, readFileSync } from 'node:fs';
import type { OutgoingHttpHeaders } from 'node:http';
import type { RequestOptions } from 'node:https';
import { KubeConfig } from '@kubernetes/client-node';
import { LockwardenError } from '../../runtime/errors.ts';
import { whyFileIsUnreadable } from '../../text/input/files.ts';
import { createAgent, throughAgent } from '../agent.ts';
import { impersonationHeaders, trimHeaderValues } from '../client.ts';
import { getPluginCredential, loginTimeoutMs, discardCredential, type ExecPlugin } from './exec-plugin.ts';
import { asList, asText, fieldsOf, isObject, asUnchecked, type JsonObject } from '../../general/json.ts';
import { getIdToken, type OidcLogin } from './oidc.ts';
import { proxyUrlFor, type EnvironmentVariables } from '../proxy.ts';
import {
  parseExecConfig,
  parseOidcSettings,
  kubeconfigEntryName,
  type ClusterEntry,
  type ContextEntry,
  type UserEntry,
} from './kubeconfig-fields.ts';

/** The selected context with its cluster and user, as written in the kubeconfig, except that file paths are absolute. */
interface ChosenContext {
  readonly name: string;
  readonly context: ContextEntry;
  readonly cluster: ClusterEntry;
  readonly user: UserEntry;
  /** The file that defines the user. Refreshed OIDC tokens are written back to it. */
  readonly userFile: string;
  readonly environment: EnvironmentVariables;
  /** Whether a person may be present to log in: true for commands, false for the server. */
  readonly isAttended: boolean;
}

/** A KubeConfig for one context, which logs in as kubectl does. */
export class KubectlConfig extends KubeConfig {
  readonly loginMs: number | undefined;
  readonly #plugin: ExecPlugin | null;
  readonly #oidc: OidcLogin | null;
  readonly #impersonation: OutgoingHttpHeaders;

  constructor(chosen: ChosenContext) {
    super();
    const { name, context, cluster, user, isAttended } = chosen;
    // A context without a user gets a dummy user, because client-node otherwise ignores the cluster's certificate authority.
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
    // Like kubectl, do not run the exec plugin if the user also has a password, a token or a certificate.
    const config =
      isObject(exec) && !hasPasswordOrToken(user) && !hasCertificate(user) ? parseExecConfig(exec) : null;
    this.#plugin = config && {
      exec: config,
      cluster: config.provideClusterInfo ? clusterInformation(cluster) : null,
      isAttended,
    };
    this.loginMs = isAttended && (this.#plugin ?? this.#oidc) !== null ? loginTimeoutMs : undefined;
    this.#impersonation = impersonationOf(user);
  }

  /** Adds the credentials and the impersonation headers to a request or a port-forward, and logs in first if necessary. */
  override async applyToHTTPSOptions(options: RequestOptions): Promise<void> {
    const user = this.getCurrentUser();
    if (this.#plugin !== null && user !== null) {
      const { token, clientCertificateData, clientKeyData } = await getPluginCredential(this.#plugin);
      const given = { certData: base64(clientCertificateData), keyData: base64(clientKeyData) };
      this.users = [{ ...user, token, ...(clientCertificateData !== '' && given) }];
    }
    if (this.#oidc !== null && user !== null) this.users = [{ ...user, token: await getIdToken(this.#oidc) }];
    await super.applyToHTTPSOptions(options);
    options.headers = { ...trimHeaderValues(options.headers), ...this.#impersonation };
  }

  renewCredentials(sentMs: number): boolean {
    if (this.#plugin !== null) discardCredential(this.#plugin, sentMs);
    return this.#plugin !== null;
  }
}

/** Creates a KubeConfig for the pod's ServiceAccount. `server` overrides the address from the pod's environment. */
export function loadInClusterConfig(server?: string): KubeConfig {
  const config = new KubeConfig();
  config.loadFromCluster();
  if (server !== undefined) config.clusters = config.clusters.map((cluster) => ({ ...cluster, server }));
  return config;
}

function isOidc(user: UserEntry): boolean {
  return user['auth-provider']?.name === 'oidc';
}

function hasPasswordOrToken({ token, tokenFile: file, username }: UserEntry): boolean {
  return [token, file, username].some((each) => asText(each) !== '');
}

function hasCertificate(user: UserEntry): boolean {
  return [user['client-certificate'], user['client-certificate-data']].some((each) => asText(each) !== '');
}

/** The user's OIDC login. Null if the user has no `oidc` auth provider, or has a password or a static token, which kubectl prefers. */
function oidcLoginOf({ context, user, userFile, environment }: ChosenContext): OidcLogin | null {
  if (!isOidc(user) || hasPasswordOrToken(user)) return null;
  return {
    place: { file: userFile, user: asText(context.user) },
    settings: parseOidcSettings(user['auth-provider']?.config),
    routeTo: async (url, settings, signal) => {
      const proxyUrl = proxyUrlFor(url, environment) ?? undefined;
      const cluster = {
        server: url.origin,
        'proxy-url': proxyUrl,
        'certificate-authority': settings['idp-certificate-authority'] || undefined,
        'certificate-authority-data': settings['idp-certificate-authority-data'] || undefined,
      };
      const anonymous = { context: { cluster: 'provider' }, user: {}, userFile, isAttended: false };
      const options: RequestOptions = {};
      await new KubectlConfig({
        ...anonymous,
        name: 'provider',
        cluster,
        environment,
      }).applyToHTTPSOptions(options);
      return { ...throughAgent(options, createAgent({ server: url, proxyUrl }), signal), proxyUrl };
    },
  };
}

function forClientNode(cluster: ClusterEntry): ClusterEntry {
  const { 'certificate-authority': file, ...others } = cluster;
  return {
    ...others,
    // kubectl prefers `certificate-authority-data` to the file, but client-node prefers the file.
    ...(asText(cluster['certificate-authority-data']) === '' && { 'certificate-authority': file }),
    // client-node rejects an `http:` server unless `insecure-skip-tls-verify` is set.
    ...(asText(cluster.server).startsWith('http:') && { 'insecure-skip-tls-verify': true }),
  };
}

/**
 * The fields that make client-node use the user's `tokenFile`, if any. client-node supports `tokenFile` only as an auth provider, and
 * rereads the file every minute. As in kubectl, it takes precedence over `token` if it exists.
 */
function tokenFile(user: UserEntry): UserEntry {
  const file = asText(user.tokenFile);
  return file === '' || (asText(user.token) !== '' && !existsSync(file))
    ? {}
    : { token: null, 'auth-provider': { name: 'tokenFile', config: { tokenFile: file } } };
}

/**
 * What an exec plugin receives if `provideClusterInfo` is set.
 * SOURCE: https://kubernetes.io/docs/reference/config-api/client-authentication.v1/#client-authentication-k8s-io-v1-Cluster
 */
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
    const why = whyFileIsUnreadable(error);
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
