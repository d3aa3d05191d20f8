/**
 * Reads the parts of `metadata.managedFields` that serve as evidence.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/apis/meta/v1/types.go (ManagedFieldsEntry)
 */
import { stampEntriesMax, type StampEntry, type Stamps } from '../core/lock.ts';
import { asText, fieldsOf, follow, isObject, listAt, shared } from './json.ts';
import { instantOf } from './recorded-time.ts';

/** The paths of the renew time and the holder in an entry's `fieldsV1`. */
export interface OwnedFields {
  readonly renewTime: readonly string[];
  readonly holder: readonly string[];
}

/** Never throws. An entry that is not an object is counted, but has no time and owns nothing. */
export function readStamps(managedFields: unknown, fields: OwnedFields, known?: Stamps): Stamps {
  const list = listAt(managedFields);
  const kept = list.length <= stampEntriesMax ? list : ownersFirst(list, fields).slice(0, stampEntriesMax);
  return {
    entries: kept.map((entry, index) => readEntry(entry, fields, known?.entries[index])),
    count: list.length,
  };
}

/** The API server sorts entries from old to new, so the evidence is at the end of a long list. */
function ownersFirst(list: readonly unknown[], fields: OwnedFields): readonly unknown[] {
  const owns = (entry: unknown, path: readonly string[]): boolean =>
    isObject(follow(entry, ['fieldsV1', ...path]));
  const isOwner = (entry: unknown): boolean => owns(entry, fields.renewTime) || owns(entry, fields.holder);
  return [...list.filter(isOwner), ...list.filter((entry) => !isOwner(entry))];
}

function readEntry(entry: unknown, fields: OwnedFields, known: StampEntry | undefined): StampEntry {
  const { manager, operation, apiVersion, subresource, time, fieldsV1: owned } = fieldsOf(entry);
  // An applier keeps its entry whatever version it applies in; an updater has one for each version.
  // SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/managedfields/internal/managedfields.go (BuildManagerIdentifier)
  const version = operation === 'Apply' ? '' : asText(apiVersion);
  const read = {
    key: shared(
      JSON.stringify([asText(manager), asText(operation), version, asText(subresource)]),
      known?.key,
    ),
    manager: shared(asText(manager), known?.manager),
    at: instantOf(asText(time)),
    ownsRenewTime: isObject(follow(owned, fields.renewTime)),
    ownsHolder: isObject(follow(owned, fields.holder)),
  };
  const ownsMetadata = fields.holder[0] === 'f:spec' && isObject(fieldsOf(owned)['f:metadata']);
  return ownsMetadata ? { ...read, ownsMetadata } : read;
}
