import {
  existsSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';

import type { KubeConfig } from '@kubernetes/client-node';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { parse } from 'yaml';

import { loadKubeconfig } from '../../../../src/kube-client/login/kubeconfig.ts';
import { textAt } from '../../../../src/general/json.ts';
import { listen } from '../../../support/kube-client/company.ts';

function idToken(name: string, secondsLeft: number): string {
  const claims = JSON.stringify({ sub: name, exp: Math.floor(Date.now() / 1000) + secondsLeft });
  return `e30.${Buffer.from(claims).toString('base64url')}.signature`;
}

const expired = idToken('old', -60);
const fresh = idToken('new', 3_600);

/** A provider that accepts each refresh token once. */
class Provider {
  refreshToken = 'first';
  refreshes = 0;
  wantsSecretInForm = false;
  answer: object = { id_token: fresh, refresh_token: '0123' };

  readonly server = createServer((request, response) => {
    void text(request).then((body) => {
      if (request.url?.startsWith('/moved/') === true)
        return response.writeHead(301, { location: request.url.slice('/moved'.length) }).end();
      const [status, answer] = this.#answer(
        request.url,
        request.headers.authorization,
        new URLSearchParams(body),
      );
      return response.writeHead(status).end(JSON.stringify(answer));
    });
  });

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  #answer(
    path: string | undefined,
    authorization: string | undefined,
    form: URLSearchParams,
  ): [number, object] {
    if (path === '/.well-known/openid-configuration') return [200, { token_endpoint: `${this.url}/token` }];
    if (path !== '/token') return [404, {}];
    const isClient = this.wantsSecretInForm
      ? form.get('client_id') === 'cli' && form.get('client_secret') === 'a+b'
      : authorization === `Basic ${btoa('cli:a%2Bb')}`;
    if (!isClient) return [401, { error: 'invalid_client' }];
    if (form.get('refresh_token') !== this.refreshToken) return [400, { error: 'invalid_grant' }];
    this.refreshToken = textAt(this.answer, 'refresh_token') || this.refreshToken;
    this.refreshes += 1;
    return [200, this.answer];
  }
}

let folder: string;
let file: string;
let provider: Provider;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'oidc-'));
  file = join(folder, 'config');
  provider = new Provider();
  await new Promise<void>((resolve) => provider.server.listen(0, '127.0.0.1', resolve));
  writeFileSync(file, kubeconfig(), { mode: 0o600 });
});

afterEach(() => {
  provider.server.close();
  rmSync(folder, { recursive: true });
});

const head = `current-context: one
clusters:
- { name: one, cluster: { server: 'https://127.0.0.1:1' } }
contexts:
- { name: one, context: { cluster: one, user: jane } }
`;

function kubeconfig({ id = expired, refresh = 'first', issuer = provider.url } = {}): string {
  return `${head}preferences: {}
users:
# Mine
- name: jane
  user:
    auth-provider:
      config:
        client-id: cli
        client-secret: a+b
        id-token: ${id}
        idp-issuer-url: ${issuer}
        refresh-token: ${refresh}
      name: oidc
`;
}

async function tokenSent(config: KubeConfig = loadKubeconfig({ file, environment: {} })): Promise<string> {
  const options: RequestOptions = {};
  await config.applyToHTTPSOptions(options);
  return textAt(options.headers, 'Authorization').replace('Bearer ', '');
}

const stored = (): string => readFileSync(file, 'utf8');
const refreshed = (): string => kubeconfig({ id: `"${fresh}"`, refresh: '"0123"' });

test('a valid token is sent as it is', async () => {
  writeFileSync(file, kubeconfig({ id: fresh }));
  expect([await tokenSent(), provider.refreshes, stored()]).toEqual([fresh, 0, kubeconfig({ id: fresh })]);
});

test.for([
  ['has expired', expired],
  ['expires within seconds', idToken('old', 5)],
  ['is missing', "''"],
])('a token that %s is refreshed, and only the two tokens change in the file', async ([, id]) => {
  writeFileSync(file, kubeconfig({ id }));
  expect([await tokenSent(), stored()]).toEqual([fresh, refreshed()]);
  expect(existsSync(`${file}.lock`)).toBe(false);
});

