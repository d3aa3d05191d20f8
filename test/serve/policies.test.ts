import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LockWatches } from '../../src/serve/lock-watch.ts';
import { Policies } from '../../src/serve/policies.ts';
import { failure } from '../api-server/support/fake-api-server.ts';
import { context, logger, server } from './fixture.ts';

test('only a new generation changes the store, and unwritten refusals last as long as their policy', async () => {
  const policies = new Policies(context, new LockWatches(context));
  const changed = vi.fn();
  policies.on('change', changed).start();
  onTestFinished(() => policies.stop());
  const lists = [await server.next(), await server.next(), await server.next()];
  const list = lists.find(({ url }) => url.pathname.endsWith('/lockpolicies'))!;
  list.reply(200, { metadata: { resourceVersion: '1' }, items: [] });
  const [request] = await Promise.all([server.next(), once(policies, 'update')]);
  const watch = request.stream();

  for (const [type, generation, lines, rejections] of [
    ['ADDED', 1, ['info lock policy in force'], 0],
    ['MODIFIED', 1, [], 1],
    ['MODIFIED', 2, ['info lock policy in force'], 2],
    ['DELETED', 2, ['info lock policy deleted'], undefined],
  ] as const) {
    const metadata = { namespace: 'team', name: 'p', uid: 'u', resourceVersion: '2', generation };
    changed.mockClear();
    policies.countRejection('lockpolicy/team/p');
    watch.event(type, { metadata, spec: {} });
    await once(policies, 'update');
    expect(logger.take()).toEqual(lines);
    expect(changed).toHaveBeenCalledTimes(lines.length);
    expect(policies.watched.get('lockpolicy/team/p')?.unwrittenRejections).toBe(rejections);
  }
});

test('policies return after the API server has answered 404 for a while', { timeout: 20_000 }, async () => {
  const policies = new Policies(context, new LockWatches(context));
  policies.start();
  onTestFinished(() => policies.stop());
  const metadata = { namespace: 'team', name: 'p', uid: 'u', resourceVersion: '1', generation: 1 };
  const list = { metadata: { resourceVersion: '1' }, items: [{ metadata, spec: {} }] };
  const next = async () => {
    for (;;) {
      const request = await server.next();
      if (request.url.pathname.endsWith('/lockpolicies')) return request;
    }
  };

  (await next()).reply(200, list);
  for (let attempt = 0; attempt < 3; attempt += 1) (await next()).reply(404, failure(404, 'NotFound'));
  (await next()).reply(200, list);
  await next();
  expect(logger.lines).toEqual([
    'info lock policy in force',
    'warn lock policies are gone with their CRD',
    'info lock policy in force',
  ]);
});
