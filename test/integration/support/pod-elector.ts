/** Runs client-go's electors with the credentials of pods. */
import { inject, vi } from 'vitest';

import { CandidateProcess, type CandidateOptions } from '../../../src/sandbox/candidate-process.ts';
import type { TestNamespace } from '../../support/identities.ts';

/**
 * Starts a candidate for the Lease `name`, as the pod `identity` of the ServiceAccount `candidate`. An existing pod of that name
 * is replaced.
 */
export async function startElector(
  namespace: TestNamespace,
  name: string,
  identity: string,
  options: Partial<CandidateOptions> = {},
): Promise<CandidateProcess> {
  const { kubeconfig } = await namespace.pod(identity, 'candidate');
  const binary = inject('elector');
  return new CandidateProcess({ binary, kubeconfig, namespace: namespace.name, name, identity, ...options });
}

/** Starts electors in one namespace, and remembers them for the cleanup. */
export class ElectorGroup {
  readonly all: CandidateProcess[] = [];
  readonly #namespace: TestNamespace;

  constructor(namespace: TestNamespace) {
    this.#namespace = namespace;
  }

  async start(
    lock: string,
    identity: string,
    options: Partial<CandidateOptions> = {},
  ): Promise<CandidateProcess> {
    const elector = await startElector(this.#namespace, lock, identity, options);
    this.all.push(elector);
    return elector;
  }

  async killAll(): Promise<void> {
    await Promise.all(this.all.splice(0).map((each) => each.kill()));
  }
}

/** LIMIT: also on a busy machine, a test can stop this leader between two renewals. */
export const releasing = {
  releaseOnCancel: true,
  leaseDurationMs: 10_000,
  renewDeadlineMs: 9_000,
  retryPeriodMs: 2_000,
};

/**
 * Resolves just after the next renewal of a Lease. Stop a leader then if its release matters: client-go cancels a renewal that is under
 * way, and if that is stored all the same, the release ends in a conflict.
 */
export async function untilRenewed({ admin, name: namespace }: TestNamespace, name: string): Promise<void> {
  const version = async () =>
    (await admin.coordination.readNamespacedLease({ namespace, name })).metadata?.resourceVersion;
  const before = await version();
  await vi.waitUntil(async () => (await version()) !== before, { timeout: 20_000, interval: 20 });
}
