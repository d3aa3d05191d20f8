import { describe, expect, test } from 'vitest';

import {
  asLockwardenError,
  kubeErrorFromWatch,
  kubeErrorFromStatus,
  kubeErrorFromNetwork,
  isObjectNotFound,
  isNotServed,
} from '../../../src/kube-client/errors.ts';
import { failure } from '../../support/kube-client/fake-api-server.ts';

describe('errors of the API server', () => {
  test.for([
    ['an unknown group', undefined, true],
    ['an unknown group, from Kubernetes 1.38 on', failure(404, 'NotFound', '404 page not found'), true],
    [
      'an unknown resource',
      failure(404, 'NotFound', 'the server could not find the requested resource'),
      true,
    ],
    ['a missing object', failure(404, 'NotFound', 'leases.coordination.k8s.io "a" not found'), false],
    ['a missing namespace', failure(404, 'NotFound', 'namespaces "a" not found'), false],
  ] as const)('the 404 for %s tells whether the path is served', ([, body, expected]) => {
    expect(isNotServed(kubeErrorFromStatus(404, body))).toBe(expected);
    expect(isObjectNotFound(kubeErrorFromStatus(404, body))).toBe(!expected);
  });

  test.for([
    [400, 'BadRequest', 'invalid'],
    [401, 'Unauthorized', 'unauthorized'],
    [403, 'Forbidden', 'forbidden'],
    [404, 'NotFound', 'not-found'],
    [409, 'AlreadyExists', 'already-exists'],
    [409, 'Conflict', 'conflict'],
    [410, 'Expired', 'gone'],
    [422, 'Invalid', 'invalid'],
    [429, 'TooManyRequests', 'throttled'],
    [500, 'InternalError', 'server-error'],
    [504, 'Timeout', 'server-error'],
    [302, '', 'malformed'],
  ] as const)('status %d %s is %s', ([status, reason, kind]) => {
    const error = kubeErrorFromStatus(status, failure(status, reason, 'said so'));
    expect(error).toMatchObject({ kind, status, reason });
    expect(error.message).toContain('said so');
    expect(error.message).not.toMatch(/\n|\.$/u);
  });

  test.for([undefined, null, 'text', [], {}, { message: 1, reason: [] }])(
    'a body of %j still makes a sentence',
    (body) => {
      expect(kubeErrorFromStatus(503, body).message).toBe('the API server failed (status 503)');
      expect(kubeErrorFromStatus(404, body).message).toBe('the API server answered with status 404');
    },
  );

  test.for([
    [
      '',
      'team',
      'in the namespace "team": RBAC: role "x" not found',
      'the namespace `team`',
      'core API group',
    ],
    ['a.io', null, 'at the cluster scope', 'the whole cluster', 'API group `a.io`'],
  ] as const)('names a missing permission in group %j', ([apiGroup, namespace, scope, place, group]) => {
    const said = `pods "a" is forbidden: User "s:u" cannot get resource "pods" in API group "${apiGroup}" ${scope}`;
    const error = kubeErrorFromStatus(403, failure(403, 'Forbidden', said));
    expect(error.missing).toEqual({ user: 's:u', verb: 'get', apiGroup, resource: 'pods', namespace });
    const message = `\`s:u\` may not get pods in ${place}; grant it the verb \`get\` on \`pods\` of the ${group}`;
    expect(asLockwardenError(error)).toMatchObject({ code: 'PermissionMissing', message });
  });

  test('hides the password of a proxy', () => {
    const { message } = kubeErrorFromNetwork(
      new Error('no'),
      'https://host',
      'http://jane:se@cret@proxy:3128',
    );
    expect(message).toContain('through the proxy `http://…@proxy:3128`: no');
  });

  test('an admission rejection is not a missing permission', () => {
    const said = 'admission webhook "leases.lockwarden.dev" denied the request: no';
    const error = kubeErrorFromStatus(403, failure(403, 'Forbidden', said));
    expect(error.missing).toBeNull();
    expect(error.message).toBe(`the API server rejects the request: ${said}`);
  });

  test('the Status of an ERROR event is read like an answer', () => {
    expect(kubeErrorFromWatch(failure(410, 'Expired'))).toMatchObject({ kind: 'gone', status: 410 });
    const busy = { ...failure(429, 'TooManyRequests'), details: { retryAfterSeconds: 3 } };
    expect(kubeErrorFromWatch(busy)).toMatchObject({ kind: 'throttled', retryAfterMs: 3000 });
    expect(kubeErrorFromWatch('odd')).toMatchObject({ kind: 'server-error' });
  });

  test.for([
    ['ECONNREFUSED', 'nothing listens there'],
    ['ENOTFOUND', 'the host name is unknown'],
    ['CERT_HAS_EXPIRED', 'the server’s certificate has expired'],
    [
      'ERR_TLS_CERT_ALTNAME_INVALID',
      'the server’s certificate is for another host name; check the host in its URL, and any `tls-server-name` of the cluster',
    ],
    [
      'SELF_SIGNED_CERT_IN_CHAIN',
      'the server’s certificate is not trusted; check the certificate authority of the cluster',
    ],
    ['EODD', 'connect EODD'],
  ])('the system error %s is one sentence', ([code = '', sentence = '']) => {
    const error = kubeErrorFromNetwork(
      Object.assign(new Error(`connect ${code}`), { code }),
      'https://host:6443',
    );
    expect(error.kind).toBe('unreachable');
    expect(error.message).toBe(`the API server at \`https://host:6443\` cannot be reached: ${sentence}`);
    expect(asLockwardenError(error).code).toBe('ClusterUnreachable');
  });
});

