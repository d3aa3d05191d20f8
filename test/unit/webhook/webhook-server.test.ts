import { connect } from 'node:tls';

import { describe, expect, it, onTestFinished, vi } from 'vitest';

import { releasersGroup } from '../../../src/core/holder/identity.ts';
import { createHttpsListener } from '../../../src/webhook/replica/platform.ts';
import { createWebhookServer } from '../../../src/webhook/webhook-server.ts';
import { leaseReviewBody, parsedLeaseRequest } from '../../support/admission-review.ts';
import { issueServingCertificate } from '../../support/serving-certificate.ts';
import { startFakeApiServer } from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { callWithoutHttp } from '../../support/webhook/calls.ts';
import { converse, parseAnswers } from '../../support/webhook/https.ts';
import { testContext } from '../../support/webhook/replica-context.ts';
import { PolicyStore } from '../../../src/policy/store.ts';

const believing = {
  callKey: { isCanaryWithoutKey: false, kindIn: () => 'right' as const },
  addresses: { isOfTeamPod: () => false, probed: () => undefined, disbelieved: () => undefined },
  catchUp: () => Promise.resolve(),
};

/** Sends one review. `report` is called for its decision, with the number of answers so far. */
async function review(report: (answersSoFar: number) => void, logger = new RecordingLogger()) {
  const server = await startFakeApiServer();
  onTestFinished(() => server.close());
  const context = testContext(server.client, {}, new ManualTime(), logger);
  const answered = vi.spyOn(context.metrics.webhook.durationSeconds, 'observe');
  const reporter = { report: () => report(answered.mock.calls.length) };
  const listener = createWebhookServer(context, {
    ...believing,
    store: new PolicyStore('own'),
    reporter,
    createListener: createHttpsListener,
  });
  onTestFinished(async () => {
    await listener.drain({ settleMs: 0, graceMs: 0 });
  });
  const { caPem, ...certificate } = await issueServingCertificate({
    hosts: ['127.0.0.1'],
    nowMs: Date.now(),
    validityMs: 3_600_000,
    backdateMs: 60_000,
  });
  listener.reload(certificate);
  const port = await listener.listen(0, '127.0.0.1');
  const body = leaseReviewBody();
  const head = `POST /validate HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n`;
  const { ended } = converse(connect({ port, host: '127.0.0.1', ca: caPem }), head + body);
  return parseAnswers(await ended);
}

describe('the webhook server', () => {
  it('reports a decision after the answer', async () => {
    const reported: number[] = [];
    const answers = await review((answersSoFar) => reported.push(answersSoFar));
    expect(answers.map(({ status }) => status)).toEqual([200]);
    expect(reported).toEqual([1]);
  });

  it.each([
    ['lockwarden', 'Wait', false],
    ['lockwarden', 'Record', false],
    ['lockwarden', 'Release', true],
    ['lockwarden', 'ReleaseSilent', true],
    ['jane', 'Release', false],
  ])(
    'counts %s among the releasers of a lock whose policy says %s: %s',
    async (username, action, expected) => {
      const server = await startFakeApiServer();
      onTestFinished(() => server.close());
      const context = testContext(server.client);
      context.identity.username = 'lockwarden';
      const store = new PolicyStore('own');
      const ref = { kind: 'LockPolicy', namespace: 'apps', name: 'p' } as const;
      store.put({ ref, generation: 1, spec: { deadHolder: { action } } });
      const createListener = vi.fn(createHttpsListener);
      createWebhookServer(context, {
        ...believing,
        store,
        reporter: { report: () => undefined },
        createListener,
      });
      const checked = vi.spyOn(context.memories, 'factsFor');

      const [app] = createListener.mock.calls[0]!;
      const object = { ...(parsedLeaseRequest.oldObject as object), spec: { holderIdentity: '' } };
      await callWithoutHttp(
        app,
        { ...parsedLeaseRequest, object, userInfo: { username, groups: [], extra: {} } },
        '',
      );
      expect(checked.mock.calls[0]?.[0].requester.groups).toEqual(expected ? [releasersGroup] : []);
    },
  );

  it('answers even if the report fails', async () => {
    const logger = new RecordingLogger();
    const answers = await review(() => {
      throw new Error('the disk is full');
    }, logger);
    expect(answers.map(({ review }) => review.response.allowed)).toEqual([true]);
    expect(logger.lines).toEqual(['error a decision could not be told of']);
    expect(logger.fields).toEqual([{ err: new Error('the disk is full') }]);
  });
});
