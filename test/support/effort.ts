/** How much the tests do. `npm run test:all`, `npm run test:kind` and `npx vitest` are between these two. */

/** True in `npm test`, which builds nothing and runs only some of the seeds and searches. */
export const isQuick = process.env['LOCKWARDEN_QUICK'] === '1';

/** True in `npm run trials`, which adds the repetitions and the long waits. It finds its files by this name. */
export const isTrial = process.env['LOCKWARDEN_LONG'] === '1';
