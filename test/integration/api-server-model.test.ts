/** The contract of the simulation's API server, on a real one. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { afterAll, inject } from 'vitest';
import { jsonValueAt } from '../../src/general/json.ts';
import { answerReview, describeContract } from '../simulation/api-server/contract.ts';
import { issueServingCertificate } from '../support/serving-certificate.ts';
import { clientFor } from './support/requests.ts';

const times = { nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
const { certPem, keyPem, caPem } = await issueServingCertificate({ hosts: ['127.0.0.1'], ...times });
const server = createServer({ cert: certPem, key: keyPem }, (request, response) => {
  if (request.url?.startsWith('/down') === true) response.destroy();
  else
    void json(request).then((review) => {
      const answer = {
        apiVersion: 'admission.k8s.io/v1',
        kind: 'AdmissionReview',
        response: answerReview(jsonValueAt(review, 'request')),
      };
      response.setHeader('content-type', 'application/json').end(JSON.stringify(answer));
    });
});
const client = clientFor(inject('kubeconfig'));

afterAll(() => {
  client.close();
  server.closeAllConnections();
  server.close();
});

describeContract('a real API server', async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { client, webhook: { url, caBundle: btoa(caPem) } };
});
