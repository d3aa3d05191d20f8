import { createServer } from 'node:https';
import { expect, it, onTestFinished } from 'vitest';

import { ProxyObstacle, requireIdentity } from '../../../../src/commands/test/live/proxied.ts';
import type { Principal } from '../../../../src/commands/test/test-case.ts';
import { withKubeClient } from '../../../../src/inspect/cluster/reading/connect.ts';
import { listen, pemOf, root, servingPair } from '../../../support/kube-client/company.ts';
import { configFor, failure, startFakeApiServer } from '../../../support/kube-client/fake-api-server.ts';

const account: Principal = { kind: 'account', namespace: 'shop', name: 'orders', pod: null };
const user: Principal = { kind: 'user', name: 'jane', groups: [] };
const known = (username: string) => [201, { status: { userInfo: { username } } }] as const;
const forbidden = (who: string, verb: string) =>
  [403, failure(403, 'Forbidden', `User "${who}" cannot ${verb} resource "users" in API group ""`)] as const;
const own = 'system:serviceaccount:shop:orders';

function verdictAt(url: string, as: Principal): Promise<string> {
  const { signal } = new AbortController();
  return withKubeClient(configFor(url), (client) => requireIdentity(client, as, signal)).then(
    () => 'known',
    (error: unknown) => (error instanceof ProxyObstacle ? 'a proxy' : 'another error'),
  );
}

it.for<readonly [string, string, Principal, ...(readonly [number, object])[]]>([
  ['a token that is known late', 'known', account, [401, failure(401, 'Unauthorized')], known(own)],
  ['an impersonated user', 'known', user, known('jane')],
  ['a 401 that is no Status', 'a proxy', account, [401, { type: 'error', message: 'must authenticate' }]],
  ['a 403 that names no permission', 'a proxy', account, [403, failure(403, 'Forbidden', 'access denied')]],
  ['a redirect to a login page', 'a proxy', account, [302, {}]],
  ['a token that is dropped', 'a proxy', account, forbidden('system:anonymous', 'create')],
  ['a token that is replaced', 'a proxy', account, known('admin')],
  ['an impersonation that is dropped', 'a proxy', user, known('admin')],
  ['a missing permission', 'another error', account, forbidden(own, 'create')],
  ['a forbidden impersonation', 'another error', user, forbidden('admin', 'impersonate')],
  ['a failing server', 'another error', account, [503, {}]],
])('%s means: %s', async ([, expected, as, ...answers]) => {
  const server = await startFakeApiServer();
  onTestFinished(() => server.close());
  const verdict = verdictAt(server.url, as);
  for (const [status, body] of answers) (await server.next()).reply(status, body);
  expect(await verdict).toBe(expected);
});

it('takes a server that demands a client certificate for a proxy', async () => {
  const port = await listen(createServer({ ...pemOf(servingPair(root)), requestCert: true }));
  expect(await verdictAt(`https://127.0.0.1:${port}`, account)).toBe('a proxy');
});
