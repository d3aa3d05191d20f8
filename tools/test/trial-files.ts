/** The files of `npm run trials`. They are found by their text, because vitest needs minutes to load every file. */
import { files, read } from '../../test/project/style/tree.ts';
import { trialTags } from '../../test/support/effort.ts';

/** The files with property tests that need only Node. They run whole. */
export function propertyFiles(): string[] {
  return files('test/unit/**/*.test.ts').filter((path) => read(path).includes("from 'fast-check'"));
}

/** The other files that have a test with one of the trials' tags. */
export function trialFiles(): string[] {
  const whole = new Set(propertyFiles());
  const hasTag = (text: string): boolean =>
    trialTags.some(({ name }) => text.includes(`'${name}'`) || text.includes(`-tag ${name}`));
  return files('test/**/*.test.ts').filter((path) => !whole.has(path) && hasTag(read(path)));
}
