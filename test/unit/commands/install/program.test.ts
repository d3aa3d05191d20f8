/** Runs the init container's own command on the content of the Secrets. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { programPatch } from '../../../../src/commands/install/pods.ts';
import { holdsPart, packProgram, secretOf } from '../../../../src/commands/install/program.ts';

const files = { 'bin/main.js': '“é”\n'.repeat(150_000), LICENSE: 'text' };
const program = packProgram(files, { base: 'node', command: [], env: {} });

function unpack(alter: (volume: string) => void = () => undefined, nodeFlags: readonly string[] = []) {
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-unpack-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const volume = join(folder, 'program');
  const app = join(folder, 'app');
  // The kubelet keeps folders of its own in a volume.
  mkdirSync(join(volume, '..data'), { recursive: true });
  for (const part of program.parts)
    for (const [key, value] of Object.entries(secretOf(part, 'own').data ?? {}))
      writeFileSync(join(volume, key), Buffer.from(value ?? '', 'base64'));
  alter(volume);
  const [, ...args] = programPatch(null, program).spec!.template!.spec!.initContainers![0]!.command!;
  const { status, stderr } = spawnSync(process.execPath, [...nodeFlags, ...args.slice(0, -2), volume, app], {
    encoding: 'utf8',
  });
  return { status, stderr, app };
}

describe('a program in Secrets', () => {
  const last = program.parts.at(-1)!;

  it('is unpacked to the same files', () => {
    const { status, app } = unpack();
    expect([status, program.parts.length]).toEqual([0, 4]);
    for (const [name, text] of Object.entries(files))
      expect(readFileSync(join(app, name), 'utf8')).toBe(text);
  });

  it.each([
    ['other content', gzipSync(last.content.toString('latin1').replace('text', 'evil'))],
    ['a part that cannot be read', Buffer.from('junk')],
  ])('is not unpacked with %s, and is stored again', (_, bytes) => {
    const { status, stderr, app } = unpack((volume) => writeFileSync(join(volume, last.name), bytes));
    expect([status, existsSync(app)]).toEqual([1, false]);
    expect(stderr).toContain('was altered');
    expect(holdsPart({ data: { [last.name]: bytes.toString('base64') } }, last)).toBe(false);
  });

  it('is not unpacked on an older Node, and names the flag for another image', () => {
    const olderNode =
      "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.1.0' })";
    const { status, stderr, app } = unpack(undefined, ['--import', olderNode]);
    expect([status, existsSync(app)]).toEqual([1, false]);
    expect(stderr).toMatch(/needs Node 26 or later.*--node-image/);
  });

  it('is not stored again because another Node compressed it', () => {
    const data = { [last.name]: gzipSync(last.content, { level: 1 }).toString('base64') };
    expect(holdsPart({ data }, last)).toBe(true);
  });
});
