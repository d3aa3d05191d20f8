/** Where the API server finds this process, and so which names its certificate needs. */
import { admissionReviewUrlPath as path, type ServeConfig } from '../config.ts';
import type { WebhookAddress } from '../../enforcement/cel/webhook-configuration.ts';

type Config = Pick<ServeConfig, 'namespace' | 'webhookUrl'>;

/** Name of lockwarden's Service, and the port that it offers. */
const serviceName = 'lockwarden';
const servicePort = 443;

/** The address to register. `port` is the one that is really listened on. */
export function webhookAddress(config: Config & Pick<ServeConfig, 'port'>, port: number): WebhookAddress {
  if (config.webhookUrl === null) {
    return { kind: 'service', namespace: config.namespace, name: serviceName, port: servicePort, path };
  }
  const url = new URL(config.webhookUrl);
  // With `--port 0`, the port is known only after listening.
  if (config.port === 0) url.port = String(port);
  return { kind: 'url', url: url.href };
}

/** The only name that API servers look for in the certificate. They ask a Service for `<name>.<namespace>.svc`. */
export function webhookTlsServerName({ webhookUrl, namespace }: Config): string {
  return webhookUrl?.hostname.replace(/^\[(.*)\]$/, '$1') ?? `${serviceName}.${namespace}.svc`;
}

/** The names in lockwarden's own certificates. Replicas of earlier releases reject one that lacks the Service's full name. */
export function webhookCertificateHostnames(config: Config): readonly string[] {
  const host = webhookTlsServerName(config);
  return config.webhookUrl === null ? [host, `${host}.cluster.local`] : [host];
}
