import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

import { unpackArchive, writeArchive } from '../../../tools/archive.ts';
import { outputOf } from '../../../tools/run.ts';

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** The path of an archive of one program, which was written at this time. */
function archiveAt(time: Date): string {
  const content = newFolder();
  mkdirSync(join(content, 'bin'));
  writeFileSync(join(content, 'bin/program'), 'text');
  for (const path of ['bin', 'bin/program']) {
    chmodSync(join(content, path), 0o755);
    utimesSync(join(content, path), time, time);
  }
  const file = join(newFolder(), 'archive.tar.gz');
  writeArchive(content, file);
  return file;
}

it('an archive depends neither on the time nor on the user', () => {
  const file = archiveAt(new Date('2020-01-01'));
  expect(readFileSync(archiveAt(new Date('2021-01-01')))).toEqual(readFileSync(file));
  expect(outputOf('tar', ['-tvzf', file])).toMatch(/\s0(?:\/| +)0\s.* bin\/program$/);
});

it('unpacked files keep their modes under a strict umask', () => {
  const file = archiveAt(new Date(0));
  const folder = newFolder();
  const umask = process.umask(0o077);
  onTestFinished(() => void process.umask(umask));
  unpackArchive(file, folder);
  const modes = ['bin', 'bin/program'].map((path) => statSync(join(folder, path)).mode & 0o777);
  expect(modes).toEqual([0o755, 0o755]);
});
