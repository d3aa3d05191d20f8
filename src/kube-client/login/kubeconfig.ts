/**
 * Loads the kubeconfig in kubectl's order of precedence: the file of `--kubeconfig`, else the files in `KUBECONFIG`, else `~/.kube/config`,
 * else the pod's ServiceAccount. There is no other fallback, so that no cluster is touched by accident.
 */
import { existsSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import type { KubeConfig } from '@kubernetes/client-node';
import { LockwardenError } from '../../runtime/errors.ts';
import { readTextSync, whyFileIsUnreadable } from '../../text/input/files.ts';
import { readYaml } from '../../text/input/yaml.ts';
import { KubectlConfig, loadInClusterConfig } from './client-node.ts';
import { withoutLogin } from '../cluster-urls.ts';
import { redactUrlCredentials } from '../errors.ts';
import { asList, asText, fieldsOf, isObject, asUnchecked, type JsonObject } from '../../general/json.ts';
import { proxyUrlFor, type EnvironmentVariables } from '../proxy.ts';
import {
  kubeconfigEntryName,
  type ClusterEntry,
  type ContextEntry,
  type ExecConfig,
  type KubeconfigFile,
  type UserEntry,
} from './kubeconfig-fields.ts';

/** Which kubeconfig and context to load. `environment` and `home` default to those of the process. */
export interface KubeconfigSource {
  /** The path from `--kubeconfig`. If it is set, no other file is read. */
  readonly file?: string | undefined;
  /** The name from `--context`. Default: the current context. */
  readonly context?: string | undefined;
  /** Overrides the URL of the context's cluster. */
  readonly server?: string;
  /** Whether a person may be present to log in. False for the server, which must not wait for that. Default: true. */
  readonly isAttended?: boolean;
  readonly environment?: EnvironmentVariables;
  readonly home?: string;
}

// SOURCE: https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/
const podTokenFile = '/var/run/secrets/kubernetes.io/serviceaccount/token';

/**
 * Loads the selected context of the kubeconfig, or else the pod's ServiceAccount. It sends no request, and validates only the selected
 * context.
 *
 * @throws LockwardenError `KubeconfigMissing` or `KubeconfigUnsupported`
 */
export function loadKubeconfig(source: KubeconfigSource = {}): KubeConfig {
  const environment = source.environment ?? process.env;
  const files = kubeconfigFiles(source, environment);
  if (files.length > 0) return chooseContext(files.map(readKubeconfig), source, environment);
  if (environment['KUBERNETES_SERVICE_HOST'] === undefined || !existsSync(podTokenFile))
    throw missing(
      'no cluster is given: neither --kubeconfig nor KUBECONFIG nor ~/.kube/config names one, and this is not a pod; give --kubeconfig',
    );
  return loadInClusterConfig(source.server && withoutLogin(source.server));
}

/** Whether there is a kubeconfig file to load. False if `loadKubeconfig` would use the pod's ServiceAccount. */
export function hasKubeconfig(file: string | undefined): boolean {
  return kubeconfigFiles({ file }, process.env).length > 0;
}

function kubeconfigFiles(source: KubeconfigSource, environment: EnvironmentVariables): readonly string[] {
  if (source.file !== undefined) {
    if (existsSync(source.file)) return [source.file];
    throw missing(`the kubeconfig \`${source.file}\` does not exist; check --kubeconfig`);
  }
  const listed = (environment['KUBECONFIG'] ?? '').split(delimiter).filter((each) => each !== '');
  if (listed.length > 0) {
    const existing = listed.filter((each) => existsSync(each));
    if (existing.length > 0) return existing;
    throw missing(
      `no file of KUBECONFIG=\`${listed.join(delimiter)}\` exists; correct it or give --kubeconfig`,
    );
  }
  const inHome = join(source.home ?? homedir(), '.kube', 'config');
  return existsSync(inHome) ? [inHome] : [];
}

/** One parsed kubeconfig file. An empty file has an empty object as its content. */
interface Kubeconfig {
  readonly file: string;
  readonly content: KubeconfigFile;
}

/** The texts of the kubeconfigs that came from pipes, which can be read only once. */
const pipedTexts = new Map<string, string>();

/**
 * Throws if a kubeconfig was read from a pipe. Call it before running kubectl, which would find such a pipe empty, or wait for it forever.
 *
 * @throws LockwardenError
 */
export function requireUnpipedKubeconfig(): void {
  const [pipe] = pipedTexts.keys();
  if (pipe !== undefined)
    throw unsupported(`the kubeconfig is also needed by kubectl, but \`${pipe}\` is a pipe; give a file`);
}

function readKubeconfig(file: string): Kubeconfig {
  const unreadable = (why: string, cause?: unknown): LockwardenError =>
    new LockwardenError('KubeconfigMissing', `the kubeconfig \`${file}\` cannot be read: ${why}`, { cause });
  let text: string;
  try {
    text = pipedTexts.get(file) ?? readTextSync(file);
    const stats = statSync(file);
    // Scripts put /dev/null into KUBECONFIG. It can be read again, unlike an empty pipe.
    const isNullDevice = stats.isCharacterDevice() && text === '';
    if (!stats.isFile() && !isNullDevice) pipedTexts.set(file, text);
  } catch (error) {
    throw unreadable(whyFileIsUnreadable(error), error);
  }
  const yaml = readYaml(text, 'kubectl');
  if ('faults' in yaml) {
    const [{ line, message } = { line: 1, message: '' }] = yaml.faults;
    throw unreadable(`line ${line}: ${message}`);
  }
  const content = yaml.documents[0]?.value ?? {};
  if (!isObject(content)) throw unreadable('it is not a kubeconfig');
  return { file, content };
}

function chooseContext(
  files: readonly Kubeconfig[],
  source: KubeconfigSource,
  environment: EnvironmentVariables,
): KubectlConfig {
  const current = files.map(({ content }) => asText(content['current-context']));
  const name = source.context ?? current.find((each) => each !== '');
  const where = files.map(({ file }) => `\`${file}\``).join(', ');
  const known = files.flatMap(({ content }) => asList(content.contexts));
  if (known.length === 0) {
    const isEmpty = files.every(({ content }) => Object.keys(content).length === 0);
    throw missing(`the kubeconfig ${where} ${isEmpty ? 'is empty' : 'has no contexts'}`);
  }
  if (name === undefined) throw missing(`the kubeconfig ${where} has no current context; give --context`);
  const context: ContextEntry | null = findEntry(files, 'context', name);
  if (context === null) {
    const names = known.map((each) => `\`${kubeconfigEntryName(each)}\``).join(', ');
    throw missing(`the kubeconfig has no context \`${name}\`; it has ${names}`);
  }
  const clusterName = asText(context.cluster);
  const cluster: ClusterEntry = findEntry(files, 'cluster', clusterName) ?? {};
  const server = source.server ?? serverOf(cluster);
  if (server === '')
    throw missing(`the context \`${name}\` names the cluster \`${clusterName}\`, which has no server`);
  const userName = asText(context.user);
  const user: UserEntry | null = userName === '' ? {} : findEntry(files, 'user', userName);
  if (user === null)
    throw missing(`the context \`${name}\` names the user \`${userName}\`, which the kubeconfig lacks`);
  const url = serverUrl(server, clusterName);
  checkUser(user, userName);
  const isInsecure = cluster['insecure-skip-tls-verify'] === true;
  if (url.protocol === 'https:' && isInsecure && hasAuthority(cluster))
    throw unsupported(
      `the cluster \`${clusterName}\` has both a certificate authority and \`insecure-skip-tls-verify\`; remove the latter`,
    );
  // Credentials go over plain HTTP only if the cluster sets `insecure-skip-tls-verify`. kubectl never sends them that way.
  const isSafe = url.protocol === 'https:' || isInsecure;
  const ownProxy = asText(cluster['proxy-url']);
  const proxy = ownProxy === '' ? proxyUrlFor(url, environment) : ownProxy;
  checkProxy(
    proxy,
    ownProxy === '' ? 'the environment has the proxy' : `the cluster \`${clusterName}\` has the proxy-url`,
  );
  return new KubectlConfig({
    name,
    context,
    cluster: { ...cluster, server: withoutLogin(server), 'proxy-url': proxy ?? undefined },
    user: isSafe ? user : withoutCredentials(user),
    userFile: resolve(files.find((each) => findEntry([each], 'user', userName) !== null)?.file ?? ''),
    environment,
    isAttended: source.isAttended ?? true,
  });
}

/**
 * Removes all of a user's settings except the impersonation. That must stay, or a command behind `kubectl proxy` would have all of the
 * proxy's permissions.
 */
function withoutCredentials(user: UserEntry): UserEntry {
  return Object.fromEntries(Object.entries(user).filter(([key]) => /^as(?:-|$)/.test(key)));
}

function hasAuthority(cluster: ClusterEntry): boolean {
  return (asText(cluster['certificate-authority']) || asText(cluster['certificate-authority-data'])) !== '';
}

/** Finds a context, cluster or user by its name. As in kubectl, the first file that defines the name wins. */
function findEntry(
  files: readonly Kubeconfig[],
  kind: 'context' | 'cluster' | 'user',
  name: string,
): JsonObject | null {
  for (const { file, content } of files) {
    const found = asList(content[`${kind}s`]).find((each) => kubeconfigEntryName(each) === name);
    if (found !== undefined) return withAbsolutePaths(fieldsOf(fieldsOf(found)[kind]), dirname(file));
  }
  return null;
}

const pathKeys = ['certificate-authority', 'client-certificate', 'client-key', 'tokenFile'];

/**
 * Resolves an entry's file paths against its kubeconfig's folder. An exec command without a slash stays unchanged, because it is looked up
 * on the PATH.
 */
function withAbsolutePaths(value: JsonObject, folder: string): JsonObject {
  const absolute = Object.entries(value).map(([key, each]) => {
    const command = key === 'exec' ? asText(asUnchecked<ExecConfig>(each).command) : '';
    if (/[/\\]/.test(command)) return [key, { ...fieldsOf(each), command: resolve(folder, command) }];
    const isPath = typeof each === 'string' && each !== '' && pathKeys.includes(key);
    return [key, isPath ? resolve(folder, each) : each];
  });
  return Object.fromEntries(absolute) as JsonObject;
}

/** The URL of a cluster's server. A `server` without a scheme gets https only if the cluster has TLS settings. */
function serverOf(cluster: ClusterEntry): string {
  const server = asText(cluster.server);
  if (server === '' || server.includes('://')) return server;
  const isTls = cluster['insecure-skip-tls-verify'] === true || hasAuthority(cluster);
  return `${isTls ? 'https' : 'http'}://${server}`;
}

function serverUrl(server: string, cluster: string): URL {
  const url = URL.parse(server);
  if (url?.protocol === 'https:' || url?.protocol === 'http:') return url;
  throw unsupported(
    `the cluster \`${cluster}\` has the server \`${redactUrlCredentials(server)}\`; write https://HOST:PORT`,
  );
}

function checkProxy(proxy: string | null, origin: string): void {
  if (proxy === null) return;
  // An unescaped `#`, `/` or `?` ends the host, so `http://me:12#3@proxy` would lead to the host `me`.
  const login = proxy.slice(proxy.indexOf('://') + '://'.length, proxy.lastIndexOf('@') + 1);
  if (/^(?:https?|socks5h?):\/\/[^/]/.test(proxy) && !/[#/?\\]/.test(login) && URL.canParse(proxy)) return;
  const advice = proxy.includes('@')
    ? 'SCHEME://USER:PASSWORD@HOST:PORT with http, https or socks5, and percent-encode the user and the password (`#` is `%23`)'
    : 'http://HOST:PORT, https://HOST:PORT or socks5://HOST:PORT';
  throw unsupported(`${origin} \`${redactUrlCredentials(proxy)}\`; write ${advice}`);
}

/**
 * Throws for an incomplete impersonation, or an unsupported auth provider. With an unknown auth provider, client-node would silently send
 * requests without credentials.
 */
function checkUser(user: UserEntry, userName: string): void {
  const impersonated = [asList(user['as-groups']), Object.keys(fieldsOf(user['as-user-extra']))].flat();
  // Like kubectl, reject `as-groups` or `as-user-extra` without `as`: the command would run with the user's full permissions.
  if (impersonated.length > 0 && asText(user.as) === '')
    throw unsupported(
      `the user \`${userName}\` has groups or extra fields to impersonate, but no \`as\`; name a user there`,
    );
  const provider = asText(user['auth-provider']?.name);
  // gcp and azure are not supported: kubectl removed them in 1.26, and client-node would block the process while it runs their commands.
  if (['', 'oidc', 'exec', 'tokenFile'].includes(provider)) return;
  throw unsupported(
    `the user \`${userName}\` authenticates through \`${provider}\`, which is not supported; use an exec plugin, a token or a client certificate`,
  );
}

function missing(message: string): LockwardenError {
  return new LockwardenError('KubeconfigMissing', message);
}

function unsupported(message: string): LockwardenError {
  return new LockwardenError('KubeconfigUnsupported', message);
}

/** The namespace that kubectl would use without `-n`. */
export function contextNamespace(config: KubeConfig): string {
  return config.getContextObject(config.currentContext)?.namespace ?? 'default';
}
