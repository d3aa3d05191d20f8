import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { patientClient } from '../../../../src/extras/demo/stalls.ts';
import type { KubeClient, KubeRequest } from '../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: () => Promise.resolve() }));

const timeout = new KubeError('timeout', 'no answer');
const exists = new KubeError('already-exists', 'it exists');
const creation: KubeRequest = { method: 'POST', path: '/pods', body: { metadata: { name: 'a' } } };

/** Sends the creation to a server that fails with the errors in turn, and then answers with the request's method and path. */
function create(errors: readonly KubeError[], signal = new AbortController().signal): Promise<unknown> {
  const left = [...errors];
  const request = ({ method, path }: KubeRequest) => {
    const error = left.shift();
    return error === undefined ? Promise.resolve(`${method} ${path}`) : Promise.reject(error);
  };
  return patientClient({ request } as unknown as KubeClient, signal, vi.fn()).request(creation);
}

describe('the demo’s own client', () => {
  it('repeats a request that gets no answer', () =>
    expect(create([timeout, timeout])).resolves.toBe('POST /pods'));

  it('reads an object that its earlier attempt has created', () =>
    expect(create([timeout, exists])).resolves.toBe('GET /pods/a'));

  it('fails at a rejection, after Ctrl-C, and if no answer ever comes', async () => {
    await expect(create([exists])).rejects.toBe(exists);
    await expect(create([timeout], AbortSignal.abort())).rejects.toBe(timeout);
    await expect(create(Array.from({ length: 100 }, () => timeout))).rejects.toBe(timeout);
  });

  it('reports a stall while the request still waits, and none for a quick answer', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const onStall = vi.fn();
    const request = vi.fn().mockResolvedValueOnce({}).mockReturnValue(Promise.withResolvers().promise);
    const client = patientClient({ request } as unknown as KubeClient, new AbortController().signal, onStall);
    await client.request(creation);
    void client.request(creation);
    vi.advanceTimersByTime(7_000);
    expect(onStall).toHaveBeenCalledOnce();
  });
});
