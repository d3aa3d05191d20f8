/** Diagnoses the logs of real leaders to which recording/record.ts has done known faults. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { runDiagnoseCommand } from '../../../../src/extras/diagnosis/command/diagnose.ts';
import type { LockLossIncident } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import { temporaryFiles } from '../../../support/commands/files.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { scoreOf, type Truth } from '../../../support/extras/diagnosis/diagnosis-score.ts';

const own = 'lockwarden.log';
const candidates = 'candidates.log';
const audit = 'audit.log.gz';

const { fileOf } = temporaryFiles();
/** The log of replicas without the API server's tables of requests, which 3e52074d read when these recordings were made. */
const withoutTables = 'without-tables.log';

async function diagnosisOf(recording: string, files: readonly string[]) {
  const pathOf = (file: string): string =>
    file === withoutTables
      ? fileOf(readFileSync(pathOf(own), 'utf8').replaceAll(/(\\"server\\":)\{[^}]*\}/g, '$1null'), file)
      : fileURLToPath(new URL(`../../../fixtures/diagnosis/${recording}/${file}`, import.meta.url));
  const log = files.filter((file) => file !== audit).map(pathOf);
  const auditLog = files.includes(audit) ? [pathOf(audit)] : [];
  const options = { log, auditLog, allNamespaces: false, lockwardenNamespace: 'lockwarden-system' };
  const { text } = await resultOf((io) => runDiagnoseCommand({ ...options, output: 'json' }, io));
  const { incidents } = JSON.parse(text) as { incidents: LockLossIncident[] };
  return {
    incidents,
    ...scoreOf(JSON.parse(readFileSync(pathOf('truth.json'), 'utf8')) as Truth, incidents),
  };
}

describe.each(['faults', 'api-server', 'etcd', 'timeouts', 'slow-etcd'])(
  'the recording `%s`',
  (recording) => {
    it('gives the right cause for at least nine locks in ten, and no wrong one', async () => {
      const { right, unknown, wrong } = await diagnosisOf(recording, [own, candidates, audit]);
      expect(wrong).toEqual([]);
      expect(unknown.length, unknown.join('; ')).toBeLessThanOrEqual(right.length / 9);
    });

    it.each([[own], [candidates], [audit], [own, candidates], [candidates, audit]])(
      'gives no wrong cause from only a part of the evidence, beginning with %s',
      async (...files) => {
        const { right, wrong } = await diagnosisOf(recording, files);
        expect(wrong).toEqual([]);
        // Mere timeouts tell nothing by themselves.
        if (recording !== 'timeouts' || files.join() !== candidates) expect(right).not.toEqual([]);
      },
    );
  },
);

it.each(['timeouts', 'slow-etcd'])(
  'explains all of `%s` without the audit log, and no worse with it',
  async (recording) => {
    for (const files of [
      [own, candidates],
      [own, candidates, audit],
    ])
      expect(await diagnosisOf(recording, files)).toMatchObject({ unknown: [], wrong: [] });
  },
);

it.each([
  ['slow-etcd', ['exits.controller-runtime', 'exits.client-go', 'retries.client-go']],
  ['timeouts', ['webhook-slow.controller-runtime', 'frozen.controller-runtime', 'frozen.client-go']],
])('explains `%s` without the tables of requests, as far as it can', async (recording, explained) => {
  const { right, wrong } = await diagnosisOf(recording, [withoutTables, candidates]);
  expect({ right: right.map((each) => each.split(':')[0]), wrong }).toEqual({ right: explained, wrong: [] });
  expect((await diagnosisOf(recording, [withoutTables])).wrong).toEqual([]);
  const audited = await diagnosisOf(recording, [withoutTables, candidates, audit]);
  expect(audited).toMatchObject({ unknown: [], wrong: [] });
});

it('shows the leaders that one outage has cost together, with a renew deadline that outlasts it', async () => {
  const { incidents } = await diagnosisOf('etcd', [own]);
  expect(new Set(incidents.map(({ group }) => group)).size).toBe(1);
  const adviceFor = (name: string) => incidents.find(({ lock }) => lock.endsWith(`/${name}`))?.advice ?? '';
  expect(adviceFor('retries.client-go')).toContain('Leave the durations as they are');
  const [, away, deadline] =
    /away for ([\d.]+) s; a renew deadline of (\d+) s/.exec(adviceFor('exits.client-go')) ?? [];
  expect(Number(away)).toBeGreaterThan(20);
  expect(Number(deadline)).toBeGreaterThan(Number(away) + 4);
});

it('names the webhook, and gives a fault and the vacancy after it as two incidents', async () => {
  const { incidents } = await diagnosisOf('faults', [own, candidates]);
  const about = (name: string) => incidents.filter(({ lock }) => lock.endsWith(`/${name}`));
  expect(about('webhook-down.client-go')).toMatchObject([{ group: 'the webhook rules.example.com' }]);
  expect(about('never-again.client-go').map(({ cause }) => cause)).toEqual(['Forbidden', 'NoCandidate']);
});
