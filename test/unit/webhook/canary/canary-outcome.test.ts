import { expect, test } from 'vitest';
import {
  canaryFailureOf,
  failureOfAllowedTheft,
  canaryRemedies,
  isCanaryRejection,
} from '../../../../src/webhook/canary/canary-outcome.ts';
import { kubeErrorFromStatus, KubeError } from '../../../../src/kube-client/errors.ts';

const entry = 'admission webhook "canary.lockwarden.dev"';
const call =
  'Internal error occurred: failed calling webhook "canary.lockwarden.dev": failed to call webhook: Post "https://lockwarden.lockwarden-system.svc:443/validate?timeout=2s"';

const forbidden = (message: string): KubeError => kubeErrorFromStatus(403, { reason: 'Forbidden', message });
const failed = (why: string): KubeError =>
  kubeErrorFromStatus(500, { reason: 'InternalError', message: `${call}: ${why}` });

test('a rejection by the canary entry is a proof', () => {
  const message = `${entry} denied the request: lease/lockwarden-system/lockwarden-canary: another identity takes the lock before the holder's lease has expired; free in at most 3599 s; [lockwarden U15 PrematureTakeover, built-in canary]`;
  expect(isCanaryRejection(forbidden(message))).toBe(true);
});

test.for<[string, KubeError, string]>([
  ['a missing client certificate', failed('remote error: tls: certificate required'), 'noClientCertificate'],
  [
    'another authority',
    failed('tls: failed to verify certificate: x509: certificate signed by unknown authority'),
    'untrusted',
  ],
  [
    'a certificate for another name, even one that looks like another failure',
    failed('x509: certificate is valid for connection refused, not lockwarden.lockwarden-system.svc'),
    'untrusted',
  ],
  ['no Service', failed('service "lockwarden" not found'), 'noService'],
  ['no endpoints', failed('no endpoints available for service "lockwarden"'), 'noEndpoints'],
  ['no such port', failed('no service port 443 found for service "lockwarden"'), 'noEndpoints'],
  ['a closed port', failed('dial tcp 127.0.0.1:36005: connect: connection refused'), 'refused'],
  ['no route', failed('dial tcp 10.0.0.7:443: connect: no route to host'), 'refused'],
  ['an unknown host', failed('dial tcp: lookup lockwarden.example on 1.1.1.1:53: no such host'), 'refused'],
  ['a path that swallows everything', failed('context deadline exceeded'), 'timeout'],
  ['a path that swallows the first packet', failed('dial tcp 10.0.0.7:443: i/o timeout'), 'timeout'],
  ['an overlay network on EKS', failed('Address is not allowed'), 'addressNotAllowed'],
  ['a proxy that cannot resolve the Service', failed('Service Unavailable'), 'proxy'],
  ['a proxy that forbids the host', failed('Forbidden'), 'proxy'],
  ['a silent proxy', failed('proxyconnect tcp: dial tcp 10.0.0.1:3128: i/o timeout'), 'timeout'],
  [
    'a tunnel that finds no pod',
    failed('proxy error from 127.0.0.1:9345 while dialing 10.42.0.5:9443, code 503: 503 Service Unavailable'),
    'tunnel',
  ],
  ['a connection that breaks', failed('EOF'), 'callFailed'],
  [
    'a rejection for another reason',
    forbidden(
      `${entry} denied the request: lease/a/b: x; [lockwarden U19 EvidenceTampered, built-in canary]`,
    ),
    'judgedWrongly',
  ],
  [
    'another webhook’s rejection, whatever it says',
    forbidden('admission webhook "other.example" denied the request: [lockwarden U15 PrematureTakeover, x]'),
    'notPossible',
  ],
  [
    'a policy’s rejection in the words of the canary',
    forbidden(
      `leases.coordination.k8s.io "lockwarden-canary" is forbidden: ValidatingAdmissionPolicy 'x' denied request: ${entry} denied the request: [lockwarden U15 PrematureTakeover, x]`,
    ),
    'notPossible',
  ],
  [
    'too few permissions',
    forbidden(
      'leases.coordination.k8s.io is forbidden: User "u" cannot update resource "leases" in API group "coordination.k8s.io" in the namespace "lockwarden-system"',
    ),
    'notPossible',
  ],
  [
    'no namespace',
    kubeErrorFromStatus(404, { reason: 'NotFound', message: 'namespaces "lockwarden-system" not found' }),
    'notPossible',
  ],
  ['no API server', new KubeError('unreachable', 'nothing listens there'), 'unreachable'],
  ['a silent API server', new KubeError('timeout', 'no answer'), 'unreachable'],
  [
    'an API server without its store',
    kubeErrorFromStatus(500, { message: 'etcdserver: timed out' }),
    'unreachable',
  ],
])('%s is classified', ([, error, cause]) =>
  expect([isCanaryRejection(error), canaryFailureOf(error)]).toEqual([
    false,
    { cause, detail: error.message },
  ]),
);

test('an allowed attempt was checked only if it has a warning from lockwarden', () => {
  expect(failureOfAllowedTheft([])).toMatchObject({ cause: 'allowed' });
  expect(failureOfAllowedTheft(['unknown field "spec.x"'])).toMatchObject({ cause: 'allowed' });
  const warning = 'lockwarden could not check this write, and let it pass: it took too long [CouldNotJudge]';
  expect(failureOfAllowedTheft(['other', warning])).toEqual({
    cause: 'judgedWrongly',
    detail: warning,
  });
});

test('every cause has a remedy', () => {
  for (const remedy of Object.values(canaryRemedies)) expect(remedy).toMatch(/^[a-z].*[^.]$/u);
});
