/** Only failures are tested here. test/conformance/switch-policies.test.ts has the rest. */
import { setTimeout as sleep } from 'node:timers/promises';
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
    await sleep(50);
    expect(server.waiting).toBe(0);
  }
  term.abort();
  await running;
  await keeper.remove(new AbortController().signal);
  expect([logger.lines, server.waiting]).toEqual([[line], 0]);
});

test('the removal waits for a write that is under way, until it is aborted', async () => {
  const keeper = new SwitchKeeper(configure(standalone), new PolicyStore('own'));
  const [term, hurry] = [new AbortController(), new AbortController()];
  const running = keeper.run(termOf(term));
  keeper.enable();
  (await server.next()).reply(201, { status: { userInfo: { username: 'lockwarden' } } });
  (await server.next()).reply(200, { metadata: { resourceVersion: '1' } });
  const write = await server.next();
  term.abort();

  const removing = keeper.remove(hurry.signal);
  expect(await Promise.race([removing, sleep(50, 'waiting')])).toBe('waiting');
  hurry.abort();
  await removing;
  write.reply(200, {});
  await running;
});