test.each([
  ['list', '`list` and `watch`'],
  ['update', '`update`'],
])('a replica’s advice for a rejected %s of one Secret grants no other Secret', (verb, verbs) => {
  const message = `secrets "tls" is forbidden: User "u" cannot ${verb} resource "secrets" in API group "" in the namespace "own"`;
  expect(
    kubeErrorFromStatus(403, failure(403, 'Forbidden', message), 0, [], { isReplica: true }).message,
  ).toBe(
    `\`u\` may not ${verb} secrets in the namespace \`own\`; grant it ${verbs} on \`secrets\` with \`resourceNames: [tls]\``,
  );
});

test.each(['get', 'list', 'watch'])('nobody is advised to grant %s on the object with the key', (verb) => {
  const message = `User "u" cannot ${verb} resource "validatingwebhookconfigurations" in API group "admissionregistration.k8s.io"`;
  expect(kubeErrorFromStatus(403, failure(403, 'Forbidden', message)).message).toBe(
    `\`u\` may not ${verb} validatingwebhookconfigurations in the whole cluster; ask an administrator, because lockwarden’s has a secret key`,
  );
});

test('only a command advises checking the kubeconfig, because a replica’s pod has none', () => {
  const error = kubeErrorFromStatus(401, failure(401, 'Unauthorized', 'Unauthorized'));
  expect(error.message).toBe('the API server does not accept the credentials: Unauthorized');
  expect(asLockwardenError(error).message).toBe(`${error.message}; check the user of the kubeconfig context`);
});

test.each([
  ['get', 'secrets'],
  ['list', 'secrets'],
  ['create', 'rolebindings'],
  ['impersonate', 'serviceaccounts'],
  ['create', 'serviceaccounts/token'],
  ['delete', 'validatingadmissionpolicybindings'],
  ['patch', 'deployments'],
  ['update', 'leases'],
])('only a replica advises granting %s on %s, which can control lockwarden', (verb, resource) => {
  const user = 'system:serviceaccount:own:u';
  const message = `User "${user}" cannot ${verb} resource "${resource}" in API group "" in the namespace "own"`;
  const body = failure(403, 'Forbidden', message);
  const denial = `\`${user}\` may not ${verb} ${resource} in the namespace \`own\``;
  expect(kubeErrorFromStatus(403, body).message).toBe(`${denial}; ask an administrator`);
  expect(kubeErrorFromStatus(403, body, 0, [], { isReplica: true }).message).toContain(`${denial}; grant it`);
});
