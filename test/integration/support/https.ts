/** Certificates and requests for HTTPS servers on the loopback address. */
import { request, type RequestOptions } from 'node:https';

import { issueServingCertificate, type ServingCertificate } from '../../support/serving-certificate.ts';

/** A certificate of a new CA, valid from an hour ago until an hour from now. */
export function loopbackCertificate(): Promise<ServingCertificate> {
  const hourMs = 3_600_000;
  return issueServingCertificate({
    hosts: ['127.0.0.1'],
    nowMs: Date.now(),
    validityMs: hourMs,
    backdateMs: hourMs,
  });
}

/** Sends a GET request on a new connection, and reads the response to its end. */
export function getText(
  url: string,
  options: RequestOptions,
): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    request(url, { ...options, agent: false }, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }));
    })
      .on('error', reject)
      .end();
  });
}
