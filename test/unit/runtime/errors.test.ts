import { describe, expect, it } from 'vitest';
import { LockwardenError, exitCodeOf, systemErrorCodeOf } from '../../../src/runtime/errors.ts';

describe('an error', () => {
  it('keeps its code, its message and its cause', () => {
    const cause = new Error('below');
    const error = new LockwardenError('ListenFailed', 'cannot listen', { cause });
    expect(error).toMatchObject({
      name: 'LockwardenError',
      code: 'ListenFailed',
      message: 'cannot listen',
      cause,
    });
  });

  it('gives exit code 2 for wrong usage, and 1 otherwise', () => {
    expect(exitCodeOf(new LockwardenError('UsageInvalid', 'm'))).toBe(2);
    expect(exitCodeOf(new LockwardenError('KubeconfigMissing', 'm'))).toBe(2);
    expect(exitCodeOf(new LockwardenError('ClusterUnreachable', 'm'))).toBe(1);
    expect(exitCodeOf(new TypeError('a defect'))).toBe(1);
    expect(exitCodeOf('thrown text')).toBe(1);
  });

  it('from a system call has a system code', () => {
    expect(systemErrorCodeOf(Object.assign(new Error('m'), { code: 'ENOENT' }))).toBe('ENOENT');
    expect(systemErrorCodeOf(Object.assign(new Error('m'), { code: 7 }))).toBeNull();
    expect(systemErrorCodeOf(null)).toBeNull();
  });
});