test('requests at the same time share one refresh', async () => {
  expect(await Promise.all([tokenSent(), tokenSent(), tokenSent()])).toEqual([fresh, fresh, fresh]);
  expect(provider.refreshes).toBe(1);
});

test('tokens that kubectl has stored meanwhile are used', async () => {
  const config = loadKubeconfig({ file, environment: {} });
  provider.refreshToken = 'of-kubectl';
  writeFileSync(file, kubeconfig({ refresh: 'of-kubectl' }));
  expect(await tokenSent(config)).toBe(fresh);
});

test('the file that defines the user is written, through a link, and keeps its permissions', async () => {
  const first = join(folder, 'first');
  const link = join(folder, 'link');
  writeFileSync(first, head);
  symlinkSync(file, link);
  await tokenSent(loadKubeconfig({ environment: { KUBECONFIG: [first, link].join(delimiter) } }));
  expect([readFileSync(first, 'utf8'), stored()]).toEqual([head, refreshed()]);
  expect([lstatSync(link).isSymbolicLink(), statSync(file).mode & 0o777]).toEqual([true, 0o600]);
});

test('a kubeconfig in JSON stays JSON', async () => {
  writeFileSync(file, JSON.stringify(parse(kubeconfig()), null, '\t'));
  await tokenSent();
  expect(JSON.parse(stored())).toEqual(parse(refreshed()));
});

test('a lock that kubectl has left does not cost the new token', async () => {
  writeFileSync(`${file}.lock`, '');
  await tokenSent();
  expect([stored(), existsSync(`${file}.lock`)]).toEqual([refreshed(), true]);
});

test('a provider may redirect, want the secret in the form, and keep the refresh token', async () => {
  const issuer = `${provider.url}/moved/`;
  writeFileSync(file, kubeconfig({ issuer }));
  provider.wantsSecretInForm = true;
  provider.answer = { id_token: fresh };
  expect([await tokenSent(), stored()]).toEqual([fresh, kubeconfig({ id: `"${fresh}"`, issuer })]);
});

test('a new refresh token is stored even if no ID token came with it', async () => {
  provider.answer = { refresh_token: '0123' };
  await expect(tokenSent()).rejects.toThrow('the OIDC provider sent no ID token');
  expect(stored()).toBe(kubeconfig({ refresh: '"0123"' }));
});

test('the refresh token is not spent if its successor cannot be stored', async () => {
  const config = loadKubeconfig({ file, environment: {} });
  rmSync(file);
  await expect(tokenSent(config)).rejects.toThrow(`a new token cannot be stored in \`${file}\` (ENOENT)`);
  expect(provider.refreshes).toBe(0);
});

test('a failure is explained, changes nothing, and is not remembered', async () => {
  for (const [settings, message] of [
    [{ refresh: 'void' }, /did not refresh the token \(invalid_grant.*\); log in again/],
    [{ refresh: "''" }, 'has no `refresh-token`; log in again'],
    [{ issuer: `${provider.url}/other` }, 'names no token endpoint'],
    [{ issuer: 'nonsense' }, 'names no token endpoint'],
  ] as const) {
    writeFileSync(file, kubeconfig(settings));
    await expect(tokenSent()).rejects.toThrow(message);
    expect(stored()).toBe(kubeconfig(settings));
  }
  writeFileSync(file, kubeconfig());
  expect(await tokenSent()).toBe(fresh);
});

test('a failure names the proxy, without its login', async () => {
  writeFileSync(file, kubeconfig({ issuer: 'https://provider.internal' }));
  const address = `127.0.0.1:${await listen(createServer())}`;
  const config = loadKubeconfig({ file, environment: { HTTPS_PROXY: `https://me:secret@${address}` } });
  await expect(tokenSent(config)).rejects.toThrow(
    `cannot be reached through the proxy \`https://…@${address}\`: the proxy does not speak TLS`,
  );
});
