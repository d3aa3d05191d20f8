import { afterEach, expect, it, vi } from 'vitest';
import { buildCommandTree } from '../../../../src/commands/program.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

it.each([
  ['serve', 'PORT', 'tcp://10.0.0.1:443', 'LOCKWARDEN_PORT does not take `tcp://10.0.0.1:443`'],
  ['serve', 'PORT', '--port', 'LOCKWARDEN_PORT does not take `--port`'],
  ['serve --port=y', 'PORT', 'x', '--port does not take `y`'],
  ['serve --health-port=y', 'PORT', '1', '--health-port does not take `y`'],
  ['serve', 'STAND_IN', 'no', 'LOCKWARDEN_STAND_IN does not take `no`'],
  ['serve --tls-dir=a', 'TLS_SECRET', 'b', 'give either --tls-dir or LOCKWARDEN_TLS_SECRET'],
  ['status', 'NAMESPACE', 'A', 'LOCKWARDEN_NAMESPACE does not take `A`'],
  ['locks', 'NAMESPACE', 'A', 'LOCKWARDEN_NAMESPACE does not take `A`'],
  ['review --cluster -n B', 'NAMESPACE', 'guards', '--namespace does not take `B`'],
  ['start --once', 'KUBECONFIG', 'a', 'leave out LOCKWARDEN_KUBECONFIG'],
])('`%s` with LOCKWARDEN_%s=%s names the source of the wrong value', async (line, name, value, message) => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  vi.stubEnv('LOCKWARDEN_KUBECONFIG', 'nowhere');
  vi.stubEnv(`LOCKWARDEN_${name}`, value);
  await expect(buildCommandTree('1.2.3').parseAsync(line.split(' '), { from: 'user' })).rejects.toThrow(
    message,
  );
});
