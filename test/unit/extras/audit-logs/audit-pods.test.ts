import { describe, expect, it } from 'vitest';
import { diagnosisFilter } from '../../../../src/extras/audit-logs/audit-filters.ts';
import { readAuditLogs } from '../../../../src/extras/audit-logs/audit-log.ts';
import { PodRequestReader } from '../../../../src/extras/audit-logs/audit-pods.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { testIo } from '../../../support/commands/io.ts';
import { a, b, c, Scene } from '../../extras/diagnosis/command/support/scene.ts';
import type { AuditEvent } from '../../../../src/extras/audit-logs/audit-check.ts';

function read(input: string, onEvent: (event: AuditEvent) => void): Promise<unknown> {
  return readAuditLogs({ files: ['-'], stdin: testIo({ input }).stdin }, diagnosisFilter, onEvent);
}

describe.each(['RequestResponse', 'Metadata'])('with Leases at the level %s', (level) => {
  it('gives each attempt with its result, and how its pod stood to the lock then', async () => {
    const { log } = new Scene(level)
      .works(a, [0.5, 0.5])
      .leads(a, [1, 20])
      .works(b, [10, 10], { verb: 'create', code: 409 })
      .leads(b, [37, 300])
      .works(a, [40, 40], { code: 403 })
      .works(b, [200, 200], { code: 500 })
      .works(c, [400, 400]);
    const seen: string[] = [];
    const audit = new PodRequestReader(({ pod, lock, result }, roleOf) => {
      const { held, lost, leader } = roleOf();
      const role = held.length > 0 ? 'holder' : lost ? 'former holder' : leader ? 'standby' : 'alone';
      if (lock === null) seen.push(`${pod?.name ?? ''} ${result} as ${role}`);
    });
    await read(log, (event) => audit.read(event));
    expect(seen).toHaveLength(4);
    audit.end();
    expect(seen).toEqual([
      `${a} succeeded as holder`,
      `${b} conflict as standby`,
      `${a} failed as former holder`,
      `${b} failed as holder`,
      `${c} succeeded as alone`,
    ]);
  });
});

it('drops the content of Secrets before the events are sorted', async () => {
  const event = JSON.parse(new Scene('').works(a, [0, 0], { object: 'secrets/key' }).log) as JsonObject;
  const requestObject = { metadata: { annotations: { copy: 'hidden' } }, stringData: { key: 'hidden' } };
  const events: AuditEvent[] = [];
  await read(JSON.stringify({ ...event, level: 'Request', requestObject }), (each) => events.push(each));
  expect(events).toHaveLength(1);
  expect(JSON.stringify(events)).not.toContain('hidden');
});
