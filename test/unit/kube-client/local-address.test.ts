import { expect, it } from 'vitest';
import { localAddressTowardApiServer } from '../../../src/kube-client/local-address.ts';
import { configFor, startFakeApiServer } from './support/fake-api-server.ts';

it('is the local end of a connection to the API server, and fails without one', async () => {
  const server = await startFakeApiServer();
  expect(await localAddressTowardApiServer(configFor(server.url)).finally(() => server.close())).toBe(
    '127.0.0.1',
  );
  await expect(localAddressTowardApiServer(configFor(server.url))).rejects.toMatchObject({
    kind: 'unreachable',
  });
});

it('is unknown behind a proxy, whose password is not shown', async () => {
  const config = configFor('');
  config.clusters = config.clusters.map((each) => ({ ...each, proxyUrl: 'http://jane:secret@proxy:3128' }));
  const message: unknown = expect.stringMatching(/`http:\/\/…@proxy:3128`.*give --webhook-url/);
  await expect(localAddressTowardApiServer(config)).rejects.toMatchObject({ code: 'UsageInvalid', message });
});
