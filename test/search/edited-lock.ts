/** A lock as the API server stores it for any number of field managers. `object.ts` has only the program's and kubectl's. */
import type { LockKind, LockState, Stamp } from '../../src/core/lock.ts';
import { record, wholeSecond } from '../support/locks.ts';
import { noFields, type Fields } from './object.ts';

type Field = keyof Fields;
const fieldNames = Object.keys(noFields) as Field[];

interface Entry {
  readonly manager: string;
  readonly at: number;
  readonly owns: readonly Field[];
}

export interface EditedLock {
  readonly uid: string;
  readonly version: number;
  readonly createdAt: number;
  readonly fields: Fields;
  /** `managedFields`. An object that has none never gets any from an update. */
  readonly entries: readonly Entry[];
}

export interface Edit {
  readonly kind: LockKind;
  readonly manager: string;
  readonly fields: Fields;
  readonly clearsStamps?: boolean;
  readonly nowMs: number;
  readonly version: number;
}

/** The object after a creation or an update. A field belongs to the manager that last set it, and an annotation is a single field. */
export function afterEdit(old: EditedLock | null, edit: Edit): EditedLock {
  const { kind, manager, fields, nowMs, version } = edit;
  const at = wholeSecond(nowMs);
  const differing = fieldNames.filter((field) => fields[field] !== (old?.fields ?? noFields)[field]);
  const changed = kind !== 'Lease' && differing.length > 0 ? fieldNames : differing;
  const set = changed.filter((field) => kind !== 'Lease' || fields[field] !== null);
  const kept = (old?.entries ?? []).map((entry) => ({
    ...entry,
    owns: entry.owns.filter((field) => !changed.includes(field)),
  }));
  const own = kept.find((entry) => entry.manager === manager);
  const stamped = { manager, at, owns: [...(own?.owns ?? []), ...set] };
  const entries = set.length === 0 ? kept : [...kept.filter((entry) => entry !== own), stamped];
  const isTracked = edit.clearsStamps !== true && old?.entries.length !== 0;
  return {
    uid: old?.uid ?? `uid-${version}`,
    version,
    createdAt: old?.createdAt ?? at,
    fields,
    entries: isTracked ? entries.filter(({ owns }) => owns.length > 0) : [],
  };
}

export function stateOfEdited({ uid, version, createdAt, fields, entries }: EditedLock): LockState {
  const stamps = entries.map(({ manager, at, owns }): Stamp => ({
    key: manager,
    manager,
    at: wholeSecond(at),
    ownsRenewTime: owns.includes('renewed'),
    ownsHolder: owns.includes('holder'),
  }));
  return {
    uid,
    version,
    reading: { kind: 'record', record: record(fields) },
    stamps: { entries: stamps, count: stamps.length },
    createdAt: wholeSecond(createdAt),
    terminating: false,
  };
}
