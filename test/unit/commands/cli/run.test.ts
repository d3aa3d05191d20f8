/** A process may run several commands, as the tests do. */
import { expect, it } from 'vitest';
import { ignoreClosedPipes } from '../../../../src/commands/cli/run.ts';

it('listens for closed pipes only once', () => {
  const counts = () => [process.stdout, process.stderr].map((stream) => stream.listenerCount('error'));
  ignoreClosedPipes();
  const before = counts();
  ignoreClosedPipes();
  expect(counts()).toEqual(before);
});
