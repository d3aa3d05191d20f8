/** The public interface of the last release still exists. Additions are allowed. See docs/reference/compatibility.md. */
import { expect, it } from 'vitest';

import { publicInterface, releasedInterface } from '../../tools/interface/list.ts';
import { outputKeysPath } from '../../tools/interface/output-keys.ts';
import { read } from '../project/style/tree.ts';

const present = await publicInterface();
const released = releasedInterface();

it.each(Object.entries(released))('the interface still has all released %s', (name, lines) => {
  const now = new Set(present[name]);
  expect(lines.length).toBeGreaterThan(0);
  const gone = lines.filter((line) => !now.has(line));
  // The summary of CI has only the message.
  expect(gone, `gone: ${gone.join('; ')}`).toEqual([]);
});

it('the list of JSON keys is up to date', () =>
  expect(present['outputKeys'], 'if these keys are meant to be public, run `npm run generate`').toEqual(
    read(outputKeysPath).trimEnd().split('\n'),
  ));

it('each command with `--output json` has its keys listed', () => {
  const outputs = new Set(present['outputKeys']?.map((line) => line.split(':')[0]));
  const commands = (present['commands'] ?? []).flatMap(
    (line) => /^lockwarden (.+) --output takes json$/.exec(line)?.[1] ?? [],
  );
  expect(commands).toContain('locks');
  expect(commands.filter((command) => !outputs.has(command))).toEqual([]);
});
