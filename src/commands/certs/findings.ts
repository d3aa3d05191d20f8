/** Finds problems with the webhook's certificates, and describes each with advice. Pure. */
import { caBundleOfState, type CaSecretState } from '../../certificates/authority-state.ts';
import { casMissingFrom, replicasWithoutLeaf, splitBundle } from '../../certificates/bundle.ts';
import { commonNameOf } from '../../certificates/certificate.ts';
import { leafProblem } from '../../certificates/verify.ts';
import { webhookConfigurationName } from '../../webhook/registration/webhook-configuration.ts';
import { findBlockingFailure, describeFailure } from '../../webhook/replica/tasks.ts';
import { ownElectionLeaseName } from '../../webhook/replica/names.ts';
import { replicasConfigMapName, type ReplicaReport } from '../../webhook/replica/presence.ts';
import { caSecretName } from '../../certificates/secret-store.ts';
import type { CertsFacts, WebhookTrust } from './facts.ts';
import { formatTimeSpan } from '../../core/time/span.ts';
import { quotedWords, shortFingerprint } from './words.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { formatRfc3339Seconds, joinWords } from '../../text/print/words.ts';
import { reinstallAdvice } from '../../text/print/reinstall.ts';

/**
 * LIMIT: a replica that still serves the old certificate is reported only this long after the Secret changed. Replicas load a new
 * certificate within a second; a minute allows for one that is busy or briefly disconnected.
 */
const catchUpMs = 60_000;
/**
 * LIMIT: a step of a rotation is overdue once it is this late. The leader retries within five seconds, so such a step is failing
 * repeatedly.
 */
const overdueMs = 60_000;
/**
 * LIMIT: a replica that does not serve the new certificate is reported this long after the change to a new CA. Replicas report the new
 * certificate within seconds unless they are stuck.
 */
const confirmMs = 5 * 60_000;
/** LIMIT: an external certificate is about to expire in its last week, as in the Prometheus alert. */
const nearEndMs = 7 * 86_400_000;
/** LIMIT: if this fraction of its lifetime is less than a week, that counts instead. Issuers renew when a third is left, or earlier. */
const nearEndFraction = 1 / 4;

/**
 * How far lockwarden runs, as its objects show.
 * - `NotStarted`: no replica has ever reported.
 * - `Standalone`: no replica has, but a process outside the cluster has registered as the webhook.
 * - `Down`: no replica has reported lately.
 * - `Unread`: the user may not read all of lockwarden's objects.
 */
export type CertsState = 'NotInstalled' | 'NotStarted' | 'Standalone' | 'Unread' | 'Down' | 'Running';

export function certsStateOf({
  namespaceExists,
  readErrors,
  authority,
  replicas,
  alive,
  leader,
  entries,
}: CertsFacts): CertsState {
  if (!namespaceExists) return 'NotInstalled';
  if (readErrors.length > 0) return 'Unread';
  if (authority?.kind === 'missing' && replicas?.length === 0 && leader?.identity === null)
    return entries?.some(isRegisteredByUrl) ? 'Standalone' : 'NotStarted';
  return alive.length === 0 ? 'Down' : 'Running';
}

function isRegisteredByUrl({ host, bundle }: WebhookTrust): boolean {
  return bundle !== '' && !host.endsWith('.svc');
}

const standaloneHint =
  'a process without --leader-elect keeps its certificates in memory, where this command cannot see them';

export function* certificateProblemsIn(facts: CertsFacts): Generator<string> {
  const { namespace } = facts;
  const state = certsStateOf(facts);
  yield* facts.readErrors;
  if (state === 'NotInstalled') {
    yield `the namespace \`${namespace}\` does not exist: if lockwarden runs in another, name that with -n`;
  } else if (state === 'Standalone') {
    yield standaloneHint;
  } else if (state === 'NotStarted') {
    yield `no replica of lockwarden has ever run in the namespace \`${namespace}\`, or its objects there were deleted; ${standaloneHint}`;
  } else {
    yield* aboutTrust(facts);
    yield* aboutAuthority(facts);
    // While all replicas are down, the missing leader is only a consequence.
    if (state !== 'Down') yield* aboutLeader(facts);
    yield* aboutReplicas(facts);
    yield* aboutRotation(facts);
  }
}

