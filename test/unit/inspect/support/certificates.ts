/** The objects of an installation, as `certs status` reads them. */
import {
  caBundleOfState,
  encodeCaSecretData,
  type CaSecretState,
} from '../../../../src/certificates/authority-state.ts';
import { certsFactsOf } from '../../../../src/commands/certs/facts.ts';
import { certsStatusOf } from '../../../../src/commands/certs/report.ts';
import type { CertObjects } from '../../../../src/inspect/cluster/reading/installation.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { configuration, day, hour, second, stable, step, t0 } from '../../certificates/support/rotation.ts';
import type { ObjectRead } from '../../../../src/inspect/cluster/snapshot/object-read.ts';

export const nowMs = t0 + hour;
export const state = await stable();
export const prepared = await step(state, 'prepare', nowMs - 60 * second, { token: 'T' });
export const switched = await step(prepared, 'switch', nowMs - 30 * second);

export const found = (object: JsonObject): ObjectRead<JsonObject> => ({ kind: 'found', object });
export const missing: ObjectRead<never> = { kind: 'missing' };
export const leafOf = ({ leaf }: CaSecretState): string => leaf?.certificate.fingerprint ?? '';

export function secretOf(held: CaSecretState, rotate?: string): ObjectRead<JsonObject> {
  const annotations = rotate === undefined ? {} : { 'lockwarden.dev/rotate': rotate };
  const managedFields = [{ manager: 'lockwarden', time: new Date(nowMs - 10 * 60 * second).toISOString() }];
  return found({ data: encodeCaSecretData(held), metadata: { annotations, managedFields } });
}

export const configurationOf = (...bundles: readonly string[]): ObjectRead<JsonObject> =>
  found(configuration(...bundles));

export interface Report {
  readonly failures?: readonly object[];
  readonly servesLeaf?: string | null;
  readonly agoMs?: number;
  readonly hesitates?: string;
  readonly plan?: object;
  readonly brought?: string;
  readonly leaves?: true;
  readonly leafNotAfterMs?: number;
  readonly endsWith?: object;
}

export function replicasOf(reports: Readonly<Record<string, Report>>): ObjectRead<JsonObject> {
  const lines = Object.entries(reports).map(([name, { servesLeaf = leafOf(state), agoMs = 0, ...rest }]) => {
    const line = {
      servesLeaf,
      leafNotAfterMs: t0 + 30 * day,
      version: '0.1.0',
      saidAtMs: nowMs - agoMs,
      ...rest,
    };
    return [name, JSON.stringify(line)] as const;
  });
  return found({ data: Object.fromEntries(lines) });
}

export function leaseOf(holderIdentity: string, agoMs = second): ObjectRead<JsonObject> {
  const renewTime = new Date(nowMs - agoMs).toISOString();
  return found({ spec: { holderIdentity, leaseDurationSeconds: 15, renewTime } });
}

/** A cluster in which all is in order, but for what is changed. */
export function installation(changed: Partial<CertObjects> = {}): CertObjects {
  const bundle = caBundleOfState(state, nowMs);
  return {
    namespace: 'lockwarden-system',
    nowMs,
    namespaceExists: true,
    configuration: configurationOf(bundle, bundle),
    secret: secretOf(state),
    replicas: replicasOf({
      a: {
        plan: { phase: 'Stable', next: { what: 'renewLeaf', atMs: t0 + 20 * day, why: 'it is due then' } },
      },
      b: {},
    }),
    lease: leaseOf('a_uid'),

    ...changed,
  };
}

export const status = (changed: Partial<CertObjects> = {}): ReturnType<typeof certsStatusOf> =>
  certsStatusOf(certsFactsOf(installation(changed)));
