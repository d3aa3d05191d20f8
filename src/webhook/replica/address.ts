/** The address at which API servers call the webhook, and the host names that its certificate needs. */
import { admissionPath as path } from '../../core/names/call-path.ts';
import type { ServeConfig } from './config.ts';
import type { WebhookAddress } from '../registration/webhook-configuration.ts';

type Config = Pick<ServeConfig, 'namespace' | 'webhookUrl'>;

const serviceName = 'lockwarden';
const servicePort = 443;

/** The Service or URL to register in the webhook configuration. `port` is the one that is really listened on. */
export function webhookAddress(config: Config & Pick<ServeConfig, 'port'>, port: number): WebhookAddress {
  if (config.webhookUrl === null) {
    return { kind: 'service', namespace: config.namespace, name: serviceName, port: servicePort, path };
  }
  const url = new URL(config.webhookUrl);
  // With `--port 0` the operating system picks the port.
  if (config.port === 0) url.port = String(port);
  return { kind: 'url', url: url.href };
}

/** The one host name that API servers verify in the webhook's certificate: without a final dot, or the brackets of an IPv6 address. */
export function webhookTlsServerName({ webhookUrl, namespace }: Config): string {
  return webhookUrl?.hostname.replace(/^\[|[\].]$/g, '') ?? `${serviceName}.${namespace}.svc`;
}

/**
 * The host names for the certificates that lockwarden issues. A replica of 0.10.0, which may run during a rollout or a rollback, serves no
 * certificate that lacks the name with `.cluster.local`.
 */
export function certificateHostnames(config: Config): readonly string[] {
  const host = webhookTlsServerName(config);
  return config.webhookUrl === null ? [host, `${host}.cluster.local`] : [host];
}
