/** Tracks across polls the rotation that `certs rotate --wait` has requested, so that a later rotation is not mistaken for it. */
import type { CaSecretState } from '../../certificates/authority-state.ts';
import { replicasWithoutLeaf, trustsAll } from '../../certificates/bundle.ts';
import { commonNameOf, type Certificate } from '../../certificates/certificate.ts';
import type { RotationRequest } from '../../certificates/plan.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import { describeFailure, findBlockingFailure } from '../../webhook/replica/tasks.ts';
import type { CertsFacts } from './facts.ts';
import { quotedWords, shortFingerprint } from './words.ts';

interface RotationProgress {
  /** A line for each completed step, even if no poll saw it happen. */
  readonly done: readonly string[];
  /** The text to print after "waiting for". Null once every replica serves the new certificate. */
  readonly waitsFor: string | null;
}

export class RotationTracker {
  readonly #request: RotationRequest;
  #isHandled = false;
  #newAuthority: Certificate | undefined;

  constructor(request: RotationRequest) {
    this.#request = request;
  }

  /**
   * Takes the facts of one poll, and says how far the rotation has come.
   *
   * @throws LockwardenError if another request has replaced this one before the leader handled it
   */
  update(facts: CertsFacts): RotationProgress {
    const { done, waitsFor } = this.#progress(facts);
    const cause = waitsFor === null ? null : causeOfWait(facts);
    return { done, waitsFor: cause === null ? waitsFor : `${waitsFor}, but ${cause}` };
  }

  #progress(facts: CertsFacts): RotationProgress {
    const { state, request, leader, leading } = facts;
    const { what, token } = this.#request;
    if (state === null) return { done: [], waitsFor: 'an authority that can be used' };
    this.#isHandled ||= state.rotatedFor === token;
    if (this.#isHandled) return what === 'leaf' ? leafProgress(facts, state) : this.#caProgress(facts, state);
    if (request !== null && request.token !== token)
      throw rotationFailedError('another request replaced this one before the leader handled it; try again');
    if (state.next !== null && leading?.plan !== undefined)
      return progressWaitingFor(facts, [], `the rotation that is under way (${leading.plan.next.why})`);
    return progressWaitingFor(facts, [], `the leader \`${leader?.replica ?? ''}\` to handle the request`);
  }

  #caProgress(facts: CertsFacts, state: CaSecretState): RotationProgress {
    const { current, next, retired, confirmedAtMs } = state;
    const isInUse = (ca?: Certificate): boolean =>
      [current, ...retired].some((each) => each !== null && each.certificate.pem === ca?.pem);
    // Keep tracking the new CA once it is in use: a CA that is prepared after that belongs to a later rotation.
    if (!isInUse(this.#newAuthority)) this.#newAuthority = (next ?? current)?.certificate;
    const ca = this.#newAuthority;
    if (ca === undefined) return { done: [], waitsFor: 'an authority that can be used' };

    const done = [`prepared: \`${commonNameOf(ca)}\` is the next authority`];
    if (!isInUse(ca) && facts.entries?.some(({ bundle }) => !trustsAll(bundle, ca.pem)))
      return progressWaitingFor(facts, done, 'every webhook entry to trust it');

    done.push('published: every webhook entry trusts it');
    if (!isInUse(ca)) {
      const step = facts.leading?.plan?.next;
      const until =
        step?.what === 'switch' && step.atMs !== null ? `, until ${formatRfc3339Seconds(step.atMs)}` : '';
      return progressWaitingFor(facts, done, `API servers to load it${until}`);
    }

    done.push('switched: it has signed the leaf in the Secret');
    if (ca.pem === current?.certificate.pem && confirmedAtMs === null) {
      const pending = pendingReplicas(facts, state);
      return progressWaitingFor(facts, done, pending ?? 'the leader to see that every replica serves it');
    }

    done.push('confirmed: every replica serves that leaf; the old authority stays trusted for a while');
    return { done, waitsFor: null };
  }
}

function leafProgress(facts: CertsFacts, state: CaSecretState): RotationProgress {
  if (state.leaf === null) return progressWaitingFor(facts, [], 'a leaf to be issued');
  const { fingerprint, notAfterMs } = state.leaf.certificate;
  const renewed = `renewed: the leaf ${shortFingerprint(fingerprint)} is in the Secret, valid until ${formatRfc3339Seconds(notAfterMs)}`;
  const waitsFor = pendingReplicas(facts, state);
  return { done: waitsFor === null ? [renewed, 'confirmed: every replica serves it'] : [renewed], waitsFor };
}

function pendingReplicas({ alive }: CertsFacts, { leaf }: CaSecretState): string | null {
  if (alive.length === 0) return 'a replica to report that it serves the new leaf';
  const names = replicasWithoutLeaf(leaf, alive);
  return names.length === 0 ? null : `${quotedWords(names)} to serve the new leaf`;
}

/** The progress while `step` is pending. Without a leader no step can happen, so the wait is then for a leader. */
function progressWaitingFor({ leader }: CertsFacts, done: readonly string[], step: string): RotationProgress {
  return { done, waitsFor: leader?.leads === false ? 'a replica to become the leader' : step };
}

/** Says what holds a rotation up, as far as the replicas report it. The leader comes first, because it takes the steps. */
function causeOfWait({ alive, staying, leading }: CertsFacts): string | null {
  if (alive.length === 0) return 'no replica has reported lately';
  const reports = leading !== null && alive.includes(leading) ? [leading, ...staying] : staying;
  const failure = findBlockingFailure(
    reports.flatMap(({ failures = [] }) => failures),
    'calls',
  );
  return failure === undefined ? null : `\`${failure.replica}\` ${describeFailure(failure)}`;
}

export function rotationFailedError(message: string): LockwardenError {
  return new LockwardenError('RotationFailed', message);
}
