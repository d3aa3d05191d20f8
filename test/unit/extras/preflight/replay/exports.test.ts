/** The same events give the same verdicts in every export, and a gate never passes on nothing. */
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { runPreflightCommand } from '../../../../../src/extras/preflight/preflight/preflight.ts';
import { runReplayCommand, type ReplayOptions } from '../../../../../src/extras/preflight/replay/replay.ts';
import { lockEventFilter } from '../../../../../src/extras/audit-logs/audit-filters.ts';
import { readAuditLogs } from '../../../../../src/extras/audit-logs/audit-log.ts';
import type { ReplayReport } from '../../../../../src/extras/preflight/replay/replay-report.ts';
import { jsonValueAt, isObject, textAt, type JsonObject } from '../../../../../src/general/json.ts';
import { mergePatch } from '../../../../../src/core/locks/merge-patch.ts';
import {
  eventOf,
  eventsOf,
  linesOf,
  microTime,
  replaced,
  withTheft,
} from '../../../../support/inspect/audit-events.ts';
import { resultOf, testIo, type Result } from '../../../../support/commands/io.ts';
import type { AuditEvent } from '../../../../../src/extras/audit-logs/audit-check.ts';

const lockwardenNamespace = 'lockwarden-system';

function run(input: string, options: Partial<ReplayOptions> = {}): Promise<Result> {
  const defaults = { files: ['-'], policies: [], records: false, lockwardenNamespace, failOn: 'Deny' };
  return resultOf((io) => runReplayCommand({ ...defaults, output: 'json', ...options }, io), { input });
}

async function verdicts(input: string): Promise<object> {
  const { exitCode, text } = await run(input);
  const { judged, wouldBe, notJudged, records } = JSON.parse(text) as ReplayReport;
  return { exitCode, judged, wouldBe, notJudged, records };
}

const events = withTheft('go-lease').map(eventOf);
const expected = await verdicts(linesOf(events));

/** Changes each value that is no list or object. */
function withValues(change: (value: unknown, key: string) => unknown): string {
  return events.map((event) => `${JSON.stringify(event, (key, value) => change(value, key))}\n`).join('');
}

/** Writes every time in another way, those in the objects too. */
function withTimes(spell: (time: string) => unknown): string {
  return withValues((value) => (typeof value === 'string' && /^20.{8}T/.test(value) ? spell(value) : value));
}

function shifted(time: string, hours: number): string {
  return new Date(Date.parse(time) + hours * 3_600_000).toISOString().slice(0, 19) + time.slice(19, -1);
}

function inAmerica(time: string): string {
  const date = new Date(time).toLocaleString('en-US', { timeZone: 'UTC' });
  return date.replace(/\s(?=[AP]M)/, `${time.slice(19, -1)} `);
}

const rows = events.map((event) => ({
  TimeGenerated: event['stageTimestamp'],
  Level: event['level'],
  AuditId: event['auditID'],
  Stage: event['stage'],
  RequestUri: event['requestURI'],
  Verb: event['verb'],
  User: event['user'],
  UserAgent: event['userAgent'],
  ObjectRef: event['objectRef'],
  ResponseStatus: event['responseStatus'],
  RequestObject: event['requestObject'],
  ResponseObject: event['responseObject'],
  RequestReceivedTime: event['requestReceivedTimestamp'],
  StageReceivedTime: event['stageTimestamp'],
}));
const columns = Object.keys(rows[0]!);
const cell = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
const textRows = rows.map((row) => Object.fromEntries(Object.entries(row).map(([k, v]) => [k, cell(v)])));

function csv(separator: string): string {
  const header = columns.map((name) => (name.includes('Time') ? `"${name} [UTC]"` : name));
  const quote = (text: string): string =>
    `"${(/^20.{8}T/.test(text) ? inAmerica(text) : text).replaceAll('"', '""')}"`;
  const lines = [header, ...textRows.toReversed().map((row) => Object.values(row).map(quote))];
  return `\ufeff${lines.map((cells) => cells.join(separator)).join('\r\n')}`;
}

function googleEntry(event: JsonObject, hasBodies: boolean): JsonObject {
  const { namespace, name } = event['objectRef'] as { namespace: string; name: string };
  return {
    insertId: event['auditID'],
    timestamp: event['requestReceivedTimestamp'],
    protoPayload: {
      serviceName: 'k8s.io',
      methodName: `io.k8s.coordination.v1.leases.${textAt(event, 'verb')}`,
      resourceName: `coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}`,
      authenticationInfo: { principalEmail: jsonValueAt(event, 'user', 'username') },
      status: jsonValueAt(event, 'responseStatus', 'code') === 409 ? { code: 10 } : {},
      ...(hasBodies && { request: event['requestObject'], response: event['responseObject'] }),
    },
  };
}

