import type { AdmissionAppOptions } from '../../../src/webhook/https/app.ts';
import type { Handled } from '../../../src/webhook/judge/handler.ts';
import type { AdmissionRequest } from '../../../src/webhook/judge/review.ts';

/** Gives a replica a review as its listener would. Without an address, the key alone says who calls. */
export async function callWithoutHttp(
  { callers, clock, limits }: AdmissionAppOptions,
  request: AdmissionRequest,
  path: string,
  address = '',
): Promise<Handled> {
  const dueAt = clock.monotonicMs() + limits.judgeTimeoutMs;
  const caller = await callers.identify(path, address, dueAt);
  return await callers.answer(request, caller, { bytes: 0, dueAt });
}
