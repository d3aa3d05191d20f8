import { beforeEach, expect, it } from 'vitest';
import { createPodAccessCheck } from '../../../../src/webhook/facts/access-checks.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { context, logger, metric, server, time, renewFixture } from '../fixture.ts';

beforeEach(renewFixture);

beforeEach(() => {
  const check = createPodAccessCheck(context);
  check.start();
  return () => check.stop();
});

async function answer(status: number, reason: string): Promise<void> {
  (await server.next()).reply(status, failure(status, reason, `said ${reason}`));
}

/** Waits for the pause after a check, and resolves to the metric. */
async function failingBefore(pauseMs: number): Promise<number | undefined> {
  await time.asleep(pauseMs, pauseMs);
  const value = await metric('failing{task="PodLookups"}');
  time.advance(pauseMs);
  return value;
}

it('a rejection is a failure at once, until pods can be both read and watched', async () => {
  await answer(403, 'Forbidden');
  expect(await failingBefore(5_000)).toBe(1);
  expect(context.failures.current[0]?.reason).toContain('said Forbidden');
  await answer(404, 'NotFound');
  await answer(403, 'Forbidden');
  expect(await failingBefore(5_000)).toBe(1);
  await answer(404, 'NotFound');
  (await server.next()).stream();
  expect(await failingBefore(20_000)).toBe(0);
  expect(logger.lines).toEqual(['warn pods cannot be looked up']);
});

it('a missing permission is asked for in the whole cluster', async () => {
  const said = 'User "lw" cannot get resource "pods" in API group "" in the namespace "made-up"';
  (await server.next()).reply(403, failure(403, 'Forbidden', said));
  await logger.until('warn pods cannot be looked up');
  expect(context.failures.current[0]?.reason).toContain('may not get pods in the whole cluster');
  expect(context.failures.current[0]?.cause).toBe('PermissionMissing');
});

it('another error is a failure only if it is repeated', async () => {
  await answer(500, 'InternalError');
  expect(await failingBefore(5_000)).toBe(0);
  await answer(500, 'InternalError');
  expect(await failingBefore(5_000)).toBe(1);
});
