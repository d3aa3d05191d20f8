/**
 * A database row that an old leader cannot overwrite. Each write carries the fencing token of its term, and the row keeps the highest
 * one. The example uses SQLite. PostgreSQL accepts the same statement, with `token bigint`, `$1` and `$2`.
 *
 * Call it from `onStartedLeading`, as in elect.ts. A new leader writes the row once before it relies on it: from then on the old one is rejected.
 */
import type { DatabaseSync } from 'node:sqlite';
import type { ElectedTerm } from 'lockwarden/election';

export const table = 'CREATE TABLE counter (name text PRIMARY KEY, value bigint, token bigint)';

const write = `
  INSERT INTO counter (name, value, token) VALUES (?1, 1, ?2)
  ON CONFLICT (name) DO UPDATE SET value = counter.value + 1, token = excluded.token
  WHERE counter.token <= excluded.token`;

/** Increments the counter. Returns false, and changes nothing, if a later leader has written the row. */
export function countUp(
  database: DatabaseSync,
  name: string,
  { token }: Pick<ElectedTerm, 'token'>,
): boolean {
  return Number(database.prepare(write).run(name, BigInt(token)).changes) === 1;
}
