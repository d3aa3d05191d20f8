/**
 * Builds the stand-in, with which the API server protects Leases while lockwarden is down. It tells that from the heartbeat, a Lease that
 * the replicas renew. The stand-in is two ValidatingAdmissionPolicies, with their bindings:
 *
 * - lockwarden-switch rejects writes that are certainly too early, while the heartbeat is expired.
 * - lockwarden-guard lets only lockwarden change the heartbeat. Others may label and annotate it, and restore a missing one.
 *
 * One admission policy covers all locks, because each matching policy costs a renewal a tenth of a millisecond, mostly for converting both
 * objects for CEL.
 */
import type { AdmissionObject } from '../../webhook/registration/admission-paths.ts';
import type {
  AdmissionPolicy,
  AdmissionPolicySpec,
  ResourceRule,
  AdmissionPolicyValidation,
} from '../../kube-client/objects.ts';
import {
  isClusterSuspendedCel,
  isSuspendedCel,
  withSuspensionCheck,
} from '../../webhook/registration/suspension.ts';
import type { SpecClauseId } from '../../core/clauses.ts';
import { controlPlaneDeleters } from '../../core/holder/identity.ts';
import { reasonDescriptions, type ViolationReason } from '../../core/reasons.ts';
import {
  admissionPolicy,
  leaseParamKind,
  admissionMetadataOf,
} from '../../webhook/registration/admission-objects.ts';
import {
  all,
  any,
  hasNameCel,
  isUpdateCel,
  celList,
  celString,
  not,
  celVariablesOf,
} from '../../webhook/registration/cel.ts';
import { printableNameCel } from '../../webhook/registration/lease-cel.ts';
import { standInMatchCel, leaseSecondsLeftCel, standInCelVariables } from './expressions.ts';
import {
  heartbeatAnswerCel,
  isHeartbeatQuestionCel,
  unlessFrozenCel,
  type SeenHeartbeat,
} from '../../webhook/heartbeat/frozen-view.ts';
import { scopeCelVariables } from './tables.ts';
import { coverageIn, type StandInScope } from './scope.ts';
import { confiningBindingOf, sparedNamespaces } from './bindings.ts';
import { heartbeatLeaseName } from '../../webhook/heartbeat/heartbeat-record.ts';
import { standInPolicyNames } from '../../webhook/replica/names.ts';

interface StandInOptions {
  readonly scope: StandInScope;
  readonly ownNamespace: string;
  /** lockwarden's own user. Only it may change the heartbeat. */
  readonly username: string;
  /** The heartbeat's renew times at which some cache is frozen. The stand-in rejects nothing at an API server that sees one of them. */
  readonly frozenViews?: readonly SeenHeartbeat[];
}

/** The parts of the specs that the manifests leave empty, because they depend on policies and on lockwarden's user name. */
type Contents = Partial<Record<'locks' | 'heartbeat', AdmissionPolicySpec>>;

/**
 * Builds the stand-in's objects for a scope. Policies come before bindings. Equal options give equal objects.
 *
 * INVARIANT: no policy relies on its binding to spare a write, because the manifests' bindings do not follow the scope, and a cluster
 * may store another one that selects all namespaces and names no parameter.
 */
export function standInObjects(options: StandInOptions): readonly AdmissionObject[] {
  const { scope, ownNamespace } = options;
  const coversNothing = scope.others === null && scope.classes.length === 0;
  const policies = coversNothing ? noOpStandInPolicies : filledPolicies(options);
  // lockwarden's own namespace stays selected, because it has the heartbeat, and the dry run that asks for the cached one goes there.
  const spared = sparedNamespaces.filter((each) => each !== ownNamespace && coverageIn(scope, each) === null);
  return [...policies, ...policies.map((each) => confiningBindingOf(each, ownNamespace, spared))];
}

function filledPolicies(options: StandInOptions): readonly AdmissionPolicy[] {
  const { ownNamespace } = options;
  const [locks, heartbeat] = policiesWith({
    locks: lockPolicy(options),
    heartbeat: heartbeatPolicy(options),
  });
  const forLocks = withSuspensionCheck(locks, isSuspendedCel(ownNamespace, 'request.namespace'));
  return [
    withHeartbeatAnswer(forLocks, ownNamespace),
    withSuspensionCheck(heartbeat, isClusterSuspendedCel(ownNamespace)),
  ];
}