const bare = (event: JsonObject): JsonObject =>
  mergePatch(event, { level: 'Metadata', requestObject: null, responseObject: null });

describe('the same events', () => {
  const indented = events.map((event) => JSON.stringify(event, null, 2));
  const ofServer = (rest: number): string => linesOf(events.filter((_, index) => index % 2 === rest));

  it('contain a theft', () => expect(expected).toMatchObject({ exitCode: 3, wouldBe: { refused: 1 } }));

  it.each([
    ['newest first', linesOf(events.toReversed())],
    ['joined from two API servers', ofServer(1) + ofServer(0)],
    ['from exports that overlap', linesOf(events) + linesOf(events.slice(1))],
    ['before their copies without objects', linesOf([...events, ...events.map(bare)])],
    ['after their copies without objects', linesOf([...events.map(bare), ...events])],
    [
      'after their truncated copies',
      linesOf(
        events.flatMap((event) => [
          { ...bare(event), level: 'RequestResponse', annotations: { 'audit.k8s.io/truncated': 'true' } },
          event,
        ]),
      ),
    ],
    ['around the zeros that a rotation leaves', `${ofServer(0)}${'\0'.repeat(99)}\n${ofServer(1)}`],
    ['with numbers as text', withValues((value) => (typeof value === 'number' ? String(value) : value))],
    [
      'with versions as numbers',
      withValues((value, key) => (key === 'resourceVersion' && value !== '' ? Number(value) : value)),
    ],
    ['with the level of a shipper', withValues((value, key) => (key === 'level' ? 'info' : value))],
    ['without a level', withValues((value, key) => (key === 'level' ? undefined : value))],
    [
      'with underscores for the dots of keys',
      linesOf(replaced(events, 'authentication.kubernetes.io', 'authentication_kubernetes_io')),
    ],
    ['with an offset', withTimes((time) => `${shifted(time, 5.5)}+05:30`)],
    ['with the times of PostgreSQL', withTimes((time) => `${shifted(time, -5).replace('T', ' ')}-05`)],
    ['with the times of Go', withTimes((time) => `${shifted(time, 1).replace('T', ' ')} +0100 CET`)],
    ['with the times of BigQuery', withTimes((time) => time.replace('T', ' ').replace('Z', ' UTC'))],
    ['with times without an offset', withTimes((time) => time.slice(0, -1))],
    ['with seven digits', withTimes((time) => time.replace(/(?<=\.\d+)Z/, '0Z'))],
    [
      'with Unix times',
      withTimes((time) => Math.floor(Date.parse(time) / 1_000) * 1e6 + Number(time.slice(20, -1))),
    ],
    [
      'from `aws logs tail`',
      linesOf(events).replaceAll(/^(?=.)/gm, '2026-01-01T00:00:00.000000+00:00 kube-apiserver-audit-0a1b '),
    ],
    ['from `oc adm node-logs`', linesOf(events).replaceAll(/^(?=.)/gm, 'master-0.example.com ')],
    ['as rows of Azure', linesOf(rows)],
    ['as rows of the Azure CLI', JSON.stringify(textRows, null, 2)],
    [
      'as a table of the Azure API',
      JSON.stringify({
        tables: [{ columns: columns.map((name) => ({ name })), rows: textRows.map(Object.values) }],
      }),
    ],
    ['as CSV of the Azure portal', csv(',')],
    ['as CSV with semicolons', csv(';')],
    ['in a list whose records share lines', `[${indented.join(', ')}]`],
    [
      'in a list without indentation',
      `{"events": [${indented.join(',').replaceAll(/\n */g, '\n')}], "next": {}}`,
    ],
    ['one after another on one line', events.map((event) => JSON.stringify(event)).join('')],
  ])('give the same verdicts %s', async (_, input) => expect(await verdicts(input)).toEqual(expected));

  it('are ordered by their versions if an answer was late', async () => {
    const theft = events.at(-1)!;
    const last = events.findLast(
      (event) => event !== theft && jsonValueAt(event, 'responseStatus', 'code') !== 409,
    );
    const stageTimestamp = microTime(Date.parse(textAt(theft, 'stageTimestamp')) + 100);
    const late = events.map((event) => (event === last ? { ...event, stageTimestamp } : event));
    expect(await verdicts(linesOf(late))).toMatchObject({ exitCode: 3, notJudged: { gap: 0, late: 0 } });
  });

  it('are checked in the format of GKE if it has their objects', async () => {
    const { exitCode, errors } = await run(JSON.stringify(events.map((event) => googleEntry(event, true))));
    expect(exitCode).toBe(3);
    expect(errors).toContain('names neither pods nor groups');
  });

  it('reach a caller in order, failed ones and reads too', async () => {
    const [first] = events as [JsonObject];
    const forbidden = { ...first, verb: 'get', level: 'Metadata', responseStatus: { code: '403' } };
    const seen: AuditEvent[] = [];
    const input = linesOf([...events.slice(1).toReversed(), forbidden]);
    await readAuditLogs({ files: ['-'], stdin: testIo({ input }).stdin }, lockEventFilter, (event) =>
      seen.push(event),
    );
    expect(seen.map((event) => event.auditID)).toEqual(events.map((event) => event['auditID']));
    expect(seen[0]).toMatchObject({ verb: 'get', responseStatus: { code: 403 } });
  });
});

