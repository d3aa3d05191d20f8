import { expect, it } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import { diagnosisFilter } from '../../../../src/extras/audit-logs/audit-filters.ts';
import { readAuditLogs } from '../../../../src/extras/audit-logs/audit-log.ts';
import { IncidentAudit } from '../../../../src/extras/diagnosis/audit/incident-audit.ts';
import { a, Scene } from '../../extras/diagnosis/command/support/scene.ts';
import { testIo } from '../../../support/commands/io.ts';

async function factsAfter(verb: string, object: string, body: JsonObject): Promise<readonly string[]> {
  const input = new Scene('RequestResponse').leads(a, [0, 20]).does(21, verb, object, body).log;
  const audit = new IncidentAudit('own');
  await readAuditLogs({ files: ['-'], stdin: testIo({ input }).stdin }, diagnosisFilter, (event) =>
    audit.read(event),
  );
  return audit.evidence().facts.map(({ kind }) => kind);
}

const dryRun = ['All'];

it.each([
  ['delete', `pods/${a}`, 'deleted', { dryRun }],
  ['create', `pods/${a}/eviction`, 'deleted', { deleteOptions: { dryRun } }],
  ['delete', 'deployments.apps/app', 'gone', { dryRun }],
])('%s %s is evidence, unless its body makes it a dry run', async (verb, object, fact, body) => {
  expect(await factsAfter(verb, object, {})).toContain(fact);
  expect(await factsAfter(verb, object, body)).not.toContain(fact);
});
