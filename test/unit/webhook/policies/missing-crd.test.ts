/** A CRD counts as gone only after ten seconds of 404s, with no other answer in between. */
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { PolicyWatch } from '../../../../src/webhook/policies/policies.ts';
import { LockWatches } from '../../../../src/webhook/replica/lock-watch.ts';
import { patience } from '../../../support/patience.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { context, logger, renewFixture, server, time } from '../fixture.ts';

beforeEach(renewFixture);

async function nextRequest(): Promise<Asked> {
  const request = await server.next();
  return request.url.pathname.endsWith('/lockpolicies') ? request : nextRequest();
}

const metadata = { namespace: 'team', name: 'p', uid: 'u', resourceVersion: '1', generation: 1 };
const list = { metadata: { resourceVersion: '1' }, items: [{ metadata, spec: {} }] };
const notFound = failure(404, 'NotFound');

/** Each makes the watch fail. */
const answers = {
  '404': (request) => request.reply(404, notFound),
  '503': (request) => request.reply(503, failure(503, 'ServiceUnavailable')),
  'a watch that ends with 404': async (request) => {
    request.reply(200, list);
    (await nextRequest()).stream().event('ERROR', notFound);
  },
} satisfies Record<string, (request: Asked) => unknown>;

test.each<[readonly (keyof typeof answers)[], number]>([
  [['404', '404'], 1],
  [['404', '404', '404'], 0],
  [['404', '404', 'a watch that ends with 404', '404'], 1],
  [['404', '404', '503', '404', '404'], 1],
  [['404', '503', '404', '404', '404'], 0],
])('after %j, five seconds apart, %i of one policy is left', async (played, left) => {
  const policies = new PolicyWatch({ ...context, locks: new LockWatches(context) });
  const spies = [vi.spyOn(context.failures, 'worked'), vi.spyOn(context.failures, 'failed')];
  const reports = () => spies.flatMap(({ mock }) => mock.calls.map(([task]) => task)).length;
  policies.start();
  onTestFinished(() => policies.stop());
  (await nextRequest()).reply(200, list);
  for (const answer of played) {
    const request = await nextRequest();
    const before = reports();
    await answers[answer](request);
    await vi.waitUntil(() => reports() > before, { ...patience, interval: 1 });
    time.advance(5_000);
  }
  expect([...policies.store.policies]).toHaveLength(left);
  expect(policies.arePoliciesLost).toBe(left === 0 ? true : null);
});

test.each([
  [5_000, true, 'warn lock policies are gone with their CRD'],
  [60_000, null, 'warn CRD of lock policies deleted'],
])(
  'if the CRD goes %i ms after the last policy, the loss of policies is %s',
  async (gapMs, areLost, line) => {
    const policies = new PolicyWatch({ ...context, locks: new LockWatches(context) });
    const worked = vi.spyOn(context.failures, 'worked');
    const until = (isDone: () => boolean) => vi.waitUntil(isDone, { ...patience, interval: 1 });
    policies.start();
    onTestFinished(() => policies.stop());
    (await nextRequest()).reply(200, list);
    const watch = (await nextRequest()).stream();
    watch.event('DELETED', { metadata: { ...metadata, resourceVersion: '2' }, spec: {} });
    await until(() => logger.lines.includes('info lock policy deleted'));
    expect(policies.arePoliciesLost).toBe(false);
    const realMs = time.monotonicMs.bind(time);
    vi.spyOn(context.clock, 'monotonicMs').mockImplementation(() => monotonicMs(realMs() + gapMs));
    watch.event('ERROR', notFound);
    for (let count = 1; count <= 4; count += 1) {
      await until(() => worked.mock.calls.length >= count);
      time.advance(5_000);
      (await nextRequest()).reply(count < 4 ? 404 : 200, count < 4 ? notFound : { ...list, items: [] });
      expect(policies.arePoliciesLost).toBe(areLost);
    }
    expect(logger.lines.filter((each) => each.includes('CRD'))).toEqual([line]);
    (await nextRequest()).stream();
    await until(() => policies.arePoliciesLost === false);
  },
);
