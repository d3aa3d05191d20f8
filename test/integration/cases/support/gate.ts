/** A second webhook that delays a review, so that a test can store another write in the meantime. */
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';

import { issueServingCertificate } from '../../../support/serving-certificate.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { messageOf, type Writer } from './writer.ts';

/** Locks with this label are shown to the gate. */
export const gateLabel = { 'lockwarden.test/gate': 'yes' };

interface GateReview {
  readonly uid: string;
  readonly user: string;
  /** Resource version of the review's old object. */
  readonly oldVersion: string;
}

export interface Gate {
  /** Every review so far. */
  readonly reviews: readonly GateReview[];
  /** Delays the next review. Resolves when it arrives, with a function that allows it. */
  hold(): Promise<() => void>;
  close(): Promise<void>;
}

const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
const name = 'gate';

/** Registers the gate. The API server starts calling it within a second. */
export async function startGate(admin: Writer): Promise<Gate> {
  const certificate = await issueServingCertificate({
    hosts: ['127.0.0.1'],
    nowMs: Date.now(),
    validityMs: 3_600_000,
    backdateMs: 3_600_000,
  });
  const reviews: GateReview[] = [];
  const holds: ((pass: () => void) => void)[] = [];
  const server = createServer({ key: certificate.keyPem, cert: certificate.certPem }, (request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const review = objectAt(JSON.parse(Buffer.concat(chunks).toString('utf8')), 'request');
      const uid = textAt(review, 'uid');
      const oldVersion = textAt(objectAt(objectAt(review, 'oldObject'), 'metadata'), 'resourceVersion');
      reviews.push({ uid, user: textAt(objectAt(review, 'userInfo'), 'username'), oldVersion });
      const pass = (): void => {
        const answer = {
          apiVersion: 'admission.k8s.io/v1',
          kind: 'AdmissionReview',
          response: { uid, allowed: true },
        };
        response.setHeader('content-type', 'application/json').end(JSON.stringify(answer));
      };
      const held = holds.shift();
      if (held === undefined) pass();
      else held(pass);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const registered = await admin.send('POST', path, { body: configuration(port, certificate.caPem) });
  if (registered.status !== 201) throw new Error(`the gate is not registered: ${messageOf(registered)}`);
  return {
    reviews,
    hold: () =>
      new Promise((resolve) => {
        holds.push(resolve);
      }),
    close: async () => {
      await admin.send('DELETE', `${path}/${name}`, {});
      server.close();
      server.closeAllConnections();
    },
  };
}

function configuration(port: number, caPem: string): JsonObject {
  return {
    metadata: { name },
    webhooks: [
      {
        name: 'gate.lockwarden.test',
        clientConfig: { url: `https://127.0.0.1:${port}/`, caBundle: btoa(caPem) },
        rules: [
          {
            apiGroups: ['coordination.k8s.io'],
            apiVersions: ['v1'],
            operations: ['UPDATE'],
            resources: ['leases'],
          },
        ],
        objectSelector: { matchLabels: gateLabel },
        failurePolicy: 'Fail',
        sideEffects: 'None',
        timeoutSeconds: 20,
        admissionReviewVersions: ['v1'],
      },
    ],
  };
}
