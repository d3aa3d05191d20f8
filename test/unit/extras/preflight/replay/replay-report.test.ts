/** Replays of audit logs: writes of real clients, thefts among them, and writes that cannot be checked. */
import { describe, expect, it } from 'vitest';
import type { ReplayReport } from '../../../../../src/extras/preflight/replay/replay-report.ts';
import type { JsonObject } from '../../../../../src/general/json.ts';
import { mergePatch } from '../../../../../src/core/locks/merge-patch.ts';
import { rejectionRecordSchema } from '../../../../../src/webhook/log/record-schema.ts';
import { recordings } from '../../../../support/recordings.ts';
import {
  eve,
  eventOf,
  eventsOf,
  replaced,
  withTheft,
  withUpdate,
} from '../../../../support/inspect/audit-events.ts';
import { auditReport, clusterPolicy, newHistory, replayed } from '../../../../support/inspect/reports.ts';
import { dryRunHolderIdentity } from '../../../../../src/core/names/canary.ts';

const honest = eventsOf('go-lease');
const stolen = withTheft('go-lease').map(eventOf);
const oneTheft = ['Deny U15 PrematureTakeover by eve x1'];

const atRequest = (event: JsonObject): JsonObject => ({ ...event, level: 'Request', responseObject: null });
const atMetadata = (event: JsonObject): JsonObject => ({ ...event, level: 'Metadata' });
const withoutStamps = (event: JsonObject): JsonObject => replaced(event, '"managedFields"', '"omitted"');

function found({ records }: ReplayReport): readonly string[] {
  return records.map(
    (each) => `${each.enforcement} ${each.rule} ${each.reason} by ${each.requester} x${each.count}`,
  );
}

describe.each(recordings())('the recording %s', (name) => {
  it.each([
    ['the log has only what was sent', atRequest],
    ['`omitManagedFields`', withoutStamps],
  ])('is checked by the times of the log, with the limit: %s', (limit, reduce) => {
    const report = replayed(eventsOf(name).map(reduce));
    expect(report).toMatchObject({ records: [], limits: [expect.stringContaining(limit)] });
    expect(report.judged).toBeGreaterThan(20);
    expect(found(replayed(withTheft(name).map(eventOf).map(reduce)))).toEqual(oneTheft);
  });

  it.each([2, 3, 5, 7])('has no violation if one line in %d has a lower level', (every) => {
    for (const reduce of [atRequest, atMetadata]) {
      const events = eventsOf(name).map((event, index) => (index % every === 0 ? reduce(event) : event));
      expect(found(replayed(events))).toEqual([]);
    }
  });
});

describe('a theft', () => {
  it.each([
    ['Deny', { refused: 1, warned: 0, recorded: 0 }],
    ['Warn', { refused: 0, warned: 1, recorded: 0 }],
    ['Audit', { refused: 0, warned: 0, recorded: 1 }],
  ])('gets the enforcement %s of a policy', (enforcement, wouldBe) => {
    const report = replayed(stolen, newHistory(clusterPolicy(`enforcement: ${enforcement}`)));
    expect(found(report)).toEqual([`${enforcement} U15 PrematureTakeover by eve x1`]);
    expect(report).toMatchObject({ wouldBe, limits: [], policies: ['clusterlockpolicy/all'] });
  });

  it('really happened, so the thief is protected as the new holder', () => {
    const renewed = withUpdate(withTheft('go-lease'), 1_000, eve);
    const writes = withUpdate(renewed, 1_000, { ...eve, username: 'mallory' }, { holderIdentity: 'third-0' });
    const report = replayed(writes.map(eventOf).map(withoutStamps));
    expect(found(report)).toEqual([...oneTheft, 'Deny U15 PrematureTakeover by mallory x1']);
  });

  it('is left out if it is a dry run of `resume`, but not if a thief only borrows that name', () => {
    const theft = JSON.parse(
      JSON.stringify(stolen.at(-1)).replaceAll(/(?<="holderIdentity":")[^"]*/g, dryRunHolderIdentity),
    ) as JsonObject;
    const probe = { ...theft, requestURI: '/x?dryRun=All' };
    expect(replayed(stolen.with(-1, probe)).wouldBe).toMatchObject({ refused: 0 });
    expect(replayed(stolen.with(-1, theft)).wouldBe).toMatchObject({ refused: 1 });
  });

  it('in a dry run changes nothing, and its repeats share a record', () => {
    const theft: JsonObject = { ...stolen.at(-1), requestURI: '/x?dryRun=All' };
    const report = replayed(honest.toSpliced(stolen.length - 1, 0, theft, { ...theft, auditID: '2' }, theft));
    expect(found(report)).toEqual(['Deny U15 PrematureTakeover by eve x3']);
    expect(report).toMatchObject({ wouldBe: { refused: 3 }, dryRuns: 3 });
    expect(report.records[0]).toMatchObject({ dryRun: true, reviewUid: theft['auditID'] });
    expect(auditReport(stolen.with(-1, theft)).locks).toMatchObject([{ holder: 'a-0', denied: 1 }]);
  });

  it('by a merge patch is found at the level Request', () => {
    const patch = { ...stolen.at(-1), verb: 'patch', requestObject: { spec: { holderIdentity: 'eve-0' } } };
    const report = replayed(stolen.with(-1, patch).map(atRequest));
    expect(found(report)).toEqual(oneTheft);
    expect(report.records[0]?.wouldBeHolder).toBe('eve-0');
  });

  it('is found in a list of events that omit their kind', () => {
    const items = stolen.map((event) => ({ ...event, kind: undefined, apiVersion: undefined }));
    expect(found(replayed([{ kind: 'EventList', apiVersion: 'audit.k8s.io/v1', items }]))).toEqual(oneTheft);
  });

  it('is found in the short format of client recordings', () => {
    const lines = stolen.map(({ verb, user, objectRef, responseStatus, ...event }) => {
      const { requestReceivedTimestamp: at, stageTimestamp: done, requestURI: uri } = event;
      const { requestObject: request, responseObject: response } = event;
      return { at, done, verb, uri, user, objectRef, request, response, ...(responseStatus as JsonObject) };
    });
    const report = replayed(lines);
    expect(found(report)).toEqual(oneTheft);
    expect(report.left.notEvents).toBe(0);
    const record = mergePatch(report.records[0]!, { agent: null, manager: null });
    expect(rejectionRecordSchema.parse(record)).toEqual(record);
  });
});

