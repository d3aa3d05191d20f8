import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { LogCollector } from '../../../../src/inspect/logs/collector.ts';
import { readLogs } from '../../../../src/inspect/logs/read.ts';
import { LogSession, type LogReaderIo } from '../../../../src/inspect/logs/source.ts';
import { failure, kubeconfigText, startFakeApiServer } from '../../../support/kube-client/fake-api-server.ts';

test('a missing permission to read logs is the only error, although one pod’s answer comes later', async () => {
  const api = await startFakeApiServer();
  const folder = await mkdtemp(join(tmpdir(), 'pod-logs-'));
  onTestFinished(() => api.close().then(() => rm(folder, { recursive: true })));
  const kubeconfig = join(folder, 'kubeconfig');
  await writeFile(kubeconfig, kubeconfigText(api.url));
  const caveats: string[] = [];
  const period = { fromMs: null, toMs: null, nowMs: 0 };
  const session = new LogSession(
    { kubeconfig, cluster: true, files: [], lockwardenNamespace: 'own', period },
    { onCaveat: (caveat: string) => void caveats.push(caveat) } as LogReaderIo,
  );
  const collector = { expect: () => undefined, addLog: () => undefined } as unknown as LogCollector;
  const reading = readLogs(session, collector).finally(() => session.close());
  const outcome = reading.catch((error: unknown) => error);

  const items = ['a', 'b'].map((name) => ({ metadata: { name } }));
  (await api.next()).reply(200, { metadata: {}, items });
  const denial = 'User "eve" cannot get resource "pods/log" in API group "" in the namespace "own"';
  for (const asked of [await api.next(), await api.next()]) {
    asked.reply(403, failure(403, 'Forbidden', denial));
    await delay(50);
  }
  expect(await outcome).toMatchObject({ kind: 'forbidden' });
  expect(caveats).toEqual([]);
});
