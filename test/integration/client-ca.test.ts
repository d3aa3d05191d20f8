/** `--client-ca-file`, with an API server that is set up as docs/reference/security.md says. */
import { dirname } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCredentials } from '../../src/sandbox/credentials.ts';
import { temporaryFiles } from '../support/commands/files.ts';
import { read } from '../project/style/tree.ts';
import { startCluster } from './support/cluster.ts';
import { onAnyPort, startServe, untilCalled } from './support/serve-process.ts';

const { fileOf } = temporaryFiles();

test('an API server is answered only while the file holds its CA', { timeout: 180_000 }, async () => {
  const folder = dirname(fileOf('', 'clients.crt'));
  const own = await createCredentials(folder);
  const other = await createCredentials(folder);
  fileOf(own.admin.certificate, 'client.crt');
  fileOf(own.admin.key, 'client.key');
  for (const [, name = '', text = ''] of read('docs/reference/security.md').matchAll(
    /# \/etc\/kubernetes\/webhooks\/(\S+)\n([^`]*)/g,
  ))
    fileOf(
      text.replaceAll('/etc/kubernetes/webhooks', folder).replace('lockwarden.lockwarden-system.svc', "'*'"),
      name,
    );
  const { controlPlane, client } = await startCluster({
    apiserverFlags: [`--admission-control-config-file=${folder}/admission.yaml`],
  });
  onTestFinished(() => {
    client.close();
    return controlPlane.stop();
  });

  const args = [...onAnyPort, `--client-ca-file=${fileOf(own.authority, 'clients.crt')}`];
  await using lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig, args });
  await lockwarden.untilMetric('lockwarden_canary_proven', {}, (value) => value === 1);

  fileOf(other.authority, 'clients.crt');
  await lockwarden.untilLine('client CA changed');
  await lockwarden.untilMetric('lockwarden_canary_proven', {}, (value) => value === 0);
  expect(await lockwarden.untilLine('caller not authenticated')).toMatchObject({ level: 'warn' });

  fileOf(`${other.authority}\n${own.authority}`, 'clients.crt');
  await untilCalled(client);
});
