import { parseVersion, type ResourceVersion } from '../resource-version.ts';
import { asText, metadataOf } from './json.ts';

/** Null if the object has no resource version, or one that is not a decimal integer. */
export function readVersion(object: unknown): ResourceVersion | null {
  return parseVersion(asText(metadataOf(object)['resourceVersion']));
}
