/** Lines in the API server's own layout take a short way. Nothing may depend on which way a line took. */
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  auditFilterForUser,
  lockEventFilter,
  type AuditEventFilter,
} from '../../../../src/extras/audit-logs/audit-filters.ts';
import { scanAuditLine } from '../../../../src/extras/audit-logs/audit-line.ts';
import { readAuditLogs } from '../../../../src/extras/audit-logs/audit-log.ts';
import type { AuditEntry } from '../../../../src/extras/audit-logs/audit-order.ts';
import { AuditFileReader, AuditLogCounts } from '../../../../src/extras/audit-logs/audit-reader.ts';
import type { LogPiece } from '../../../../src/text/input/piece.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { eventOf, eventsOf, linesOf, withTheft } from '../../../support/inspect/audit-events.ts';
import type { AuditEvent } from '../../../../src/extras/audit-logs/audit-check.ts';
import { cases } from '../../../support/effort.ts';
import { fenceRejectionSuffix } from '../../../../src/webhook/registration/fence-names.ts';

afterEach(() => void vi.restoreAllMocks());

const events = [...withTheft('go-lease').map(eventOf), ...eventsOf('go-lease').slice(0, 8)];
const [first] = events as [JsonObject];

async function read(text: string, filter: AuditEventFilter = lockEventFilter) {
  const seen = [] as AuditEvent[];
  const counts = new AuditLogCounts();
  const source = { files: ['-'], stdin: () => Readable.from([Buffer.from(text)]) };
  const error = await readAuditLogs(source, filter, (event) => seen.push(event), counts).then(
    () => null,
    String,
  );
  return { seen, counts, span: counts.span, error };
}

async function readTolerantly(text: string, filter: AuditEventFilter) {
  function tolerantly(this: AuditFileReader, piece: LogPiece): readonly AuditEntry[] {
    return this.eventsIn(piece);
  }
  const spy = vi.spyOn(AuditFileReader.prototype, 'entriesIn').mockImplementation(tolerantly);
  return read(text, filter).finally(() => spy.mockRestore());
}

const pod = { resource: 'pods', namespace: 'team', name: 'leases', apiVersion: 'v1' };
const failure = 'validation.policy.admission.k8s.io/validation_failure';
const imitation = '"objectRef":{"resource":"leases"},"stageTimestamp":"2031-01-01T00:00:00.000000Z"}';

/** Each keeps the order of the keys, so that most lines still take the short way. */
const changes = fc.constantFrom<JsonObject>(
  ...['get', 'list', 'patch', 'delete', 'deletecollection'].map((verb) => ({ verb })),
  ...['Metadata', 'Request', 'info'].map((level) => ({ level })),
  ...[201, 403, 409, 504, '200'].map((code) => ({ responseStatus: { metadata: {}, code } })),
  { responseStatus: { metadata: {}, status: 'Failure', message: '"code":200}', code: 403 } },
  {
    stage: 'RequestReceived',
    responseStatus: undefined,
    requestObject: undefined,
    responseObject: undefined,
  },
  { objectRef: pod },
  { objectRef: { ...pod, subresource: 'eviction' } },
  { objectRef: { ...pod, resource: 'configmaps' } },
  { objectRef: { ...pod, resource: 'leases', apiGroup: 'example.com' } },
  { objectRef: undefined },
  { user: {} },
  { user: { username: 'eve', extra: { objectRef: [imitation], verb: ['update'] } } },
  { user: { username: 'e"ve' } },
  { userAgent: imitation },
  { requestURI: '/?a=","verb":"get' },
  { auditID: 'same' },
  { stageTimestamp: '2026-13-01T00:00:00.000000Z' },
  { stageTimestamp: '2020-01-01T01:00:00+01:00' },
  { requestReceivedTimestamp: '2026-02-30T00:00:00.000000Z' },
  { annotations: { 'audit.k8s.io/truncated': 'true' } },
  { annotations: { 'audit_k8s_io/truncated': true } },
  { annotations: { [failure]: fenceRejectionSuffix } },
  { annotations: { 'authorization.k8s.io/decision': 'allow' } },
);
const line = fc
  .tuple(fc.constantFrom(...events), fc.array(changes, { maxLength: 3 }))
  .map(([event, changed]) => JSON.stringify(Object.assign({}, event, ...changed)));
const cut = fc.tuple(line, fc.nat()).map(([text, at]) => text.slice(0, at % text.length));
const lines = fc.oneof(
  { weight: 12, arbitrary: line },
  cut,
  fc.tuple(fc.oneof(line, cut), line).map((parts) => parts.join('')),
  line.map((message) => JSON.stringify({ message })),
  fc.constantFrom(...events).map((event) => JSON.stringify(event).replace('"spec":{', '"spec":{{')),
);

describe('the short way', () => {
  it('gives the same events, counts and caveats as the tolerant reader', async () => {
    const filters = fc.constantFrom(lockEventFilter, auditFilterForUser('eve'));
    const logs = fc.array(lines, { maxLength: 30, size: 'max' });
    const property = fc.property(logs, filters, fc.constantFrom('\n', '\r\n'), async (log, filter, end) => {
      expect(await read(log.join(end), filter)).toEqual(await readTolerantly(log.join(end), filter));
    });
    await fc.assert(property, { numRuns: cases(200) });
  });

  it('parses a write to a Lease once, and no line that is of no interest', async () => {
    const others = [{ verb: 'get' }, { objectRef: pod }].map((change) => ({ ...first, ...change }));
    const text = linesOf([...events, ...others]);
    const parse = vi.spyOn(JSON, 'parse');
    const { counts } = await read(text);
    // The first line of a file shows its format, and is parsed before and after sorting.
    expect(parse).toHaveBeenCalledTimes(events.length + 1);
    expect(counts.skipped.other).toBe(others.length);
  });

  it('counts the time of a skipped event', async () => {
    const stageTimestamp = '2031-01-01T00:00:00.000000Z';
    const { span } = await read(linesOf([first, { ...first, objectRef: pod, stageTimestamp }]));
    expect(span).toEqual({
      fromMs: Date.parse(String(first['stageTimestamp'])),
      toMs: Date.parse(stageTimestamp),
    });
  });

  it('is not taken by half an event with the next one on its line', () => {
    const [other, write] = [{ ...first, objectRef: pod }, first].map((event) => JSON.stringify(event));
    expect(scanAuditLine(other!)).toMatchObject({ resource: 'pods' });
    expect(scanAuditLine(`${other!.slice(0, -200)}${write!}`)).toBeNull();
  });
});

describe('a log without objects', () => {
  it.each([
    ['Metadata', 1],
    ['RequestResponse', 0],
  ])('at the level %s is reported %i times before its end', async (level, times) => {
    const onMetadataOnly = vi.fn();
    const chunk = Buffer.from(linesOf(Array.from({ length: 300 }, () => ({ ...first, level }))));
    async function* stdin(): AsyncGenerator<Buffer> {
      yield* Readable.from([chunk, chunk, chunk, chunk]) as AsyncIterable<Buffer>;
      expect(onMetadataOnly).toHaveBeenCalledTimes(times);
    }
    await readAuditLogs({ files: ['-'], stdin, onMetadataOnly }, lockEventFilter, () => undefined);
  });
});