/**
 * Adds the validation that answers a special dry run with the cached heartbeat's renew time. It also answers during a suspension, because
 * no answer means that the cache lacks the heartbeat.
 */
function withHeartbeatAnswer(policy: AdmissionPolicy, ownNamespace: string): AdmissionPolicy {
  const { spec = {} } = policy;
  const answer = heartbeatAnswerCel(ownNamespace);
  const variables = [...(spec.variables ?? []), ...celVariablesOf(answer.variables)];
  const validations = [...(spec.validations ?? []), answer.validation];
  return { ...policy, spec: { ...spec, variables, validations } };
}

/**
 * The stand-in's policies in the form that validates nothing, as in the manifests and whenever the stand-in covers no lock.
 *
 * INVARIANT: each equals its counterpart in `standInObjects`, minus some `spec` fields. So reapplying the manifests removes nothing that
 * lockwarden has filled in.
 */
export const noOpStandInPolicies = policiesWith({});

/** The stand-in as the manifests install it. */
export const noOpStandInObjects: readonly AdmissionObject[] = [
  ...noOpStandInPolicies,
  ...noOpStandInPolicies.map((each) => confiningBindingOf(each, 'lockwarden-system', sparedNamespaces)),
];

/** Whether none of the objects has validations. Such objects need not exist in the cluster. */
export function objectsValidateNothing(objects: readonly AdmissionObject[]): boolean {
  return objects.every((object) => !('validations' in (object.spec ?? {})));
}

function policiesWith(contents: Contents): readonly [AdmissionPolicy, AdmissionPolicy] {
  const locks = admissionMetadataOf('switch', standInPolicyNames.locks);
  const heartbeat = admissionMetadataOf('switch', standInPolicyNames.heartbeat);
  // A deletecollection is admitted once per object, without a request name, so DELETE cannot use `resourceNames`.
  const heartbeatRules = [
    { ...leases('CREATE', 'UPDATE'), resourceNames: [heartbeatLeaseName] },
    leases('DELETE'),
  ];
  return [
    admissionPolicy(locks, {
      paramKind: leaseParamKind,
      ...inertSpec([leases('UPDATE')]),
      ...contents.locks,
    }),
    admissionPolicy(heartbeat, { ...inertSpec(heartbeatRules), ...contents.heartbeat }),
  ];
}

function inertSpec(resourceRules: readonly ResourceRule[]): AdmissionPolicySpec {
  return {
    matchConstraints: { matchPolicy: 'Equivalent', resourceRules },
    // A no-op, because the API server rejects an admission policy with neither validations nor audit annotations.
    auditAnnotations: [{ key: 'nothing', valueExpression: 'null' }],
  };
}

function lockPolicy({ scope, ownNamespace, frozenViews = [] }: StandInOptions): AdmissionPolicySpec {
  const forOthers = all(standInMatchCel, ...unlessFrozenCel(frozenViews));
  const expression = `params != null && (${isIn(ownNamespace)} ? (${isHeartbeatQuestionCel}) : (${forOthers}))`;
  return {
    matchConditions: [{ name: 'may-be-refused', expression }],
    variables: [...scopeCelVariables(scope), ...celVariablesOf(standInCelVariables)],
    validations: [
      tamperingValidation('strips', 'U7', 'StrippedTiming'),
      tamperingValidation('floods', 'U19', 'EvidenceTampered'),
      tamperingValidation('plants', 'U19', 'EvidenceTampered'),
      tamperingValidation('falsifies', 'U18', 'EvidenceTampered'),
      {
        expression: not('variables.isRefused'),
        reason: 'Forbidden',
        message: "lockwarden is down, and the holder's lease has not expired",
        messageExpression: earlyWriteMessageCel(),
      },
    ],
  };
}

