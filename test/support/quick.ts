/** True in `npm test`, which runs only some of the seeds and searches. `npm run test:all` and `npx vitest` run all of them. */
export const isQuick = process.env['LOCKWARDEN_QUICK'] === '1';
