/**
 * Chooses the proxy for a server from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, as Go programs do.
 * SOURCE: https://pkg.go.dev/golang.org/x/net/http/httpproxy#Config
 */
import { BlockList, isIP, isIPv6 } from 'node:net';

export type EnvironmentVariables = Readonly<Partial<Record<string, string>>>;

/** The URL of the proxy for `server`. Null if the server is reached directly. */
export function proxyUrlFor(server: URL, environment: EnvironmentVariables): string | null {
  const proxy = proxyUrlFromVariable(
    environment,
    server.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY',
  );
  const { host, port } = hostAndPortOf(server);
  const exceptions = [
    'localhost',
    '127.0.0.0/8',
    '::1',
    ...environmentVariable(environment, 'NO_PROXY').split(','),
  ];
  return exceptions.some((each) => isExcepted(each.trim().toLowerCase(), host, port)) ? null : proxy;
}

/** The proxy's URL in a variable, with `http://` if it has no scheme. Null if the variable is unset. */
export function proxyUrlFromVariable(
  environment: EnvironmentVariables,
  name: 'HTTPS_PROXY' | 'HTTP_PROXY',
): string | null {
  const proxy = environmentVariable(environment, name);
  if (proxy === '') return null;
  return proxy.includes('://') ? proxy : `http://${proxy}`;
}

/** A URL's host and port as a socket needs them: with the default port, and without brackets around an IPv6 address. */
export function hostAndPortOf({ protocol, hostname, port }: URL): { host: string; port: string } {
  return { host: hostname.replace(/^\[(.*)\]$/, '$1'), port: port || (protocol === 'http:' ? '80' : '443') };
}

/** The value of a variable, or else that of its lower-case name. Empty if neither is set. */
export function environmentVariable(environment: EnvironmentVariables, name: string): string {
  const values = [name, name.toLowerCase()].map((each) => (environment[each] ?? '').trim());
  return values.find((each) => each !== '') ?? '';
}

/**
 * Whether an entry of `NO_PROXY` matches a host and port. An entry is `*`, an IP address, a range like `10.0.0.0/8`, or a domain; `.domain`
 * matches only subdomains.
 */
function isExcepted(exception: string, host: string, port: string): boolean {
  if (exception === '') return false;
  if (exception === '*') return true;
  // A bare address is not split into name and port, because the end of an IPv6 address looks like a port.
  const [, name = '', onlyPort = port] =
    isIP(exception) === 0 ? (/^\[?(.*?)\]?(?::(\d+))?$/.exec(exception) ?? []) : ['', exception];
  if (onlyPort !== port) return false;
  if (isIP(host) !== 0) return isWithin(name, host);
  const domain = name.replace(/^\*?\./, '');
  return host.endsWith(`.${domain}`) || (host === name && domain === name);
}

function isWithin(range: string, address: string): boolean {
  const [network = '', bits] = range.split('/');
  if (isIP(network) === 0) return false;
  const family = (each: string): 'ipv6' | 'ipv4' => (isIPv6(each) ? 'ipv6' : 'ipv4');
  const size = isIPv6(network) ? 128 : 32;
  const prefix = bits === undefined ? size : Number(bits);
  if (!(prefix >= 0 && prefix <= size)) return false;
  const list = new BlockList();
  list.addSubnet(network, prefix, family(network));
  return list.check(address, family(address));
}
