/** The single addresses of the API servers: the endpoints of the Service `kubernetes`. Many managed clusters list only a load balancer. */
import { isIP } from 'node:net';
import { ObservedObject } from '../../../api-server/observed-object.ts';
import { at, listAt, textAt, type JsonObject } from '../../../core/locks/json.ts';
import type { Basics, Uses } from '../context.ts';

/** LIMIT: the largest control planes have five or seven. */
export const serversMax = 16;

export function watchListedServers(options: Uses<Basics>): ObservedObject {
  const place = { collection: '/api/v1/namespaces/default/endpoints', name: 'kubernetes' };
  return new ObservedObject(place, { ...options, what: 'endpoints/kubernetes', onChange: () => undefined });
}

/** Each as `IP:PORT`. A single address is left out, because it leads where the Service does. */
export function addressesIn(endpoints: JsonObject | null): readonly string[] {
  const addresses = listAt(endpoints, 'subsets').flatMap((subset) => {
    const port = at(listAt(subset, 'ports')[0], 'port');
    if (typeof port !== 'number') return [];
    const ips = listAt(subset, 'addresses').map((each) => textAt(each, 'ip'));
    return ips.filter((ip) => isIP(ip) !== 0).map((ip) => `${isIP(ip) === 6 ? `[${ip}]` : ip}:${port}`);
  });
  const distinct = [...new Set(addresses)].slice(0, serversMax);
  return distinct.length > 1 ? distinct : [];
}
