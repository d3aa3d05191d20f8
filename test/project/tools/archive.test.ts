import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';

import { writeArchive } from '../../../tools/archive.ts';
import { outputOf } from '../../../tools/run.ts';

it.each(['darwin', 'linux'] as const)(
  'on %s, an archive is written with whichever tar is in the path',
  (name) => {
    const folder = mkdtempSync(join(tmpdir(), 'lockwarden-test-'));
    const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue(name);
    onTestFinished(() => {
      platform.mockRestore();
      rmSync(folder, { recursive: true });
    });
    mkdirSync(join(folder, 'content'));
    writeFileSync(join(folder, 'content/file'), '');
    writeArchive(join(folder, 'content'), join(folder, 'archive.tar'));
    expect(outputOf('tar', ['-tvf', join(folder, 'archive.tar')])).toMatch(/\s0(?:\/| +)0\s.* file$/);
  },
);
