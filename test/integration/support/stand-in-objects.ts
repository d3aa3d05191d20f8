/** Reads the stand-in's admission policies and bindings, as the replicas have written them. */
import { expect, vi } from 'vitest';

import type { JsonObject } from '../../../src/core/locks/json.ts';
import { noOpStandInObjects as objects } from '../../../src/features/stand-in/policies.ts';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { kindSlashNameOf } from '../../../src/webhook/registration/admission-paths.ts';
import { specDrift } from '../../../src/webhook/registration/webhook-drift.ts';
import { admissionObjectPathOf } from '../../support/paths.ts';
import { findObject } from './requests.ts';

/** LIMIT: what takes a second on an idle machine takes many on one that runs everything else too. */
export const patience = { timeout: 30_000, interval: 50 };

/** Null if the object does not exist. */
type State = 'active' | 'inert' | null;

export async function states(client: KubeClient): Promise<Readonly<Record<string, State>>> {
  const entries = objects.map(async (object) => {
    const stored = await findObject(client, admissionObjectPathOf(object));
    const isInert = stored !== null && specDrift(stored, object).length === 0;
    return [kindSlashNameOf(object), stored === null ? null : isInert ? 'inert' : 'active'] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

export const allAre = (state: State): object =>
  Object.fromEntries(objects.map((object) => [kindSlashNameOf(object), state]));

export async function untilAll(client: KubeClient, state: State): Promise<void> {
  await vi.waitFor(async () => expect(await states(client)).toEqual(allAre(state)), patience);
}

export const policyNamed = (name: string): JsonObject =>
  objects.find((object) => admissionObjectPathOf(object).endsWith(`validatingadmissionpolicies/${name}`)) ??
  {};
