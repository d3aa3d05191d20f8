/** The log of lockwarden's elector, with the errors that its client really words. */
import { expect, it } from 'vitest';
import { parseRemark } from '../../../../../src/extras/diagnosis/logs/remarks.ts';
import { kubeErrorFromNetwork, kubeErrorFromStatus } from '../../../../../src/kube-client/errors.ts';
import { failure } from '../../../../support/kube-client/fake-api-server.ts';

const ofNetwork = (code: string) =>
  kubeErrorFromNetwork(Object.assign(new Error(code), { code }), 'https://10.96.0.1').message;
const ofStatus = (status: number, message = '') =>
  kubeErrorFromStatus(status, failure(status, '', message)).message;
const denied =
  'leases.coordination.k8s.io "orders" is forbidden: User "app" cannot get resource "leases" in API group "coordination.k8s.io" in the namespace "team"';

function lineOf(lock: string, reason: string): string {
  return `(node:1) ElectionWarning: lease request failed: ${JSON.stringify({ lock, identity: 'a', reason })}`;
}

it.each([
  ['refused', ofNetwork('ECONNREFUSED')],
  ['noAnswer', ofNetwork('ECONNRESET')],
  ['noAnswer', ofNetwork('ENOTFOUND')],
  ['noAnswer', 'the API server did not answer within 5000 ms'],
  ['certificate', ofNetwork('CERT_HAS_EXPIRED')],
  ['certificate', ofNetwork('SELF_SIGNED_CERT_IN_CHAIN')],
  ['unauthorized', ofStatus(401)],
  ['forbidden', ofStatus(403, denied)],
  ['admission', ofStatus(403, 'admission webhook "gate.example.com" denied the request')],
  ['noNamespace', ofStatus(404, 'namespaces "team" not found')],
  ['throttled', ofStatus(429)],
  ['unavailable', ofStatus(503)],
])('the error is `%s` for: %s', (error, message) => {
  expect(parseRemark(lineOf('team/orders', message))).toMatchObject({
    lock: { namespace: 'team', name: 'orders' },
    error,
    message,
  });
});

it('the election of lockwarden’s own replicas is no candidate’s', () => {
  expect(parseRemark(lineOf('lockwarden-system/lockwarden', ofStatus(503)))).toBeNull();
});
