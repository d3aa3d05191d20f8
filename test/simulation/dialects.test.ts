import { expect, test } from 'vitest';
import { textAt, type JsonObject } from '../../src/general/json.ts';
import { writesOf } from '../support/recordings.ts';
import {
  annotationDialects,
  heldRecord,
  leaseDialects,
  readingOf,
  releasedRecord,
  dualDialects,
} from './dialects.ts';

/** Keeps the formats of the times, and drops their values. */
const withoutTimes = (record: JsonObject): unknown =>
  JSON.parse(JSON.stringify(record), (key, value: unknown) =>
    key.endsWith('Time') ? String(value).replaceAll(/\d/g, '0') : value,
  );

test.each([...leaseDialects, ...annotationDialects, ...dualDialects])(
  'a simulated client writes the records of $recording',
  (client) => {
    const writes = writesOf(client.recording).filter(({ stored }) => stored);
    let releases = 0;
    for (const { request } of writes) {
      const dialect = textAt(request.object, 'kind') === client.older?.kind ? client.older : client;
      const before = request.oldObject === null ? null : readingOf(request.oldObject as JsonObject);
      const { holder, leaseMs, record } = readingOf(request.object as JsonObject);
      const isRelease = holder === '' || leaseMs === 1_000;
      releases += Number(isRelease);
      const simulated = isRelease
        ? releasedRecord(dialect, before!, 1_001)
        : heldRecord(dialect, before, { holder, leaseMs, nowMs: 1_001 });
      expect(textAt(request.object, 'kind')).toBe(dialect.kind);
      expect(withoutTimes(simulated)).toEqual(withoutTimes(record));
    }
    expect(writes.length).toBeGreaterThan(20);
    expect(releases > 0).toBe(client.release !== null);
  },
);