function* aboutTrust({ entries, external, state, nowMs }: CertsFacts): Generator<string> {
  if (entries === null) return;
  if (entries.length === 0) {
    yield `the webhook configuration \`${webhookConfigurationName}\` does not exist or has no entries, so nothing is protected: where it exists, the leader fills it in once it can serve, and its log says what blocks it; where it does not, ${reinstallAdvice()}`;
  }
  const advice =
    external === null
      ? 'the leader repairs this within seconds; when it does not, its log says why'
      : `put the authority of the certificate into \`ca.crt\` of ${external}`;
  // The bundle need not contain the next CA, because the leader may not have added it yet.
  const inUse = state === null ? '' : caBundleOfState({ ...state, next: null }, nowMs);
  for (const { name, bundle } of grouped(entries)) {
    const missing = casMissingFrom(bundle, inUse).map(commonNameOf);
    if (splitBundle(bundle).every((each) => each.isExpiredAt(nowMs)))
      yield `${name} trusts no authority that is valid, so every call fails: ${advice}`;
    else if (missing.length > 0)
      yield `${name} does not trust ${quotedWords(missing)}, which is in use: ${advice}`;
  }
}

function* aboutAuthority(facts: CertsFacts): Generator<string> {
  const { authority, state, namespace, nowMs } = facts;
  const secret = `\`secret/${caSecretName}\` in \`${namespace}\``;
  if (authority?.kind === 'missing') yield `${secret} does not exist: a replica that leads makes a new one`;
  if (authority?.kind === 'broken')
    yield `${secret} cannot be used (${authority.why}): a replica that leads replaces it`;
  if (state === null) return;
  const { current, leaf } = state;
  if (leaf === null)
    yield `${secret} has no leaf yet: a replica that leads issues one once every webhook entry trusts its authority`;
  if (current?.certificate.isExpiredAt(nowMs)) {
    yield `the authority \`${commonNameOf(current.certificate)}\` expired at ${formatRfc3339Seconds(current.certificate.notAfterMs)}: a replica that leads makes a new one; start one, or see why the leader does not`;
  }
  yield* aboutLeaf(facts, state);
}

function* aboutLeaf({ entries, nowMs }: CertsFacts, { leaf }: CaSecretState): Generator<string> {
  if (leaf === null) return;
  const problems = new Map<string, string[]>();
  for (const { name, bundle, host } of grouped(entries ?? [])) {
    const why = leafProblem(leaf, bundle, { hosts: [host], nowMs });
    if (why !== null) problems.getOrInsert(why, []).push(name);
  }
  if (leaf.certificate.isExpiredAt(nowMs) && problems.size === 0) {
    problems.set(`the certificate expired at ${formatRfc3339Seconds(leaf.certificate.notAfterMs)}`, []);
  }
  for (const [why, names] of problems) {
    const called = names.length === 0 ? '' : ` when called by ${joinWords(names)}`;
    yield `the leaf in the Secret cannot be served${called}: ${why}; a replica that leads renews it; start one, or see why the leader does not`;
  }
}

function* aboutLeader({ leader, namespace, nowMs }: CertsFacts): Generator<string> {
  if (leader === null || leader.leads) return;
  const since = leader.renewedAtMs === null ? '' : ` for ${formatTimeSpan(nowMs - leader.renewedAtMs)}`;
  const what = leader.identity === null ? 'nobody holds' : `\`${leader.identity}\` has not renewed`;
  yield `nobody leads: ${what} \`lease/${ownElectionLeaseName}\` in \`${namespace}\`${since}; certificates are not renewed until a replica takes over, which takes seconds if one runs and may write Leases there`;
}

function* aboutReplicas(facts: CertsFacts): Generator<string> {
  const { alive, replicas, namespace, nowMs } = facts;
  if (replicas === null) return;
  if (alive.length === 0) {
    const last = Math.max(...replicas.map(({ saidAtMs }) => saidAtMs));
    const since = replicas.length === 0 ? '' : ` for ${formatTimeSpan(nowMs - last)}`;
    yield `no replica has reported in \`configmap/${replicasConfigMapName}\`${since}, so none serves: see ${inlineStep`kubectl -n ${namespace} get pods`}`;
  }
  for (const replica of facts.staying) {
    const problems =
      replica.brought === undefined
        ? aboutOwnCertificate(replica, facts)
        : aboutExternalCertificate(replica, nowMs);
    for (const why of problems) yield `the replica \`${replica.name}\` ${why}`;
  }
}

