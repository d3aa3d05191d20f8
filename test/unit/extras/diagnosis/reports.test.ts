/**
 * Diagnoses logs that were rebuilt from public reports, with other names and times. expected.tsv has for each file the causes that count as
 * right (model-labelled, before the first run), the report, and what happened.
 */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { diagnosed } from '../../../support/extras/diagnosis/diagnosis.ts';

const linesOf = (file: string): readonly string[] =>
  readFileSync(new URL(`../../../fixtures/diagnosis/reports/${file}`, import.meta.url), 'utf8')
    .trimEnd()
    .split('\n');

/** These have only single failed requests, as a healthy candidate's log has. docs/extras/diagnose.md counts them as not right. */
const missed = ['15-etcd-without-leader.log', '17-old-sidecar-split-brain.log'];
const rows = linesOf('expected.tsv').map((row) => row.split('\t'));

it.for(rows.filter(([file = '']) => !missed.includes(file)))(
  '%s has the cause %s',
  ([file = '', accepted = '']) => {
    const { incidents } = diagnosed([linesOf(file)]);
    for (const cause of incidents.length === 0 ? ['None'] : incidents.map((each) => each.cause))
      expect(accepted.split('|')).toContain(cause);
    expect(new Set(incidents.map(({ time, lock }) => `${time} ${lock}`)).size).toBe(incidents.length);
    if (incidents.length > 1) expect(incidents.filter(({ lock }) => lock === '?/?/?')).toEqual([]);
  },
);

it.each(missed)('%s has no incident, but its failed requests are shown', (file) => {
  expect(diagnosed([linesOf(file)])).toMatchObject({ incidents: [], otherFailures: [{ count: 2 }] });
});
