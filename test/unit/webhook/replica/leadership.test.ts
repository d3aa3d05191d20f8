import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Elector, type ElectionEnd } from '../../../../src/election/elector.ts';
import { Leadership } from '../../../../src/webhook/replica/leadership.ts';
import { configure, server, renewFixture } from '../fixture.ts';
import { patience } from '../../../support/patience.ts';

beforeEach(renewFixture);

it('waits longer after each failed term, and rejoins quickly after a lost Lease', async () => {
  const ends: (ElectionEnd | Error)[] = ['failed', new Error('defect'), 'failed', 'lost', 'lost'];
  const run = vi.spyOn(Elector.prototype, 'run').mockImplementation(() => {
    const end = ends.shift() ?? 'stopped';
    return end instanceof Error ? Promise.reject(end) : Promise.resolve(end);
  });
  const random = vi.spyOn(Math, 'random').mockReturnValue(0);
  const delays: number[] = [];
  const sleep = (ms: number): Promise<void> => {
    delays.push(ms);
    if (ends.length === 0) void leadership.resign();
    return Promise.resolve();
  };
  const leadership = new Leadership({
    ...configure({}),
    sleep,
    electionClient: server.client,
    events: { record: vi.fn() },
  });
  onTestFinished(async () => {
    await leadership.resign();
    run.mockRestore();
    random.mockRestore();
  });

  leadership.start([]);

  await expect.poll(() => delays, patience).toEqual([1_000, 2_000, 4_000, 1_000, 1_000]);
});
