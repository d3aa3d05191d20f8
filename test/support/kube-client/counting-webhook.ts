/** A webhook that counts and allows, for tests of what reaches it. */
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';

import { textAt } from '../../../src/general/json.ts';
import { allowedResponse } from '../../../src/webhook/judge/response.ts';
import { issueServingCertificate } from '../serving-certificate.ts';

/** What one call was about. */
export interface Call {
  readonly path: string;
  readonly operation: string;
  readonly namespace: string;
  readonly name: string;
}

export interface CountingWebhook {
  readonly url: string;
  /** PEM text of its certificate authority. */
  readonly caBundle: string;
  /** Every call since the last `take`, and forgets them. */
  take(): readonly Call[];
  close(): Promise<void>;
}

export async function startCountingWebhook(): Promise<CountingWebhook> {
  const certificate = await issueServingCertificate({
    hosts: ['127.0.0.1'],
    nowMs: Date.now(),
    validityMs: 3_600_000,
    backdateMs: 3_600_000,
  });
  const calls: Call[] = [];
  const server = createServer({ key: certificate.keyPem, cert: certificate.certPem }, (request, response) => {
    const answer = (review: unknown): void => {
      const field = (...path: string[]): string => textAt(review, 'request', ...path);
      const name = field('name') || field('oldObject', 'metadata', 'name');
      calls.push({
        path: request.url ?? '',
        operation: field('operation'),
        namespace: field('namespace'),
        name,
      });
      response
        .setHeader('content-type', 'application/json')
        .end(JSON.stringify(allowedResponse(field('uid'))));
    };
    json(request).then(answer, () => response.destroy());
  });
  server.keepAliveTimeout = 120_000;
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  return {
    url: `https://127.0.0.1:${port}`,
    caBundle: certificate.caPem,
    take: () => calls.splice(0),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}
