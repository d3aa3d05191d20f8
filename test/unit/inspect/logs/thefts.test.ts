import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { LogCollector } from '../../../../src/inspect/logs/collector.ts';
import { violationLogMessages } from '../../../../src/webhook/log/record.ts';

const common = {
  time: '2026-03-01T12:00:00.000Z',
  reason: 'PrematureTakeover',
  requester: 'jane',
  reviewUid: 'u',
};
const lock = { lockKind: 'ConfigMap', namespace: 'team', name: 'orders' };
const theft = { ...common, level: 'warn', msg: 'lock stolen', lock: 'configmap/team/orders' };
const violation = { ...common, ...lock, level: 'info', msg: violationLogMessages.Audit };
const other = { ...violation, reviewUid: 'other' };

test.each([
  ['alone', [theft], ['u']],
  ['twice', [theft, theft], ['u']],
  ['after its violation', [violation, theft], ['u']],
  ['before its violation', [theft, violation], ['u']],
  ['beside another violation', [other, theft], ['other', 'u']],
  ['among repeats', [theft, { ...other, count: 3 }], ['other']],
])('a theft that is logged %s counts as one violation', async (_, lines, uids) => {
  const records: object[] = [];
  const collector = new LogCollector({ onEntry: ({ record }) => void records.push(record) });
  await collector.addLog(Readable.from(lines.map((line) => Buffer.from(`${JSON.stringify(line)}\n`))));
  collector.addUnexplainedThefts();
  expect(records).toMatchObject(uids.map((reviewUid) => ({ ...lock, reviewUid, enforcement: 'Audit' })));
});
