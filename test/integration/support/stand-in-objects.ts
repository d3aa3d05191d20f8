/** Reads the stand-in's admission policies and bindings, as the replicas have written them. */
import { expect, vi } from 'vitest';

import type { JsonObject } from '../../../src/general/json.ts';
import { noOpStandInObjects as objects } from '../../../src/features/stand-in/policies.ts';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import {
  kindSlashNameOf,
  isBinding,
  type AdmissionObject,
} from '../../../src/webhook/registration/admission-paths.ts';
import { specDrift } from '../../../src/webhook/registration/webhook-drift.ts';
import { admissionObjectPathOf } from '../../support/paths.ts';
import { findObject } from './requests.ts';

/** LIMIT: what takes a second on an idle machine takes many on one that runs everything else too. */
export const patience = { timeout: 30_000, interval: 50 };

/** Null if the object does not exist. */
type State = 'active' | 'inert' | null;

/** A binding is always complete, so it has the state of its policy. */
async function stateOf(client: KubeClient, object: AdmissionObject): Promise<State> {
  const stored = await findObject(client, admissionObjectPathOf(object));
  if (stored === null) return null;
  if (isBinding(object)) return stateOf(client, policyNamed(object.spec?.policyName ?? ''));
  return specDrift(stored, object).length === 0 ? 'inert' : 'active';
}

export async function states(client: KubeClient): Promise<Readonly<Record<string, State>>> {
  const entries = objects.map(
    async (object) => [kindSlashNameOf(object), await stateOf(client, object)] as const,
  );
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
