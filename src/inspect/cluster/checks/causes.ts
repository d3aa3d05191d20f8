/**
 * Finds the problems of a cluster, such as a webhook that is not called, and ranks them by severity. Pure.
 *
 * INVARIANT: no command ranks problems by itself. What commands say about the cluster's problems follows this ranking.
 */
import { remedyForReason } from '../../../core/reasons.ts';
import { parseLockRef, describeLock } from '../../../core/lock.ts';
import { beforeDeleting, ownerOf } from '../../../kube-client/owner.ts';
import {
  findBlockingFailure,
  describeFailure,
  failureHeadlineOf,
  dryRunReplicaName,
  taskTraitsOf,
  worstFailureOf,
  type ReplicaTaskFailure,
} from '../../../webhook/replica/tasks.ts';
import { causesInLock, describeGap } from '../../../features/protection/gaps.ts';
import { protectionStates } from '../../../features/protection/protection.ts';
import { frozenViewRepair, readFrozenViews } from '../../../webhook/heartbeat/frozen-view.ts';
import { addOnNamespace } from '../../../policy/add-ons.ts';
import { bypassAdvice, type Bypass } from '../../../features/bypasses/bypass.ts';
import { recentBypasses } from '../../../features/bypasses/bypasses.ts';
import { inlineStep, shellStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import { capitalised, countWithNoun, formatRfc3339Seconds } from '../../../text/print/words.ts';
import { limiting, type Found, type ProblemDetails } from './answer.ts';
import { failureRemedy } from './failure-remedy.ts';
import { failedCallIn, theftPolicyAndBindingIn, type NotCalledReason } from '../snapshot/health/health.ts';
import { isBinding } from '../../../webhook/registration/admission-paths.ts';
import { theftEntryOf } from '../../../webhook/registration/webhook-configuration.ts';
import { doubtWords, unreadWords } from './doubt-words.ts';
import { downRemedy, podsRemedy, recoveryRemedy } from './down-remedy.ts';
import { blockedPathOf } from '../snapshot/health/failed-call.ts';
import type { LockedOutLock } from './lockouts.ts';
import { mistypedModeNote } from './mistyped-mode.ts';
import { namespaceGone, stranded, terminating } from './lost-namespace.ts';
import { noCrds, policiesLost } from './missing-crds.ts';
import { otherWriter } from './other-writer.ts';
import { describeStep, stepToEnforce } from './enforce-step.ts';
import { policyProblemsIn, invalidPoliciesIn } from './policy-problems.ts';
import { isEnforcementKnown } from '../rows/claims.ts';
import { isAbandonedLock, isLeftToLocks, rowProblemsOf, type LockRow } from '../rows/lock-rows.ts';
import { isDueToOwnOutage } from '../rows/row-findings.ts';
import { firstReadFailure, hasTrials, type ClusterSnapshot } from '../snapshot/snapshot.ts';
import { findStandInDamage, restoreRemedy } from './stand-in-damage.ts';
import { defaultIn, rejectsAny, type LockSurvey } from './survey.ts';
import { namespacesSuspended, suspended, teamSuspended } from './suspended.ts';
import { failedTrials, rejectedTrials } from './trial-verdict.ts';
import { tokensRejected } from './token-repair.ts';
import { holdersUnread, locksUnread, reportsUnread } from './unread-causes.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { leasesOnlyRemedy } from '../../../policy/leases-only.ts';
import { foundOrNull } from '../snapshot/object-read.ts';
import { worstServerFault, letsTheftsPass } from './server-faults.ts';
import { policyToEdit } from '../snapshot/loaded-policies.ts';
import { describeWeakeningPolicies, setByRemark } from './weakening-policies.ts';

export interface ClusterProblem extends ProblemDetails {
  readonly kind: keyof typeof ranking;
}

export interface ProblemInputs {
  readonly snapshot: ClusterSnapshot;
  readonly rows: readonly LockRow[];
  readonly survey: LockSurvey;
  readonly lockedOut: readonly LockedOutLock[];
  /** Whether the certificates have a problem. Only `status` sets this, so it is false for other commands. */
  readonly hasCertificateFindings: boolean;
}

/**
 * The search for each kind of problem, the worst first. A problem that explains others comes before them, so that the user gets its advice.
 */
const ranking = {
  Stranded: ({ snapshot, lockedOut }) => stranded(snapshot, lockoutProblem({ lockedOut })?.headline),
  LockedOut: lockoutProblem,
  Terminating: ({ snapshot }) => terminating(snapshot),
  TwoInstallations: twoInstallations,
  NamespaceGone: ({ snapshot }) => namespaceGone(snapshot),
  LeftOver: ({ snapshot }) => snapshot.objects.leftOver ?? null,
  Suspended: (evidence) => suspended(evidence.snapshot, () => outageOf(evidence)),
  TeamSuspended: ({ snapshot }) => teamSuspended(snapshot),
  TokensRejected: ({ snapshot }) => tokensRejected(snapshot),
  OtherWriter: ({ snapshot, survey }) => otherWriter(snapshot, survey),
  NotCalled: notCalled,
  ServerLetsPass: serverLetsPass,
  SharedIdentity: sharedIdentity,
  PolicyLocksOut: policyLocksOut,
  Unread: calledButUnread,
  Tried: ({ snapshot, rows }) => failedTrials(snapshot, rows),
  MilderReplica: milderReplica,
  HoldersUnread: ({ snapshot, rows }) => holdersUnread(snapshot, rows),
  ReadFailed: readFailed,
  PodsFail: podsFail,
  PoliciesLost: ({ snapshot, survey }) => policiesLost(snapshot, survey),
  MildDefault: mildDefault,
  NamespaceOpen: unprotectedNamespace,
  ReplicaFails: replicaFails,
  StaleView: (evidence) => serverInDoubt(evidence, 'StaleView'),
  NoHeartbeat: noHeartbeat,
  NamespacesSuspended: ({ snapshot, survey }) => namespacesSuspended(snapshot, survey),
  Exposed: stealableLocks,
  Unproven: (evidence) => serverInDoubt(evidence, 'Unproven'),
  Bypassed: bypassed,
  ReportsUnread: ({ snapshot }) => reportsUnread(snapshot),
  LocksUnread: ({ snapshot }) => locksUnread(snapshot),
  AllRejected: ({ snapshot, rows }) => rejectedTrials(snapshot, rows),
  StandInDamaged: standInDamaged,
  PluginOff: pluginOff,
  FrozenView: frozenView,
  Unconfined: unconfined,
  Unbound: standInLeavesOut,
  PodRestarts: podRestarts,
  Chore: mostUrgentChore,
  NoCrds: ({ snapshot }) => noCrds(snapshot),
} satisfies Record<string, (evidence: ProblemInputs) => Found>;

export function clusterProblemsOf(evidence: ProblemInputs): readonly ClusterProblem[] {
  return (Object.keys(ranking) as ClusterProblem['kind'][]).flatMap((kind) => {
    const found = ranking[kind](evidence);
    if (found === null) return [];
    return { kind, answer: null, headline: null, why: '', fails: 'never', ...found };
  });
}

function logCommand({ ownNamespace }: ClusterSnapshot): string {
  return shellStep`kubectl -n ${ownNamespace} logs -l app.kubernetes.io/name=lockwarden --tail=50`;
}

/**
 * Advises pausing Argo CD or Flux, if it manages the installation. Whoever manages the webhook configuration manages the other
 * objects too.
 */
function pauseAdvice({ configuration }: ClusterSnapshot['objects']): string {
  return beforeDeleting(ownerOf(foundOrNull(configuration)));
}

/** Reports the locks that have no leader because of lockwarden. */
export function lockoutProblem({ lockedOut: [first, ...others] }: Pick<ProblemInputs, 'lockedOut'>): Found {
  if (first === undefined) return null;
  const locks = others.length === 0 ? `${first.lock} has` : `${others.length + 1} locks have`;
  return {
    headline: `No leader: ${locks} none because of lockwarden.`,
    remedy: first.remedy,
    further: `To let its namespace through meanwhile, and thefts there too: ${shellStep`lockwarden suspend -n ${parseLockRef(first.lock).namespace} --for 2h --reason TEXT`}`,
    fails: 'always',
  };
}

function twoInstallations({ snapshot: { objects } }: ProblemInputs): Found {
  if (objects.installations === null) return null;
  const { registered, bound, isRegisteredGone } = objects.installations;
  if (isRegisteredGone)
    return {
      headline:
        `The webhook configuration is left from an installation in ${registered}, and keeps the one in ${bound} from starting. ${objects.leftOver?.headline ?? ''}`.trim(),
      remedy: `Run ${inlineStep`kubectl delete validatingwebhookconfiguration lockwarden`}, and ${reinstallAdvice(bound)}.`,
    };
  return {
    headline: `There are two installations: ${registered} has the webhook, and ${bound} has taken its ClusterRoleBinding.`,
    remedy: `${pauseAdvice(objects)}Run ${inlineStep`kubectl -n ${bound} delete deployment lockwarden`}, and ${reinstallAdvice(registered)}. Do not uninstall either, because they share objects (docs/reference/installation.md#two-installations).`,
  };
}

/** The problems that explain why API servers do not call lockwarden, the most precise first. */
export const outageKinds: readonly ClusterProblem['kind'][] = ['TokensRejected', 'OtherWriter', 'NotCalled'];

function outageOf(evidence: ProblemInputs): Found {
  return outageKinds.map((kind) => ranking[kind](evidence)).find((found) => found !== null) ?? null;
}

/** Reports that no API server is known to call the webhook. */
function notCalled(evidence: ProblemInputs): Found {
  const { snapshot } = evidence;
  const { obstacle, failures, doubt } = snapshot.own;
  if (obstacle === null || (obstacle.kind === 'Unread' && hasTrials(snapshot))) return null;
  const blocker = failureThatExplains(obstacle, snapshot);
  const answer = obstacle.isUnprovable ? 'not known' : 'no';
  const words =
    blocker === undefined
      ? describeNotCalled(obstacle.kind, evidence)
      : { ...limiting(answer, failureHeadlineOf(blocker)), remedy: failureRemedy(snapshot) };
  const { noPods, podFailure } = snapshot.objects;
  const whyNoPods = noPods && `lockwarden ${noPods}`;
  const ofPods = whyNoPods ?? podFailure;
  const awaited = ofPods === undefined ? obstacle.awaited + firstFailure(failures) : `its pods (${ofPods})`;
  // Waiting will not grant a permission.
  const isDenied = obstacle.kind === 'Unread' && doubt?.kind === 'Denied';
  return { ...words, why: whyNoPods ?? obstacle.why, fails: 'always', ...(!isDenied && { awaited }) };
}

/** The failing task, of a replica or of the command's own dry run, that keeps lockwarden starting or down. */
function failureThatExplains({ kind, isUnprovable }: NotCalledReason, { own, objects }: ClusterSnapshot) {
  if ((kind !== 'Starting' && kind !== 'Down') || objects.noPods !== undefined) return undefined;
  const blocking = findBlockingFailure(own.failures, isUnprovable ? 'proof' : 'calls');
  if (kind === 'Down') return blocking;
  return blocking ?? own.failures.find(({ replica }) => replica === dryRunReplicaName);
}

function describeNotCalled(
  kind: NotCalledReason['kind'],
  { snapshot, survey: { locks } }: ProblemInputs,
): NonNullable<Found> {
  const { ownNamespace, objects } = snapshot;
  const pods = `${shellStep`kubectl -n ${ownNamespace} get pods`}; ${logCommand(snapshot)}`;
  const no = (clause: string, remedy: string) => ({ ...limiting('no', clause), remedy });
  const blocked = blockedPathOf(failedCallIn(objects));
  if (kind === 'Starting' && objects.podFailure !== undefined && objects.noPods === undefined)
    return no('lockwarden’s pods cannot start', podsRemedy());
  switch (objects.noPods === undefined ? kind : 'Down') {
    case 'NotInstalled':
      return no(
        'lockwarden is not installed',
        `To see whom it would reject, run ${inlineStep`lockwarden preflight`}. To install it, follow docs/install.md.`,
      );
    case 'TurnedOff':
      return no('lockwarden is turned off', `To turn it on, ${reinstallAdvice()}.`);
    case 'Elsewhere':
      if (objects.configuration.kind === 'unread')
        return {
          ...limiting('not known', `lockwarden does not seem to be installed in ${ownNamespace}`),
          remedy: 'If it is installed elsewhere, name that namespace in the variable LOCKWARDEN_NAMESPACE.',
        };
      return {
        answer: 'no',
        headline: objects.installations === null ? `lockwarden is not installed in ${ownNamespace}.` : null,
        remedy: 'Run the command again without naming lockwarden’s namespace.',
      };
    case 'Starting':
      if (blocked !== null) return no(blocked.clause, blocked.step);
      return no(
        'lockwarden is starting',
        `Wait with ${inlineStep`lockwarden status --wait`}, or look at its pods: ${pods}`,
      );
    case 'Unread':
      return doubtWords(snapshot.own, logCommand(snapshot));
    case 'Down': {
      const rejects = locks.StandInOnly + locks.FailingClosed > 0;
      const rest = rejects ? 'The API server itself rejects some thefts' : 'Thefts pass';
      // The counts follow the present settings, but the webhook that rejects provable thefts during an outage may still have earlier ones.
      const isKnown =
        isEnforcementKnown(snapshot) && (rejects || !theftEntryOf(foundOrNull(objects.configuration)));
      const because = objects.noPods === undefined ? '' : `, because it ${objects.noPods}`;
      const clause = blocked?.clause ?? `lockwarden does not answer${because}`;
      return no(`${clause}${isKnown ? `. ${rest}` : ''}`, downRemedy(snapshot, pods));
    }
  }
}

function firstFailure([first]: readonly ReplicaTaskFailure[]): string {
  return first === undefined ? '' : ` (${printable(first.replica)} ${describeFailure(first)})`;
}

function serverLetsPass({ snapshot }: ProblemInputs): Found {
  const gap = worstServerFault(snapshot.own.servers);
  if (gap === null || !letsTheftsPass(gap)) return null;
  const words =
    gap.kind === 'Uncalled'
      ? {
          ...limiting('no', 'an API server does not call lockwarden, so thefts pass through it'),
          remedy: 'Repair the way from that API server to lockwarden’s pods.',
          awaited: `every API server to call lockwarden (${gap.why})`,
        }
      : {
          ...limiting('no', 'the clocks of the API servers differ'),
          remedy: 'Synchronise the clocks of the control plane.',
        };
  return { ...words, why: gap.why, fails: 'always' };
}

/**
 * Reports locks that several processes seem to hold under one identity. Protection against theft does not prevent this split brain, so
 * `status` must not look as if all were well.
 */
function sharedIdentity({ snapshot, rows }: ProblemInputs): Found {
  const [first, ...others] = rows.filter(({ findings }) =>
    findings.some(({ code }) => code === 'shared-identity'),
  );
  if (first === undefined || snapshot.own.state !== 'Running') return null;
  const more = others.length === 0 ? '' : ` and ${countWithNoun(others.length, 'other lock')}`;
  return {
    headline: `Several processes seem to lead ${describeLock(first)}${more}.`,
    remedy: `To see how to leave one leader: ${shellStep`lockwarden locks ${others.length === 0 ? ['-n', first.namespace] : '-A'}`}`,
  };
}

function policyLocksOut({ snapshot: { context, team } }: ProblemInputs): Found {
  const [first] = policyProblemsIn(context.policies, team?.namespace ?? null);
  if (first?.condition !== 'LocksOut') return null;
  const policy = printable(policyToEdit(context.policies, first.policy));
  // A condition has only its message, which names the rule.
  const remedy = remedyForReason(/\[(\w+)\]/.exec(first.message)?.[1] ?? '');
  return {
    headline: `${printable(first.policy)} may leave a lock without a leader.`,
    remedy: remedy === null ? `Correct ${policy}.` : `Correct ${policy}, or the holder. ${remedy}`,
  };
}

function calledButUnread({ snapshot }: ProblemInputs): Found {
  const { doubt, obstacle } = snapshot.own;
  if (hasTrials(snapshot) || doubt === null || obstacle !== null) return null;
  // These two doubts are reported as problems of their own.
  if (doubt.kind === 'ReplicaFails' || doubt.kind === 'MilderReplica') return null;
  return {
    ...doubtWords(snapshot.own, logCommand(snapshot)),
    why: `an API server calls lockwarden, but ${doubt.why}`,
    fails: 'enforcing',
  };
}

/** Reports replicas whose flags are milder than the leader's. A rollout is routine, so only `status --enforcing` fails. */
function milderReplica({ snapshot }: ProblemInputs): Found {
  const { doubt } = snapshot.own;
  if (doubt?.kind !== 'MilderReplica') return null;
  return {
    ...limiting('not known', `${doubt.why}, and let a theft pass`),
    remedy: `After a rollout, old replicas may answer for up to two minutes. Wait with ${inlineStep`lockwarden status --wait`}. If no rollout is under way, give all replicas the same flags.`,
    fails: 'enforcing',
    awaited: doubt.awaited,
  };
}

function readFailed({ snapshot }: ProblemInputs): Found {
  return firstReadFailure(snapshot) && { remedy: unreadWords({ isDenied: false }).remedy, fails: 'always' };
}

/** Reports new pods of lockwarden that cannot start. The replicas that run still protect, so `status` does not fail. */
function podsFail({ snapshot: { objects, own } }: ProblemInputs): Found {
  if (objects.podFailure === undefined || own.state === 'Starting') return null;
  return { headline: 'New pods of lockwarden cannot start.', remedy: podsRemedy() };
}

/** Reports a container that has ended, and that Kubernetes starts again. That needs no repair. */
function podRestarts({ snapshot: { objects, ownNamespace } }: ProblemInputs): Found {
  if (objects.podRestart === undefined) return null;
  return {
    headline: 'A replica restarts.',
    remedy: `To see why it ended: ${shellStep`kubectl -n ${ownNamespace} describe pod ${objects.podRestart.pod}`}`,
  };
}

/** Reports a default that does not reject all thefts, such as audit-only. */
function mildDefault({ snapshot, survey }: ProblemInputs): Found {
  const remedy = howToEnforce(snapshot, survey);
  if (remedy === null) return null;
  const { note } = stepToEnforce(snapshot.context.policies, snapshot.ownNamespace);
  const isByDefault = snapshot.context.policies.store.enforcement !== 'Deny';
  const first = note !== undefined && isByDefault ? `${printable(note)} ` : '';
  const [name, meaning] = protectionStates[survey.byDefault];
  const hasExceptions = rejectsAny(survey) || survey.byDefault === 'Partial';
  const setBy = setByRemark(snapshot.context.policies, defaultIn(snapshot));
  const clause = `the default is ${name}${setBy}, so ${meaning}${hasExceptions ? '. Policies make exceptions' : ''}${mistypedModeNote(snapshot)}`;
  return {
    ...limiting(hasExceptions ? 'partly' : 'no', clause),
    why: `${name}: ${meaning}; to enforce: ${remedy}`,
    remedy: `Ask ${inlineStep`lockwarden review --may-enforce`}. ${first}To enforce: ${remedy}`,
    fails: 'enforcing',
  };
}

/** Reports a team's namespace that has no lock to judge by, and in which a new one would not be protected. */
function unprotectedNamespace({ snapshot, survey }: ProblemInputs): Found {
  const { team, own } = snapshot;
  if (team === undefined || own.state !== 'Running' || !isEnforcementKnown(snapshot)) return null;
  if (survey.byDefault === 'Enforcing' || rejectsAny(survey) || survey.exposed.length > 0) return null;
  const [name] = protectionStates[survey.byDefault];
  const setBy = setByRemark(snapshot.context.policies, defaultIn(snapshot));
  return {
    ...limiting(
      survey.byDefault === 'Partial' ? 'partly' : 'no',
      `a new lock of ${team.namespace} would be ${name}${setBy}`,
    ),
    remedy: `To see why: ${shellStep`lockwarden explain lease/${team.namespace}/new`}`,
    fails: 'enforcing',
  };
}

/** The step that makes rejecting thefts the cluster's default. Null unless lockwarden runs, and that default is known to be milder. */
export function howToEnforce(snapshot: ClusterSnapshot, { byDefault }: LockSurvey): string | null {
  const { own, context, ownNamespace, team } = snapshot;
  const { store } = context.policies;
  if (team !== undefined || byDefault === 'Enforcing') return null;
  const isKnownToRun = own.state === 'Running' && own.doubt === null;
  if (!isKnownToRun || letsTheftsPass(worstServerFault(own.servers))) return null;
  if (store.enforcement === 'Deny')
    return `change ${describeWeakeningPolicies(context.policies, defaultIn(snapshot)) || 'the ClusterLockPolicy that covers all namespaces'}`;
  return printable(describeStep(stepToEnforce(context.policies, ownNamespace)));
}

function replicaFails({ snapshot }: ProblemInputs): Found {
  const failure = worstFailureOf(snapshot.own.failures);
  if (failure === undefined) return null;
  return {
    ...(taskTraitsOf(failure).outdatesSettings
      ? limiting('not known', failureHeadlineOf(failure))
      : limiting('partly', `${failureHeadlineOf(failure)}, so a theft in two steps may pass`)),
    why: `a replica ${describeFailure(failure)}`,
    remedy: failureRemedy(snapshot),
    fails: 'always',
    awaited: `a replica that ${describeFailure(failure)}`,
  };
}

function serverInDoubt({ snapshot }: ProblemInputs, kind: 'StaleView' | 'Unproven'): Found {
  const { servers } = snapshot.own;
  const gap = worstServerFault(servers);
  if (servers === null || gap?.kind !== kind) return null;
  const clause =
    kind === 'Unproven'
      ? `only ${servers.proven} of ${servers.count} API servers are proven`
      : 'a replica’s view is stale';
  const step =
    kind === 'Unproven' && servers.unanswered?.length
      ? `check that an API server runs at ${printable(servers.unanswered.join(', '))}, and that lockwarden’s pods may reach it. If it is a former address, the Service \`kubernetes\` must stop listing it.`
      : `look at the API servers, and at: ${logCommand(snapshot)}`;
  return {
    ...limiting('not known', clause),
    why: gap.why,
    remedy: `Ask again in a minute. If it stays so, ${step}`,
    fails: 'enforcing',
  };
}

/** Reports that the webhook answers, but no replica renews the heartbeat. The stand-in takes that for an outage. */
function noHeartbeat({ snapshot }: ProblemInputs): Found {
  const { obstacle, standIn, servers, failures, lastProof } = snapshot.own;
  // A replica that shuts down releases the heartbeat, but answers for a few more seconds.
  const isReleased = lastProof?.replica === '';
  if (obstacle !== null || (standIn !== 'Awake' && !isReleased)) return null;
  // API servers that skip the webhook or have different clocks are reported separately. Replicas then release the heartbeat on purpose, or
  // its time comes from another clock.
  if (letsTheftsPass(worstServerFault(servers))) return null;
  const but = (clause: string, remedy: string) => ({
    headline: `But ${clause}.`,
    remedy,
    ...(isReleased && { awaited: `the first heartbeat of a replica${firstFailure(failures)}` }),
  });
  const blocker = findBlockingFailure(failures, 'proof');
  if (blocker !== undefined) return but(failureHeadlineOf(blocker), failureRemedy(snapshot));
  return lastProof === null || isReleased
    ? but(
        'it is starting or stopping',
        `Look at its pods, and ask again: ${shellStep`kubectl -n ${snapshot.ownNamespace} get pods`}`,
      )
    : {
        ...but('its heartbeat is late', recoveryRemedy(`look at the log: ${logCommand(snapshot)}`)),
        awaited: 'the heartbeat, which replicas renew once calls have worked for up to a minute',
      };
}

function stealableLocks({ snapshot, survey, rows }: ProblemInputs): Found {
  const stealable = [...new Set(survey.exposed.flatMap(({ locks }) => locks))];
  const [first] = stealable;
  if (first === undefined) return null;
  // No setting helps against the way a holder writes, so that does not fail `status --enforcing`.
  const isByHolders = survey.exposed.every(({ cause }) => causesInLock.includes(cause));
  // The locks that leases-only excludes are no problem by themselves, but the count must agree with that of `locks`.
  const older = rows.filter(({ isOlderInUse, hasLease }) => isOlderInUse === true && hasLease);
  const clause = `${countWithNoun(stealable.length + older.length, 'lock')} can be stolen`;
  const isByFailure =
    survey.exposed.some(({ cause }) => cause === 'NotSent') &&
    snapshot.own.failures.some(({ task }) => task === 'WebhookConfiguration');
  return {
    ...limiting(rejectsAny(survey) || isByHolders ? 'partly' : 'no', clause),
    why: `${clause}; see ${inlineStep`lockwarden explain ${first}`}`,
    remedy: isByFailure
      ? failureRemedy(snapshot)
      : `To see what would close the gap: ${shellStep`lockwarden explain ${first}`}`,
    fails: isByHolders ? 'never' : 'enforcing',
  };
}

/** LIMIT: after a bypass, the cluster counts as partly protected for this long, so that the person on call sees it. */
const distrustMs = 600_000;

/** The past hour's writes that ended an unexpired lease although no replica had allowed them. Newest first. */
export function recentBypassesIn({ objects: { bypasses, nowMs } }: ClusterSnapshot): readonly Bypass[] {
  return bypasses.kind === 'found' ? recentBypasses(bypasses.object, nowMs) : [];
}

/** Reports a recent write that bypassed lockwarden. A bypass outweighs the canary's proofs, which may go through another API server. */
function bypassed({ snapshot }: ProblemInputs): Found {
  const [last] = recentBypassesIn(snapshot);
  if (last === undefined) return null;
  if (snapshot.objects.nowMs - last.atMs > distrustMs) return { remedy: bypassAdvice };
  const clause = `a write to ${last.lock} bypassed lockwarden at ${formatRfc3339Seconds(last.atMs)}`;
  return { ...limiting('partly', clause), remedy: bypassAdvice, fails: 'enforcing' };
}

function standInDamaged({ snapshot }: ProblemInputs): Found {
  const damage = findStandInDamage(snapshot);
  return damage && { ...damage, fails: 'enforcing' };
}

/**
 * Reports that the admission plugin for ValidatingAdmissionPolicies is off. To replicas, this looks like a frozen view that lacks the
 * heartbeat.
 */
function pluginOff({ snapshot }: ProblemInputs): Found {
  if (snapshot.objects.isPluginOff !== true) return null;
  return {
    headline: 'The admission plugin ValidatingAdmissionPolicy is off, so the stand-in and fences do nothing.',
    remedy: 'To use them, remove that plugin from --disable-admission-plugins on every API server.',
    fails: 'enforcing',
  };
}

/**
 * Reports an API server whose cache of Leases is outdated, which breaks the stand-in and fences. The webhook still rejects thefts, so
 * the answer stays, and only `status --enforcing` fails.
 */
function frozenView({ snapshot: { own, objects } }: ProblemInputs): Found {
  if (own.standIn !== 'Frozen' && own.standIn !== 'Stuck') return null;
  const repair = frozenViewRepair(readFrozenViews(foundOrNull(objects.heartbeat)));
  const restart = `${capitalised(repair)} when you can, and set fences to Warn until then (docs/reference/status.md#a-frozen-view).`;
  if (own.standIn === 'Frozen')
    return {
      headline: 'An API server’s view of Leases is frozen, so the stand-in and fences are lost.',
      remedy: restart,
      fails: 'enforcing',
    };
  return {
    headline:
      'An API server’s view of Leases is frozen, so the stand-in rejects in the webhook’s place, and logs nothing.',
    remedy: `If that lasts, run ${inlineStep`kubectl delete validatingadmissionpolicybinding ${theftPolicyAndBindingIn(objects.standIn).find(isBinding)?.metadata?.name ?? ''}`}. ${pauseAdvice(objects)}${restart}`,
    fails: 'enforcing',
  };
}

/** Reports that lockwarden's ServiceAccount is not confined. No theft passes because of it, so the answer and the exit code stay. */
function unconfined({ snapshot }: ProblemInputs): Found {
  if (snapshot.objects.account?.state !== 'Unconfined') return null;
  return {
    headline: 'lockwarden’s account is not confined.',
    remedy: `With the manifests of this version, ${reinstallAdvice()}. If that does not help, see docs/reference/alerts.md#lockwardenunconfined.`,
  };
}

function standInLeavesOut({ snapshot, rows }: ProblemInputs): Found {
  const lock = rows.find((row) => snapshot.own.installation.isUnbound?.(row));
  if (lock === undefined) return null;
  return {
    headline: `The stand-in leaves out ${lock.namespace}, so thefts pass there while lockwarden is down.`,
    remedy: `To cover it, ${describeGap({ cause: 'NotBound', ways: [], subjects: [] }).remedy}.`,
  };
}

function mostUrgentChore({ snapshot, rows, survey, hasCertificateFindings }: ProblemInputs): Found {
  const { own, context, ownNamespace } = snapshot;
  const [policy] = invalidPoliciesIn(context.policies);
  const [fence] = context.invalidFences ?? [];
  const shown = rows.filter((row) => !isLeftToLocks(row, ownNamespace));
  const hasProblems = shown.some((row) =>
    rowProblemsOf(row).some(({ code }) => !isDueToOwnOutage(code, row, ownNamespace)),
  );
  const remedy = [
    policy !== undefined && `Correct ${printable(policyToEdit(context.policies, policy.policy))}.`,
    fence !== undefined && `Correct ${printable(fence.fence)}.`,
    own.failures.some(({ task }) => task !== 'Features') && failureRemedy(snapshot),
    own.failures.length > 0 &&
      'A feature has a defect. Please report it, with the log line `feature failed`.',
    own.standIn === 'Missing' && restoreRemedy(),
    own.standIn === 'Unproven' && 'To see whether the stand-in works, ask again in half a minute.',
    hasCertificateFindings && `To see more about the certificates: ${shellStep`lockwarden certs status`}`,
    hasProblems && `To see the problems of the locks: ${shellStep`lockwarden locks -A`}`,
    rows.some(({ isOlderInUse }) => isOlderInUse) &&
      `To protect a ConfigMap or Endpoints lock, ${leasesOnlyRemedy}.`,
    survey.addOns.length > 0 &&
      `To protect the add-ons too, see: ${shellStep`lockwarden locks -n ${addOnNamespace}`}`,
    shown.some(isAbandonedLock) &&
      `To see whether a pod fails to take an abandoned lock: ${shellStep`lockwarden diagnose -A`}`,
  ].find((each) => each !== false);
  if (remedy === undefined) return null;
  return { remedy, fails: own.standIn === 'Missing' ? 'enforcing' : 'never' };
}
