import { KubeConfig } from '@kubernetes/client-node';
import { PortForward } from '@kubernetes/client-node/dist/portforward.js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openPortForward } from '../../../../src/extras/read-api/port-forward.ts';

it.each([
  ['Unexpected server response: 403', '; it needs `get` and `create` on `pods/portforward`'],
  ['Unexpected server response: 500', ''],
  ['connect ECONNREFUSED 127.0.0.1:40312', ''],
])('advises permissions only for a forbidden port-forward: %s', async (message, advice) => {
  const opening = vi.spyOn(PortForward.prototype, 'portForward').mockRejectedValue({ message });
  onTestFinished(() => opening.mockRestore());
  const config = new KubeConfig();
  config.loadFromClusterAndUser(
    { name: 'a', server: 'https://api.invalid', skipTLSVerify: false },
    { name: 'a' },
  );
  await expect(openPortForward(config, { namespace: 'own', pod: 'a', port: 1 })).rejects.toMatchObject({
    message: `port-forward to the pod \`a\` failed: ${message}${advice}`,
  });
});
