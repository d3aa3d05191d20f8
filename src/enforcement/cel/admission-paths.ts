/** Where admission policies and their bindings are in the API. */
import { textAt, type JsonObject } from '../../core/locks/json.ts';
import { apiVersion } from './admission-objects.ts';

export function isPolicy(object: JsonObject): boolean {
  return textAt(object, 'kind').endsWith('AdmissionPolicy');
}

/** Path of the collection that an object is in. */
export function collectionOf(object: JsonObject): string {
  const singular = textAt(object, 'kind').toLowerCase();
  return `/apis/${apiVersion}/${isPolicy(object) ? singular.replace(/y$/, 'ies') : `${singular}s`}`;
}

export function nameOf(object: JsonObject): string {
  return textAt(object, 'metadata', 'name');
}

export function pathOf(object: JsonObject): string {
  return `${collectionOf(object)}/${nameOf(object)}`;
}

/** As `kubectl` takes it: `validatingadmissionpolicy/lockwarden-switch`. */
export function describeObject(object: JsonObject): string {
  return `${textAt(object, 'kind').toLowerCase()}/${nameOf(object)}`;
}
