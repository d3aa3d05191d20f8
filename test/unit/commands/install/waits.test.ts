import { expect, it } from 'vitest';
import { untilDeletionsEnd, type Run } from '../../../../src/commands/install/waits.ts';
import { kubeconfigOf, withKubeClient } from '../../../../src/inspect/cluster/reading/connect.ts';
import { messageOf } from '../../../../src/runtime/errors.ts';
import { clusterPerTest } from '../../../support/inspect/cluster.ts';
import { own, ownNamespace } from '../../../support/inspect/installed.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { testIo } from '../../../support/commands/io.ts';

const { kubeconfig } = clusterPerTest(({ objects }) => {
  const message = 'Discovery failed for some groups, 1 failing: metrics.k8s.io/v1beta1: stale discovery';
  const conditions = [{ type: 'NamespaceDeletionDiscoveryFailure', status: 'True', message }];
  const metadata = { deletionTimestamp: '2026-01-01T00:00:00Z' };
  objects.set(own, { metadata, status: { phase: 'Terminating', conditions } });
});

it('says what holds up the deletion of the namespace, at once and when it gives up', async () => {
  const time = new ManualTime();
  const lines: string[] = [];
  const run: Omit<Run, 'client' | 'cluster'> = {
    ...testIo(),
    stderr: { write: (text: string) => lines.push(text) > 0 },
    clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => 0 },
    sleep: () => {
      time.advance(180_000);
      return Promise.resolve();
    },
    namespace: ownNamespace,
    say: () => undefined,
  };
  const error = await withKubeClient(kubeconfigOf({ kubeconfig }), (client) =>
    untilDeletionsEnd({ ...run, client } as Run).then(() => '', messageOf),
  );
  const cause = 'to end (an aggregated API does not answer: metrics.k8s.io/v1beta1)';
  expect(lines[0]).toContain(cause);
  expect(error).toContain(cause);
});
