import type { JsonObject } from '../../general/json.ts';
import { formatData, formatAsYaml } from '../../text/print/data.ts';

/** Formats objects for `kubectl apply -f -`, by output format. */
export const manifestFormatters: Readonly<
  Record<'yaml' | 'json', (objects: readonly JsonObject[]) => string>
> = {
  yaml: (objects) =>
    objects
      .map((object) => formatAsYaml(object, { lineWidth: 110, aliasDuplicateObjects: false }))
      .join('---\n'),
  json: (items) => formatData({ apiVersion: 'v1', kind: 'List', items }, 'json'),
};