describe('a gate', () => {
  const flat = (event: JsonObject): JsonObject =>
    Object.fromEntries(
      Object.entries(event).flatMap(([key, value]) =>
        isObject(value)
          ? Object.entries(value).map(([inner, each]) => [`${key}.${inner}`, each])
          : [[key, value]],
      ) as [string, unknown][],
    );
  const renewal = events.findLast((event) => jsonValueAt(event, 'responseStatus', 'code') === 200)!;
  const beforeTheft = linesOf(events.slice(0, -1));
  const theft = events.at(-1)!;
  const cutText = JSON.stringify(theft['responseObject']).slice(0, 100);

  it.each([
    [/goes on as binary data/, beforeTheft + gzipSync(linesOf([theft])).toString()],
    [/goes on as binary data/, beforeTheft + Buffer.from(linesOf([theft]), 'utf16le').toString()],
    [/`stage` is missing/, beforeTheft + linesOf([{ ...theft, stage: undefined }])],
    [
      /text that was cut off/,
      beforeTheft + linesOf([{ ...theft, requestObject: cutText, responseObject: cutText }]),
    ],
    [/leases at Metadata.*cannot be changed.*lockwarden preflight/, linesOf(events.map(bare))],
    [/leases at Metadata/, linesOf([...events.map(bare), replaced(renewal, 'el-go-lease-453f', 'other')])],
    [/audit log of GKE.*audit-only/, JSON.stringify(events.map((event) => googleEntry(event, false)))],
    [/1 that came first for their lock/, linesOf([renewal])],
    [/to locks that are excluded/, linesOf(replaced(events, 'el-go-lease-453f', 'kube-system'))],
    [/every write to a lock in it failed/, linesOf([{ ...renewal, responseStatus: { code: 403 } }])],
    [/`01\/02\/2026 03:04:05` is ambiguous/, withTimes(() => '01/02/2026 03:04:05')],
    [/the JSON is cut off or was changed/, `${linesOf(events).slice(0, -200)}\n`],
    [/a table of audit events that lacks columns/, csv(',').replace('AuditId', 'Id')],
    ...[null, '[Object]', { holder_identity: 'a' }].map((spec): [RegExp, string] => [
      /without the object/,
      linesOf(events.map((event) => mergePatch(event, { requestObject: null, responseObject: { spec } }))),
    ]),
    [/flattened/, linesOf(events.map(flat))],
    [/holds no audit events: it looks like Kubernetes objects/, '{\n  "kind": "Pod"\n}\n'],
  ])('fails with %s', async (why, input) => {
    await expect(run(input)).rejects.toThrow(why);
    const options = { auditLog: ['-'], for: '1m', output: 'table', lockwardenNamespace } as const;
    await expect(runPreflightCommand(options, testIo({ input }))).rejects.toThrow(why);
  });

  it.each(['pods', 'configmaps'])('does not fail for %s that were cut and are no locks', async (resource) => {
    const cut = { requestObject: '{"data":{"a', responseObject: '{"data":{"a' };
    const other = { ...theft, ...cut, objectRef: { resource, namespace: 'team', name: 'large' } };
    expect(await run(beforeTheft + linesOf([other]))).toMatchObject({ exitCode: 0 });
  });

  it('fails if only other namespaces had writes', () =>
    expect(run(linesOf(events), { namespace: 'typo' })).rejects.toThrow('check --namespace'));

  it('fails for local times without an offset', async () => {
    const input = withValues((value, key) =>
      /^(?:stage|requestReceived)Timestamp$/.test(key) ? shifted(value as string, 2) : value,
    );
    await expect(run(input)).rejects.toThrow('has no offset, and is not in UTC');
  });
});

it.each<Partial<ReplayOptions>>([
  ...(['table', 'wide', 'json', 'yaml', 'csv'] as const).map((output) => ({ output })),
  { records: true },
])('standard error says what was left out, with %j', async (options) => {
  const honest = eventsOf('go-lease').filter((event) => jsonValueAt(event, 'responseStatus', 'code') === 200);
  const { errors } = await run(linesOf([...honest.slice(0, 2), bare(honest[2]!)]), options);
  expect(errors).toMatch(
    /^lockwarden: 2 writes were left out: 1 that came first .*; 1 .*leases at Metadata\)\n/,
  );
});
