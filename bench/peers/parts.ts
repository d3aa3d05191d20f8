/** The parts that the webhooks in Node share. */
import { readFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

const { values: flags } = parseArgs({
  options: {
    address: { type: 'string', default: '127.0.0.1' },
    port: { type: 'string', default: '9443' },
    'cert-dir': { type: 'string', default: '.' },
    stage: { type: 'string' },
  },
});
const read = (file: string): string => readFileSync(join(flags['cert-dir'], file), 'utf8');

export const { stage } = flags;
export const endpoint = {
  address: flags.address,
  port: Number(flags.port),
  certPem: read('tls.crt'),
  keyPem: read('tls.key'),
};

export const allowAll: RequestListener = (request, response) => {
  const chunks: Buffer[] = [];
  request.on('data', (chunk: Buffer) => chunks.push(chunk));
  request.on('end', () => {
    const { uid } = (JSON.parse(Buffer.concat(chunks).toString()) as { request: { uid: string } }).request;
    const answer = {
      apiVersion: 'admission.k8s.io/v1',
      kind: 'AdmissionReview',
      response: { uid, allowed: true },
    };
    response.setHeader('Content-Type', 'application/json').end(JSON.stringify(answer));
  });
};
