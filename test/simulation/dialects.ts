/** The records that election clients write. dialects.test.ts compares each with its recording in test/fixtures/wire. */
import type { LockKind } from '../../src/core/lock.ts';
import { leaderAnnotation } from '../../src/core/locks/annotation.ts';
import { objectAt, parseJson, textAt, type JsonObject } from '../../src/general/json.ts';
import { formatMicroTime, formatMetaV1Time } from '../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../src/inspect/admission/json.ts';

export interface Dialect {
  readonly recording: string;
  readonly kind: LockKind;
  /** A candidate waits from when it saw the last renewal, or compares the renew time with its own clock. */
  readonly waits: 'since seen' | 'by its clock';
  readonly method: 'PUT' | 'PATCH';
  readonly time: (ms: number) => string;
  readonly duration: (seconds: number) => JsonObject;
  readonly transitions: 'leaseTransitions' | 'leaderTransitions' | null;
  readonly release: 'empty holder' | 'one second' | 'no holder' | 'no holder and times' | null;
  /** A client that migrates to Leases writes this older lock first, and then the Lease. */
  readonly older?: Dialect;
}

const milliTime = (ms: number): string => new Date(ms).toISOString();

const clientGo: Dialect = {
  recording: 'go-lease-release',
  kind: 'Lease',
  waits: 'since seen',
  method: 'PUT',
  time: formatMicroTime,
  duration: (leaseDurationSeconds) => ({ leaseDurationSeconds }),
  transitions: 'leaseTransitions',
  release: 'empty holder',
};
const inAnnotation = { kind: 'ConfigMap', transitions: 'leaderTransitions' } as const;
const fabric8 = { ...clientGo, waits: 'by its clock', method: 'PATCH', release: 'one second' } as const;
const java = { ...clientGo, release: 'no holder and times' } as const;
const python = { ...clientGo, transitions: null, release: null } as const;

export const leaseDialects: readonly Dialect[] = [
  clientGo,
  { ...clientGo, recording: 'go-lease', release: null },
  { ...clientGo, recording: 'cr-release' },
  { ...fabric8, recording: 'fabric8-lease-release' },
  { ...fabric8, recording: 'fabric8v74-lease-release', release: 'empty holder' },
  { ...java, recording: 'java-lease-release' },
  { ...python, recording: 'python-lease' },
];

export const annotationDialects: readonly Dialect[] = [
  { ...clientGo, ...inAnnotation, recording: 'go23-configmaps', time: formatMetaV1Time },
  {
    ...clientGo,
    ...inAnnotation,
    recording: 'go23-endpoints-release',
    kind: 'Endpoints',
    time: formatMetaV1Time,
  },
  { ...java, ...inAnnotation, recording: 'java-configmap-release', time: milliTime },
  {
    ...fabric8,
    ...inAnnotation,
    recording: 'fabric8-configmap-release',
    release: 'no holder',
    duration: (seconds) => ({ leaseDuration: `PT${seconds}S` }),
  },
  {
    ...python,
    recording: 'python-configmap',
    kind: 'ConfigMap',
    time: (ms) => formatMicroTime(ms).replace('T', ' ').replace('Z', ''),
    duration: (seconds) => ({ leaseDurationSeconds: String(seconds) }),
  },
];

const dual = (recording: string, kind: LockKind): Dialect => ({
  ...clientGo,
  recording,
  older: { ...clientGo, ...inAnnotation, recording, kind, time: formatMetaV1Time },
});

export const dualDialects: readonly Dialect[] = [
  dual('go26-configmapsleases', 'ConfigMap'),
  { ...dual('go26-endpointsleases', 'Endpoints'), release: null },
];

/** A record as clients understand it. An empty holder means that the lock is free. */
export interface Reading {
  readonly holder: string;
  readonly leaseMs: number;
  /** NaN if there is none. */
  readonly renewedMs: number;
  readonly transitions: number;
  readonly record: JsonObject;
}

/** This does not use lockwarden's parsers, since the invariants rest on it. */
export function readingOf(object: JsonObject | null): Reading {
  const annotation = textAt(object, 'metadata', 'annotations', leaderAnnotation);
  const record = annotation === '' ? objectAt(object, 'spec') : objectAt(parseJson(annotation));
  const seconds = record['leaseDurationSeconds'] ?? textAt(record, 'leaseDuration').slice(2, -1);
  return {
    holder: textAt(record, 'holderIdentity'),
    leaseMs: Number(seconds) * 1000,
    renewedMs: Date.parse(textAt(record, 'renewTime').replace(/ (.*)/, 'T$1Z')),
    transitions: Number(record['leaseTransitions'] ?? record['leaderTransitions'] ?? 0),
    record,
  };
}

/** The record with which `holder` takes or renews a lock. `before` is null if the lock does not exist. */
export function heldRecord(
  dialect: Dialect,
  before: Reading | null,
  { holder, leaseMs, nowMs }: { readonly holder: string; readonly leaseMs: number; readonly nowMs: number },
): JsonObject {
  const isRenewal = before?.holder === holder;
  const transitions = before === null ? 0 : before.transitions + Number(!isRenewal);
  return {
    holderIdentity: holder,
    ...dialect.duration(leaseMs / 1000),
    acquireTime: isRenewal ? before.record['acquireTime'] : dialect.time(nowMs),
    renewTime: dialect.time(nowMs),
    ...(dialect.transitions !== null && { [dialect.transitions]: transitions }),
  };
}

export function releasedRecord(
  dialect: Dialect,
  { holder, leaseMs, transitions }: Reading,
  nowMs: number,
): JsonObject {
  const count = dialect.transitions !== null && { [dialect.transitions]: transitions };
  if (dialect.release === 'no holder and times') return { ...dialect.duration(leaseMs / 1000), ...count };
  const holderIdentity = dialect.release === 'one second' ? holder : '';
  const named = dialect.release !== 'no holder' && { holderIdentity };
  const now = dialect.time(nowMs);
  return { ...named, ...dialect.duration(1), acquireTime: now, renewTime: now, ...count };
}

export function withRecord(kind: LockKind, object: JsonObject, record: JsonObject): JsonObject {
  if (kind === 'Lease') return { ...object, spec: record };
  const annotations = {
    ...objectAt(object, 'metadata', 'annotations'),
    [leaderAnnotation]: JSON.stringify(record),
  };
  return withMetadataChanges(object, { annotations });
}
