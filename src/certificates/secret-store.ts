/** Stores lockwarden's own CA in one Secret. Each write is a compare-and-swap, so a paused leader cannot undo its successor's writes. */
import { asText } from '../general/json.ts';
import { defaultRequestTimeoutMs } from '../kube-client/client.ts';
import type { Secret } from '../kube-client/objects.ts';
import { SingleObjectWatch, type SingleObjectWatchOptions } from '../kube-client/single-object-watch.ts';
import type { ObjectLocation } from '../kube-client/paths.ts';
import { labelsOf } from '../kube-client/resource.ts';
import { secrets } from '../kube-client/resources.ts';
import type { Term } from '../election/term.ts';
import {
  offerInCaSecret,
  encodeCaSecretData,
  type CaSecretReading,
  type CaSecretState,
} from './authority-state.ts';
import type { TrustState } from './observed-bundle.ts';
import type { RotationRequest } from './plan.ts';
import { parseCaSecret } from './read-authority.ts';
import type { CertificateOffer, LeafSource } from './source.ts';

export const caSecretName = 'lockwarden-certs';
/**
 * The annotation of the CA Secret that requests a rotation. Its value is `leaf:TOKEN` or `authority:TOKEN`, with a new token for each
 * request.
 */
export const rotateAnnotation = 'lockwarden.dev/rotate';
/** The annotation with the `leaseTransitions` of the leader that wrote last. */
const fenceAnnotation = 'lockwarden.dev/fence';
/** The labels of the CA Secret. A value that somebody else has given to one of them stays. */
const labels = {
  'app.kubernetes.io/managed-by': 'lockwarden',
  'lockwarden.dev/component': 'authority',
  // Whoever reads the CA's key in a backup could answer in lockwarden's place. After a restore, the leader makes a new CA.
  'velero.io/exclude-from-backup': 'true',
};

export interface SecretWatchOptions extends Omit<SingleObjectWatchOptions, 'what'> {
  readonly namespace: string;
}

/** The part of a leader's term that a write of the Secret needs. */
export type WriterTerm = Pick<Term, 'fence' | 'guard' | 'remainingMs'>;

type SecretData = NonNullable<Secret['data']>;

interface StoreOptions extends SecretWatchOptions {
  readonly isStandalone: boolean;
  readonly identity: { readonly cluster: string | null };
}

export class CaSecretStore implements LeafSource {
  readonly #options: StoreOptions;
  /** The watch of the Secret. Null if lockwarden runs standalone, and keeps the Secret only in memory. */
  readonly #observed: SingleObjectWatch<Secret> | null;
  #inMemory: Secret | null = null;
  /** The resourceVersion that was labelled last. If a mutating policy removes the label, the write changes nothing, and is not repeated. */
  #labelledVersion: string | undefined = '';
  /** The last valid result of parsing. The Secret is consulted several times a second, and is costly to parse. */
  #lastValid: {
    readonly secret: Secret | null | undefined;
    readonly cluster: string | null;
    readonly nowMs: number;
    readonly reading: CaSecretReading;
  } | null = null;

  constructor(options: StoreOptions) {
    this.#options = options;
    this.#observed = options.isStandalone ? null : observeSecret(caSecretName, options);
  }

  get cluster(): string | null {
    return this.#options.identity.cluster;
  }

  /** The Secret as last seen or written. Null if it does not exist; undefined until it has been read. */
  get secret(): Secret | null | undefined {
    if (this.#observed === null) return this.#inMemory;
    return this.#observed.known ? this.#observed.object : undefined;
  }

  start(): void {
    this.#observed?.start();
  }

  async stop(): Promise<void> {
    await this.#observed?.stop();
  }

  /** Reads the Secret from the API server, because the watch may lag. @throws KubeError */
  async refresh(): Promise<void> {
    await this.#observed?.refresh();
  }

  /** The parsed content of the Secret. One that has not been read yet counts as missing. */
  authority(nowMs: number): CaSecretReading {
    const { secret, cluster } = this;
    const last = this.#lastValid;
    // Time alone cannot make a valid Secret invalid, because an expired CA is not a parse error.
    const isUnchanged = last !== null && last.secret === secret && last.cluster === cluster;
    if (isUnchanged && last.nowMs <= nowMs) return last.reading;
    const reading = parseCaSecret(secret?.data ?? {}, nowMs, cluster);
    this.#lastValid = reading.kind === 'state' ? { secret, cluster, nowMs, reading } : null;
    return reading;
  }

  read({ nowMs }: TrustState): CertificateOffer | null {
    return this.secret === undefined ? null : offerInCaSecret(this.authority(nowMs), nowMs);
  }

  /**
   * Writes `state` to the Secret, but only if `term.guard()` passes, and the stored Secret still has the version `before`.
   *
   * @throws KubeError `conflict` or `already-exists` after a concurrent write
   */
  write(state: CaSecretState, before: Secret | null, term: WriterTerm): Promise<void> {
    return this.#writeData(encodeCaSecretData(state, before?.data), before, term);
  }

  /**
   * Adds the labels that a stored Secret lacks, such as one of an earlier release, and leaves its data as it is.
   *
   * @throws KubeError `conflict` after a concurrent write
   */
  async addLabels(before: Secret, term: WriterTerm): Promise<void> {
    const hasAll = Object.keys(labels).every((key) => key in labelsOf(before));
    if (hasAll || before.metadata?.resourceVersion === this.#labelledVersion) return;
    await this.#writeData(before.data ?? {}, before, term);
    this.#labelledVersion = before.metadata?.resourceVersion;
  }

  async #writeData(data: SecretData, before: Secret | null, term: WriterTerm): Promise<void> {
    const body = secretFor(data, before, term.fence);
    term.guard();
    if (this.#observed === null) {
      this.#inMemory = body;
      this.#options.onChange();
      return;
    }
    await this.#observed.write({
      method: before === null ? 'POST' : 'PUT',
      query: { fieldManager: 'lockwarden' },
      body,
      timeoutMs: Math.min(term.remainingMs(), defaultRequestTimeoutMs),
    });
  }
}

function secretFor(data: SecretData, before: Secret | null, fence: number): Secret {
  const metadata = before?.metadata;
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    // Not `kubernetes.io/tls`, which requires a leaf from the first write on. An existing Secret keeps its type, which is immutable.
    type: 'Opaque',
    ...before,
    data,
    metadata: {
      name: caSecretName,
      ...metadata,
      labels: { ...labels, ...metadata?.labels },
      annotations: { ...metadata?.annotations, [fenceAnnotation]: String(fence) },
    },
  };
}

/** The fencing token of the Secret's last writer; -1 if the annotation is missing or invalid. */
export function fencingTokenOf(secret: Secret | null): number {
  const text = asText(secret?.metadata?.annotations?.[fenceAnnotation]);
  return /^\d{1,15}$/.test(text) ? Number(text) : -1;
}

export function rotationRequestIn(secret: Secret | null): RotationRequest | null {
  const text = secret?.metadata?.annotations?.[rotateAnnotation] ?? '';
  const [, what, token] = /^(\w+):([-\w.:]{1,100})$/.exec(text) ?? [];
  return (what === 'leaf' || what === 'authority') && token !== undefined ? { what, token } : null;
}

export function caSecretLocation(namespace: string): ObjectLocation<Secret> {
  return { ...secrets, namespace, name: caSecretName };
}

export function observeSecret(name: string, options: SecretWatchOptions): SingleObjectWatch<Secret> {
  return new SingleObjectWatch(
    { ...secrets, namespace: options.namespace, name },
    { ...options, what: `secret/${name}` },
  );
}