/** The problem of a replica that serves lockwarden's own certificate. If a failing task explains it, that failure is named instead. */
function* aboutOwnCertificate(replica: ReplicaReport, facts: CertsFacts): Generator<string> {
  const failure = findBlockingFailure(replica.failures ?? [], 'calls');
  const problem = replicaProblem(replica, facts);
  const isHindered = problem !== null || facts.authority?.kind === 'missing';
  const why = isHindered && failure !== undefined ? describeFailure(failure) : problem;
  if (why !== null) yield why;
}

/**
 * The problems of a replica that serves an external certificate. Never advises a restart, because the last good certificate exists only in
 * the replica's memory.
 */
function* aboutExternalCertificate(replica: ReplicaReport, nowMs: number): Generator<string> {
  const {
    brought: source = '',
    servesLeaf,
    leafNotAfterMs,
    endsWith,
    hesitates: certificateProblem,
    failures = [],
  } = replica;
  const failure = failures.find(({ task }) => task === 'CertificateSource' || task === 'Certificates');
  const isRejected = servesLeaf === null || certificateProblem !== null;
  if (failure !== undefined) {
    const advice = isRejected ? '' : '; it serves the last good one, so correct that before any restart';
    yield `cannot use the certificate from ${source}: ${failure.reason}${advice}`;
  } else if (isRejected) {
    const blocker = findBlockingFailure(failures, 'calls');
    const why =
      blocker === undefined
        ? (certificateProblem ?? 'it has not read one yet')
        : `it ${describeFailure(blocker)}`;
    yield `has no certificate from ${source} that API servers accept: ${why}`;
  }
  if (isRejected || leafNotAfterMs === null) return;
  const lifeMs = leafNotAfterMs - (endsWith?.notBeforeMs ?? -Infinity);
  if (leafNotAfterMs - nowMs < Math.min(nearEndMs, lifeMs * nearEndFraction))
    yield `can be called only until ${formatRfc3339Seconds(leafNotAfterMs)}, when ${endsWith?.what ?? 'the certificate'} expires: have its issuer renew ${source}`;
}

function replicaProblem(
  { servesLeaf, leafNotAfterMs, hesitates: certificateProblem }: ReplicaReport,
  facts: CertsFacts,
): string | null {
  const { state, phase, nowMs, secretWrittenAtMs } = facts;
  const advice = 'its log says more, and restarting it does no harm';
  if (servesLeaf === null)
    return `serves nothing: ${certificateProblem ?? 'it has no certificate yet'}; ${advice}`;
  if (leafNotAfterMs !== null && leafNotAfterMs <= nowMs)
    return `serves a leaf that expired at ${formatRfc3339Seconds(leafNotAfterMs)}; ${advice}`;
  if (certificateProblem !== null)
    return `serves a leaf that API servers reject: ${certificateProblem}; ${advice}`;
  const leaf = state?.leaf?.certificate.fingerprint;
  if (leaf === undefined || leaf === servesLeaf || phase === 'Switched') return null;
  if (secretWrittenAtMs !== null && nowMs - secretWrittenAtMs < catchUpMs) return null;
  return `serves the leaf ${shortFingerprint(servesLeaf)} and not ${shortFingerprint(leaf)}, which is in the Secret; ${advice}`;
}

function* aboutRotation({ leading, state, phase, alive, nowMs }: CertsFacts): Generator<string> {
  if (leading?.plan !== undefined) {
    const { what, atMs, why } = leading.plan.next;
    if (atMs !== null && nowMs - atMs > overdueMs)
      yield `the step \`${what}\` has been due for ${formatTimeSpan(nowMs - atMs)} (${why}): the log of the leader, \`${leading.name}\`, says what blocks it`;
  }
  if (phase !== 'Switched' || state?.switchedAtMs == null) return;
  const waitedMs = nowMs - state.switchedAtMs;
  const names = replicasWithoutLeaf(state.leaf, alive);
  if (waitedMs >= confirmMs && names.length > 0)
    yield `the rotation has waited for ${formatTimeSpan(waitedMs)} for ${quotedWords(names)} to serve the new leaf: see their logs, or restart them`;
}

/** Merges webhooks with the same host and CA bundle, so that a problem is reported once. Each `name` describes the group. */
function grouped(entries: readonly WebhookTrust[]): readonly WebhookTrust[] {
  const groups = Map.groupBy(entries, ({ host, bundle }) => `${host}\n${bundle}`);
  return [...groups.values()].flatMap((group) => {
    const names = quotedWords(group.map(({ name }) => name));
    const name = groups.size === 1 ? 'the webhook configuration' : `the webhook entry ${names}`;
    return group.slice(0, 1).map((first) => ({ ...first, name }));
  });
}
