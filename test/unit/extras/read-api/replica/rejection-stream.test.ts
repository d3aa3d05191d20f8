import { Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { readApiLimits } from '../../../../../src/extras/read-api/replica/limits.ts';
import { StatusError } from '../../../../../src/extras/read-api/replica/status-error.ts';
import {
  RejectionStream,
  type RejectionSubscription,
} from '../../../../../src/extras/read-api/replica/rejection-stream.ts';
import { recordOf, report } from '../../../webhook/log/support/reports.ts';
import { createContext, t0, type TestContext } from '../../../../support/extras/read-api/read-api.ts';

class Reader extends Writable {
  readonly lines: { type: string; object: { reviewUid?: string; count?: number; code?: number } }[] = [];
  isReading = true;

  override write(text: string): boolean {
    this.lines.push(JSON.parse(text) as Reader['lines'][number]);
    return this.isReading;
  }

  resume(): void {
    this.isReading = true;
    this.emit('drain');
  }

  get state(): string {
    if (this.writableEnded) return 'ended';
    return this.destroyed ? 'destroyed' : 'open';
  }

  get summary(): readonly string[] {
    return this.lines.map(({ type, object }) =>
      [type, object.code ?? object.reviewUid, object.count].join(' ').trim(),
    );
  }
}

const statusError = new StatusError(403, 'Forbidden', 'no more');
let context: TestContext;
let reader: Reader;

beforeEach(async () => {
  context = await createContext();
  reader = new Reader();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
});

afterEach(() => vi.useRealTimers());

function start({
  expiresMs = Infinity,
  reauthorize = () => Promise.resolve(),
}: Partial<RejectionSubscription> = {}) {
  const subscription = { namespace: 'team', sinceMs: null, expiresMs, reauthorize };
  const stream = new RejectionStream(context, reader, subscription);
  return { stream, ended: stream.run() };
}

async function add(...uids: readonly string[]): Promise<void> {
  for (const uid of uids) report(context.recent, 'team', uid);
  await setImmediate();
}

async function pass(ms: number): Promise<void> {
  context.time.advance(ms);
  await vi.advanceTimersByTimeAsync(1_000);
}

async function startBlocked() {
  const started = start();
  reader.isReading = false;
  await add('a');
  return started;
}

it('sends the existing rejections, a bookmark, and then each change', async () => {
  await add('a', 'b');
  start();
  await add('c', 'a');
  expect(reader.summary).toEqual(['ADDED a 1', 'ADDED b 1', 'BOOKMARK', 'ADDED c 1', 'MODIFIED a 2']);
  expect(reader.lines.at(-1)).toEqual({ type: 'MODIFIED', object: recordOf('team', 'a', { count: 2 }) });
});

it('sends a heartbeat every 15 seconds while it is idle', async () => {
  start();
  for (let second = 1; second <= 60; second += 1) await pass(1_000);
  const object = { kind: 'Rejection', apiVersion: 'review.lockwarden.dev/v1', replica: 'replica-0' };
  expect(reader.lines).toEqual(Array(5).fill({ type: 'BOOKMARK', object }));
});

it('waits for a slow reader, and updates queued lines in place', async () => {
  await startBlocked();
  await add(...Array<string>(1_500).fill('b'));
  expect(reader.summary).toEqual(['BOOKMARK', 'ADDED a 1']);
  reader.resume();
  expect(reader.summary).toEqual(['BOOKMARK', 'ADDED a 1', 'ADDED b 1500']);
});

it.each<[string, (stream: RejectionStream) => unknown]>([
  ['it stalls for too long', () => pass(1)],
  ['its queue overflows', () => add('one more')],
  ['the stream is closed', (stream) => stream.close(statusError)],
])('disconnects a blocked reader if %s', async (_, cause) => {
  const { stream, ended } = await startBlocked();
  await pass(readApiLimits.stalledMs - 1);
  await add(...Array.from({ length: readApiLimits.queuedMax }, (_, index) => String(index)));
  expect(reader.state).toBe('open');
  await cause(stream);
  await ended;
  expect([reader.state, reader.summary]).toEqual(['destroyed', ['BOOKMARK', 'ADDED a 1']]);
});

it('authorizes the caller periodically, and ends with the first rejection', async () => {
  const reauthorize = vi.fn<() => Promise<void>>().mockResolvedValueOnce().mockRejectedValue(statusError);
  const { ended } = start({ reauthorize });
  await pass(24_999);
  expect(reauthorize).not.toHaveBeenCalled();
  await pass(1);
  await pass(500);
  expect(reauthorize).toHaveBeenCalledOnce();
  await pass(24_500);
  await ended;
  await add('a');
  await pass(40_000);
  expect([reader.state, reader.summary.at(-1), vi.getTimerCount()]).toEqual(['ended', 'ERROR 403', 0]);
});

it.each([
  ['when the token expires', t0 + 5_000, 5_000],
  ['after half an hour', Infinity, 1_800_000],
])('ends %s', async (_, expiresMs, lifetimeMs) => {
  start({ expiresMs });
  await pass(lifetimeMs - 1);
  expect(reader.state).toBe('open');
  await pass(1);
  expect(reader.state).toBe('ended');
});

it('sends the first bookmark without delay if the last existing rejection fills the buffer', async () => {
  await add('a');
  reader.isReading = false;
  start();
  reader.resume();
  expect(reader.summary).toEqual(['ADDED a 1', 'BOOKMARK']);
});
