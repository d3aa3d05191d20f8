/** Only failures are tested here. test/conformance/switch-policies.test.ts has the rest. */
import { expect, test } from 'vitest';
import { PolicyStore } from '../../src/policy/store.ts';
import { SwitchKeeper } from '../../src/serve/switch-keeper.ts';
import { failure } from '../api-server/support/fake-api-server.ts';
import { configure, logger, server, standalone, termOf, time } from './fixture.ts';

test.each([
  [404, 'warn switch not available', '404 page not found'],
  [403, 'warn switch not written', failure(403, 'Forbidden', 'no')],
])('status %i is logged once, and retried each minute', async (status, line, body) => {
  const keeper = new SwitchKeeper(configure(standalone), new PolicyStore('own'));
  const term = new AbortController();
  const running = keeper.run(termOf(term));
  keeper.enable();
  (await server.next()).reply(201, { status: { userInfo: { username: 'lockwarden' } } });
  for (const waitMs of [0, 60_000]) {
    time.advance(waitMs);
    const request = await server.next();
    expect(request.method).toBe('GET');
    request.reply(status, body);
    await time.asleep(60_000, 60_000);
    keeper.wake();
  }
  term.abort();
  await running;
  await keeper.remove(new AbortController().signal);
  expect([logger.lines, server.waiting]).toEqual([[line], 0]);
});
