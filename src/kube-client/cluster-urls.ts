/** Reads the URLs of a cluster from a KubeConfig, which in the elector's library nobody has validated. */
import { asText } from '../general/json.ts';
import { redactUrlCredentials } from './errors.ts';

interface ClusterUrls {
  readonly server: string;
  readonly proxyUrl?: string | undefined;
}

/**
 * The URLs of the current cluster's server, without a user and password, and of its proxy. As in kubectl, a `proxy-url` that is empty or
 * null means none.
 *
 * @throws TypeError if the server is no URL. Node's own error would carry the password.
 */
export function clusterUrlsOf(config: { getCurrentCluster(): ClusterUrls | null }): ClusterUrls {
  const { server = '', proxyUrl } = config.getCurrentCluster() ?? {};
  if (!URL.canParse(server))
    throw new TypeError(
      `the cluster has the server \`${redactUrlCredentials(server)}\`; write https://HOST:PORT`,
    );
  return { server: withoutLogin(server), proxyUrl: asText(proxyUrl) || undefined };
}

/** Removes the user and the password from a server's URL, and leaves the rest as it is written. */
export function withoutLogin(url: string): string {
  return url.replace(/^(\s*\w+:\/\/)[^/?#]*@/, '$1');
}
