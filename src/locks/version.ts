import { parseVersion, type ResourceVersion } from '../core/resource-version.ts';
import { textAt } from './json.ts';

/** Null if the object has no resource version, or one that is not a decimal integer. */
export function readVersion(object: unknown): ResourceVersion | null {
  return parseVersion(textAt(object, 'metadata', 'resourceVersion'));
}
