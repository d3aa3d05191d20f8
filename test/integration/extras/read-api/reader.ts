/** Calls the read API like a program in the cluster: with a ServiceAccount token and the CA bundle of the webhook configuration. */

import type { KubeClient } from '../../../../src/kube-client/client.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { getText } from '../../support/https.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';

/** The port of the read API, and its CA as PEM text. */
export interface ReadApi {
  readonly port: number;
  readonly ca: string;
}

export interface Reply {
  readonly status: number;
  readonly body: JsonObject;
}

/** A token of a ServiceAccount for `audiences`. */
export async function issueToken(
  client: KubeClient,
  of: { readonly namespace: string; readonly name: string; readonly audiences: readonly string[] },
): Promise<string> {
  const { body } = await client.request({
    method: 'POST',
    path: `/api/v1/namespaces/${of.namespace}/serviceaccounts/${of.name}/token`,
    body: { spec: { audiences: of.audiences, expirationSeconds: 3_600 } },
  });
  return textAt(objectAt(body, 'status'), 'token');
}

/** The bundle in the webhook configuration, as PEM text. */
export async function publishedBundle(client: KubeClient): Promise<string> {
  const { body } = await client.request({ method: 'GET', path: ownWebhookConfigurationApiPath });
  const bundle = textAt(objectAt(listAt(body, 'webhooks')[0], 'clientConfig'), 'caBundle');
  return Buffer.from(bundle, 'base64').toString();
}

export async function readApi({ port, ca }: ReadApi, path: string, token: string | null): Promise<Reply> {
  const headers = token === null ? {} : { authorization: `Bearer ${token}` };
  const { status, text } = await getText(`https://127.0.0.1:${port}${path}`, { headers, ca });
  return { status, body: JSON.parse(text) as JsonObject };
}
