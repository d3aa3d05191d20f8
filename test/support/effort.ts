/** How much the tests do. `npm run test:all`, `npm run test:kind` and `npx vitest` are between these two. */

/** True in `npm test` without `--changed`. */
export const skipsCostly = process.env['LOCKWARDEN_QUICK'] === '1';

/** True in `npm test`, which builds nothing and must pass on a busy machine. */
export const isQuick = skipsCostly || process.env['LOCKWARDEN_QUICK'] === 'changed';

/** True in `npm run trials`, which has the repetitions and the long waits. */
export const isTrial = !['', '0'].includes(process.env['LOCKWARDEN_LONG'] ?? '');

export const trialTags = [
  { name: 'trial', description: 'Only the trials run it.' },
  { name: 'also-trial', description: 'The trials run it too: with other cases, or as a step of a trial.' },
];

/** A part of each configuration of vitest. */
export const selection = {
  tags: [{ name: 'costly', description: '`npm test` runs it only with `--changed`.' }, ...trialTags],
  tagsFilter: [...(skipsCostly ? ['!costly'] : []), ...(isTrial ? [] : ['!trial'])],
};