describe('writes that are not checked', () => {
  const jsonPatch = { ...honest[5], verb: 'patch', requestObject: [{ op: 'remove', path: '/spec' }] };
  const unnamed = replaced(honest[0]!, '"name":"lock"', '"generateName":"lock-"');
  const onlyUnnamed = { withoutObjects: 1, firstSeen: 0, gap: 0 };
  const last = honest.at(-1)!;
  const metadata = { resourceVersion: '999999', finalizers: ['x/y'], deletionTimestamp: 'now' };
  const terminating = mergePatch(last, { verb: 'delete', responseObject: { metadata } });

  it.each([
    ['a conflict, and the first write of a lock', honest.slice(1), { conflict: 1, firstSeen: 1, gap: 0 }],
    ['a JSON patch', honest.with(5, jsonPatch).map(atRequest), { withoutObjects: 1, firstSeen: 1 }],
    ['a generated name at the level Request', honest.toSpliced(5, 0, atRequest(unnamed)), onlyUnnamed],
    ['a generated name at the level Metadata', honest.toSpliced(5, 0, atMetadata(unnamed)), onlyUnnamed],
  ])('are counted, and cause no violation: %s', (_, events, notJudged) =>
    expect(replayed(events)).toMatchObject({ records: [], notJudged }),
  );

  it('include a late write to a lock that finalizers keep after its deletion', () =>
    expect(replayed([...honest, terminating, last]).notJudged).toMatchObject({ firstSeen: 0, late: 1 }));

  it('include those to excluded locks and to other namespaces', () => {
    const report = replayed(replaced(honest, 'el-go-lease-453f', 'kube-node-lease'));
    expect(report).toMatchObject({ judged: 0, notJudged: { firstSeen: 0 } });
    expect(report.notJudged.unguarded).toBeGreaterThan(20);
    expect(replayed(stolen, newHistory('', { namespace: 'another' })).judged).toBe(0);
  });

  it('include plain renewals by another pod, which never reach the webhook', () => {
    const renewals = replaced(honest.slice(2, 6), /(pod-name|pod-uid)":\["[^"]+/g, '$1":["other');
    expect(found(replayed([honest[0]!, ...renewals]))).toEqual([]);
  });
});

it('a deleted collection has a separate record for each lock', () => {
  const items = ['"a"', '"b"'].map((name) => replaced(honest[2]!['responseObject'], '"lock"', name));
  const deletion = { ...honest[2], user: eve, verb: 'deletecollection', responseObject: { items } };
  const { judged, records } = replayed([deletion], newHistory(clusterPolicy('deletion: Deny')));
  expect(judged).toBe(2);
  expect(new Set(records.map(({ reviewUid }) => reviewUid)).size).toBe(2);
});

it('rejections by fences are counted for any resource, but quotations and dry runs are not', () => {
  const message = '[{"message":"operator-1 does not hold this lock; [lockwarden F1 NotTheHolder]"}]';
  const event = { ...honest[2], objectRef: { apiGroup: 'apps', resource: 'deployments' } };
  const annotations = { 'validation.policy.admission.k8s.io/validation_failure': message };
  const rejection = { ...event, annotations };
  const other = { ...rejection, auditID: 'other' };
  expect(replayed([rejection, { ...event, requestObject: { status: { message } } }, other]).fenced).toBe(2);
  expect(replayed([rejection, other, rejection, other]).fenced).toBe(2);
  for (const dryRun of [
    { requestURI: '/x?dryRun=All' },
    { verb: 'delete', requestObject: { dryRun: ['All'] } },
  ])
    expect(replayed([rejection, { ...other, ...dryRun }]).fenced).toBe(1);
});

describe('memory', () => {
  const sixThefts = stolen.flatMap((event) =>
    [1, 2, 3, 4, 5, 6].map((index) => replaced(event, '"lock"', `"lock-${index}"`)),
  );

  it('is limited for locks, and an evicted lock causes no violation', () => {
    const report = replayed(sixThefts, newHistory('', { locksMax: 3 }));
    expect(found(report)).toEqual([]);
    expect(report.notJudged.firstSeen).toBeGreaterThan(6);
    expect(report.limits.join()).toContain('there were more locks than are kept');
  });

  it('is limited for records, and the totals include dropped ones', () => {
    const report = replayed(sixThefts, newHistory('', { locksMax: 6, recordsMax: 2 }));
    expect(report.records).toHaveLength(2);
    expect(report).toMatchObject({ droppedRecords: 4, wouldBe: { refused: 6 } });
    expect(report.limits).toEqual([expect.stringContaining('4, of 4 writes, were dropped')]);
  });
});
