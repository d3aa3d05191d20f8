/** Runs the pod's own command on the content of the Secrets. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { programPatch } from '../../../../src/commands/install/pods.ts';
import { holdsPart, packProgram } from '../../../../src/commands/install/program.ts';
import { mountProgram } from '../../../support/commands/program-volume.ts';

const files = {
  'bin/main.js': `import { createRequire } from 'node:module';
    const require = createRequire(import.meta.url);
    const { text } = await import('./long.js');
    try { require('optional'); } catch {}
    console.log(text.length, text.at(-2), require('../package.json').version, ...process.argv.slice(2));`,
  'bin/long.js': `export const text = '${'“é”'.repeat(150_000)}';`,
  'package.json': '{"version":"1.2.3"}',
};
const program = packProgram(files, { base: 'node', command: ['node', '/app/bin/main.js'], env: {} });
const printed = '450000 é 1.2.3 serve --version\n';

function runPod(alter: (volume: string) => void = () => undefined, nodeFlags: readonly string[] = []) {
  const volume = mkdtempSync(join(tmpdir(), 'lockwarden-volume-'));
  onTestFinished(() => rmSync(volume, { recursive: true }));
  const args = mountProgram(program, volume);
  alter(volume);
  return spawnSync(process.execPath, [...nodeFlags, ...args, 'serve', '--version'], { encoding: 'utf8' });
}

describe('a program in Secrets', () => {
  const last = program.parts.at(-1)!;

  it('runs from its parts, with the container’s arguments', () => {
    expect(runPod()).toMatchObject({ status: 0, stdout: printed, stderr: '' });
    expect(program.parts).toHaveLength(4);
  });

  it('needs no volume that would stop a drain', () => {
    const { volumes } = programPatch(null, program).spec!.template!.spec!;
    expect(volumes!.map(Object.keys)).toEqual([['name', 'projected']]);
  });

  it.each([
    [
      'other content',
      gzipSync(Buffer.from(last.content.toString('latin1').replace('1.2.3', '6.6.6'), 'latin1')),
    ],
    ['a part that cannot be read', Buffer.from('junk')],
  ])('does not run with %s, and is stored again', (_, bytes) => {
    const { status, stdout, stderr } = runPod((volume) => writeFileSync(join(volume, last.name), bytes));
    expect([status, stdout]).toEqual([1, '']);
    expect(stderr).toContain('was altered');
    expect(holdsPart({ data: { [last.name]: bytes.toString('base64') } }, last)).toBe(false);
  });

  it('loads no file of the volume that the digest does not cover', () => {
    const { stdout, stderr } = runPod((volume) => {
      // gunzip ignores whatever follows a zero byte after the last part.
      appendFileSync(join(volume, last.name), Buffer.alloc(1));
      writeFileSync(join(volume, 'package.json'), '{"name":"optional","exports":"./.more.cjs"}');
      writeFileSync(join(volume, '.more.cjs'), 'console.log("unchecked")');
    });
    expect([stdout, stderr]).toEqual([printed, '']);
  });

  it('does not run on an older Node, and names the flag for another image', () => {
    const olderNode =
      "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.1.0' })";
    const { status, stdout, stderr } = runPod(undefined, ['--import', olderNode]);
    expect([status, stdout]).toEqual([1, '']);
    expect(stderr).toMatch(/needs Node 26 or later.*--node-image/);
  });

  it('is not stored again because another Node compressed it', () => {
    const data = { [last.name]: gzipSync(last.content, { level: 1 }).toString('base64') };
    expect(holdsPart({ data }, last)).toBe(true);
  });
});
