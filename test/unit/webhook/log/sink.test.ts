import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { LogSink } from '../../../../src/webhook/log/sink.ts';
import { patience } from '../../../support/patience.ts';

/** A descriptor that does with each write what `script` says next: takes so many bytes, or fails with a code. */
class Descriptor {
  written = '';
  dropped = 0;
  readonly script: (number | string)[];
  readonly sink: LogSink;

  constructor(...script: (number | string)[]) {
    this.script = script;
    this.sink = new LogSink(
      -1,
      () => this.dropped++,
      (_fd, bytes) => {
        const step = this.script.shift() ?? Infinity;
        if (typeof step === 'string') throw Object.assign(new Error(step), { code: step });
        const taken = bytes.subarray(0, step);
        this.written += taken.toString();
        return taken.length;
      },
    );
  }
}

describe('LogSink', () => {
  it('writes the lines of one turn together, after it', async () => {
    const descriptor = new Descriptor(Infinity, 'EIO');
    descriptor.sink.write('a\n');
    descriptor.sink.write('b\n');
    expect(descriptor.written).toBe('');
    await nextTurn();
    expect(descriptor.written).toBe('a\nb\n');
    expect(descriptor.script).toEqual(['EIO']);
  });

  it('resumes after short writes and a busy reader, in order', async () => {
    const descriptor = new Descriptor(1, 2, 'EAGAIN', 'EAGAIN', Infinity);
    descriptor.sink.write('one\n');
    await nextTurn();
    descriptor.sink.write('two\n');
    await expect.poll(() => descriptor.written, patience).toBe('one\ntwo\n');
    expect(descriptor.dropped).toBe(0);
  });

  it('counts failed lines, and starts a new line after a partial one', async () => {
    const descriptor = new Descriptor(3, 'ENOSPC', 'ENOSPC', Infinity);
    descriptor.sink.write('a line cut short\n');
    await nextTurn();
    descriptor.sink.write('lost\n');
    await nextTurn();
    descriptor.sink.write('there is room again\n');
    await nextTurn();
    expect(descriptor).toMatchObject({ written: 'a l\nthere is room again\n', dropped: 2 });
  });

  it('holds no more than its buffer', async () => {
    const descriptor = new Descriptor();
    const line = `${'x'.repeat(1024 * 1024 - 1)}\n`;
    for (let n = 0; n < 6; n++) descriptor.sink.write(line);
    expect(descriptor.dropped).toBe(2);
    await descriptor.sink.close();
    expect(descriptor.written).toHaveLength(4 * 1024 * 1024);
    expect(descriptor.dropped).toBe(2);
  });

  it.each(['close', 'flush'] as const)('gives up on a stalled reader in %s', async (end) => {
    const descriptor = new Descriptor(2, ...Array<string>(1_000).fill('EAGAIN'));
    descriptor.sink.write('a\n');
    descriptor.sink.write('b\n');
    await descriptor.sink[end]();
    expect(descriptor).toMatchObject({ written: 'a\n', dropped: 1 });
  });
});
