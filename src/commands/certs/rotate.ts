/** `lockwarden certs rotate`: asks the leader for a new serving certificate or CA, and can wait for the result. */
import { randomUUID } from 'node:crypto';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { readCertObjects, type CertObjects } from '../../inspect/cluster/reading/installation.ts';
import { certsFactsOf, type CertsFacts } from './facts.ts';
import { rotationFailedError, RotationTracker } from './rotation.ts';
import type { RotationRequest } from '../../certificates/plan.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { isKubeError } from '../../kube-client/errors.ts';
import { patch } from '../../kube-client/requests.ts';
import { caSecretName, caSecretLocation, rotateAnnotation } from '../../certificates/secret-store.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import { showProgress } from '../../text/print/progress.ts';
import type { CommandIo } from '../cli/io.ts';
import { parseTimeoutFlagMs, waitUntil } from '../cli/wait.ts';
import type { CertsOptions } from './status.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';

interface CertsRotateOptions extends CertsOptions {
  readonly what: RotationRequest['what'];
  readonly wait: boolean;
  readonly timeout: string;
}

/** LIMIT: replica names and progress messages are cut, because each is printed as one line. */
const lineMax = 400;

/**
 * Requests a rotation and, with `--wait`, prints its steps until every replica serves the new certificate.
 *
 * @throws LockwardenError `RotationFailed` if there is nothing to rotate, or the rotation is not confirmed in time
 * @throws KubeError
 */
export async function runCertsRotateCommand(options: CertsRotateOptions, io: CommandIo): Promise<number> {
  const { what, timeout, wait } = options;
  const timeoutMs = parseTimeoutFlagMs(timeout);
  const namespace = await ownNamespaceOf(options, options.namespace);
  return withKubeClient(kubeconfigOf(options), async (client) => {
    const installation = await readCertObjects(client, namespace);
    const facts = certsFactsOf(installation);
    requireAuthority(installation, facts);
    if (wait) requireReadAccess(installation);
    const request: RotationRequest = { what, token: randomUUID() };
    await requestRotation(client, namespace, request);
    io.stdout.write(`asked for a new ${what}: ${describeRotator(facts)}\n`);
    if (!wait) {
      io.stdout.write(`${inlineStep`lockwarden certs status`} shows the progress\n`);
      return 0;
    }
    const missing = await follow(request, () => readCertObjects(client, namespace), timeoutMs, io);
    if (missing === null) return 0;
    throw rotationFailedError(
      `the new ${what} is not confirmed within ${timeout}: it waits for ${missing}; the request remains, and ${inlineStep`lockwarden certs status`} shows the progress`,
    );
  });
}

function requireAuthority({ secret, namespace }: CertObjects, facts: CertsFacts): void {
  if (!facts.namespaceExists)
    throw rotationFailedError(
      `the namespace \`${namespace}\` does not exist: lockwarden is not installed; if it runs in another, name that with -n`,
    );
  if (facts.external !== null)
    throw rotationFailedError(`the certificate comes from ${facts.external}: renew it there`);
  if (secret.kind === 'missing') throw noAuthority(namespace);
}

function requireReadAccess({ secret, configuration, replicas, lease }: CertObjects): void {
  for (const each of [secret, configuration, replicas, lease]) {
    if (each.kind === 'unread')
      throw new LockwardenError('PermissionMissing', `--wait needs more permissions: ${each.why}`);
  }
}

async function requestRotation(
  client: KubeClient,
  namespace: string,
  { what, token }: RotationRequest,
): Promise<void> {
  try {
    const metadata = { annotations: { [rotateAnnotation]: `${what}:${token}` } };
    await patch(
      client,
      caSecretLocation(namespace),
      { metadata },
      { query: { fieldManager: 'lockwarden-cli' } },
    );
  } catch (error) {
    throw isKubeError(error, 'not-found') ? noAuthority(namespace) : error;
  }
}

function describeRotator({ leader }: CertsFacts): string {
  if (leader?.leads === true)
    return `${printable(leader.replica ?? '', lineMax)} is the leader and will issue it`;
  return leader === null ? 'the leader will issue it' : 'there is no leader; the next one will issue it';
}

/** Prints each completed step. Resolves to null when done, or at the timeout to the pending step. */
function follow(
  request: RotationRequest,
  read: () => Promise<CertObjects>,
  timeoutMs: number,
  io: CommandIo,
) {
  const shown = showProgress(io.stdout);
  const tracker = new RotationTracker(request);
  let printed = 0;
  const poll = async (): Promise<string | null> => {
    const installation = await read();
    requireReadAccess(installation);
    const { done, waitsFor } = tracker.update(certsFactsOf(installation));
    for (const line of done.slice(printed)) shown.progress(printable(line, lineMax));
    if (done.length > 0) printed = done.length;
    return waitsFor;
  };
  return waitUntil(poll, { ...io, shown, timeoutMs });
}

function noAuthority(namespace: string): LockwardenError {
  return rotationFailedError(
    `there is no authority to rotate: \`secret/${caSecretName}\` in \`${namespace}\` does not exist; the leader creates it, unless it runs with --tls-secret or --tls-dir, or without --leader-elect`,
  );
}