/** The message for a takeover or a release before the lease has expired. */
function earlyWriteMessageCel(): string {
  const { PrematureTakeover, ForeignRelease } = reasonDescriptions;
  const what = `(variables.takes ? ${celString(PrematureTakeover)} : ${celString(ForeignRelease)})`;
  const holder = printableNameCel('oldObject.spec.holderIdentity');
  const releaseRule = `(variables.shortens ? ${messageEnd('U6 ForeignRelease')} : ${messageEnd('U11 ForeignRelease')})`;
  const ending = `(variables.takes ? ${messageEnd('U15 PrematureTakeover')} : ${howToFree} + ${releaseRule})`;
  return `'lockwarden is down: ' + ${messageStart} + ${what} + '; held by ' + ${holder} + '; free in at most ' + ${leaseSecondsLeftCel} + ' s; ' + ${ending}`;
}

/** Rejects the tampering that the CEL variable `variable` detects. */
function tamperingValidation(
  variable: string,
  clause: SpecClauseId,
  reason: ViolationReason,
): AdmissionPolicyValidation {
  return {
    expression: not(all('variables.guardsEvidence', `variables.${variable}`)),
    reason: 'Forbidden',
    message: reasonDescriptions[reason],
    messageExpression: `${messageStart} + ${celString(`${reasonDescriptions[reason]}; `)} + ${messageEnd(`${clause} ${reason}`)}`,
  };
}

/**
 * `to` has every `lockwarden.dev/` annotation of `from`, with the same value. The stand-in and the replicas act on these, so nobody else
 * may change them.
 */
function keepsOwnAnnotations(from: string, to: string): string {
  const ours = `${from}.metadata.?annotations.orValue({})`;
  const theirs = `${to}.metadata.?annotations.orValue({})`;
  return `${ours}.all(k, !k.startsWith('lockwarden.dev/') || (k in ${theirs} && ${theirs}[k] == ${ours}[k]))`;
}

/**
 * The fields of the heartbeat that others may not change. An owner reference would let the garbage collector delete it, and a finalizer
 * would block the removal of lockwarden.
 */
const removalFields = ['ownerReferences', 'finalizers'];

/** The write changes only labels, or annotations that are not lockwarden's. */
const onlyLabels = all(
  isUpdateCel,
  'object.spec == oldObject.spec',
  ...removalFields.map(
    (field) => `object.metadata.?${field}.orValue([]) == oldObject.metadata.?${field}.orValue([])`,
  ),
  keepsOwnAnnotations('object', 'oldObject'),
  keepsOwnAnnotations('oldObject', 'object'),
);

/**
 * The write creates the heartbeat, as a restore of a backup does. That cannot weaken the stand-in, which is off without a heartbeat, and
 * replicas renew whichever one they find.
 */
const restores = all(
  "request.operation == 'CREATE'",
  ...removalFields.map((field) => `size(object.metadata.?${field}.orValue([])) == 0`),
);

function heartbeatPolicy({ username, ownNamespace }: StandInOptions): AdmissionPolicySpec {
  const isOwn = `request.userInfo.username == ${celString(username)}`;
  const isSystem = `request.userInfo.username in ${celList(controlPlaneDeleters)}`;
  const expression = all(isIn(ownNamespace), hasNameCel(heartbeatLeaseName));
  return {
    matchConditions: [{ name: 'the-guard-lease', expression }],
    validations: [
      {
        expression: any(isOwn, all("request.operation == 'DELETE'", isSystem), onlyLabels, restores),
        reason: 'Forbidden',
        message: `${heartbeatLeaseName} is the heartbeat, and is for lockwarden alone; it needs no restore or clean-up, because replicas create it, and it is deleted with its namespace`,
      },
    ],
  };
}

function isIn(namespace: string): string {
  return `request.namespace == ${celString(namespace)}`;
}

function leases(...operations: readonly string[]): ResourceRule {
  return {
    apiGroups: ['coordination.k8s.io'],
    apiVersions: ['v1'],
    operations,
    resources: ['leases'],
    scope: 'Namespaced',
  };
}

const messageStart = "'lease/' + request.namespace + '/' + request.name + ': '";

const howToFree =
  "'for a new leader, stop its process; once it has ended: lockwarden release lease/' + request.name + ' -n ' + request.namespace + ' --reason TEXT; '";

const howToStop = 'to stop such rejections: lockwarden suspend';

function messageEnd(rule: string): string {
  return celString(`${howToStop}; [lockwarden ${rule}, switch]`);
}
