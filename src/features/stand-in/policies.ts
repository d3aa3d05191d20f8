/**
 * Builds the ValidatingAdmissionPolicies of the stand-in, and their bindings. There are always two:
 *
 * - lockwarden-switch rejects takeovers and other writes that are certainly too early, while the heartbeat Lease is expired. Replicas renew
 *   that Lease while the webhook works.
 * - lockwarden-guard lets only lockwarden write the heartbeat Lease. Others may label and annotate it.
 *
 * One admission policy covers all locks, because each matching policy costs a renewal a tenth of a millisecond, mostly for converting both
 * objects for CEL.
 */
import type { AdmissionObject } from '../../webhook/registration/admission-paths.ts';
import type {
  AdmissionBindingSpec,
  AdmissionPolicy,
  AdmissionPolicySpec,
  ResourceRule,
  AdmissionPolicyValidation,
} from '../../kube-client/objects.ts';
import { withSuspensionCheck } from '../../webhook/registration/suspension.ts';
import type { SpecClauseId } from '../../core/decision.ts';
import { controlPlaneDeleterUsers } from '../../core/identity.ts';
import { violationReasonDescriptions, type ViolationReason } from '../../core/reasons.ts';
import {
  admissionBinding,
  admissionPolicy,
  leaseParamKind,
  leaseParamRef,
  admissionMetadataOf,
  selectNamespaces,
} from '../../webhook/registration/admission-objects.ts';
import {
  all,
  any,
  isRequestForNameCel,
  isUpdateCel,
  celList,
  celString,
  not,
  celVariablesOf,
} from '../../webhook/registration/cel.ts';
import { printableNameCel } from '../../webhook/registration/lease-cel.ts';
import { standInMatchConditionCel, leaseSecondsLeftCel, standInCelVariables } from './expressions.ts';
import {
  cachedHeartbeatQueryValidation,
  isCachedHeartbeatQueryCel,
  unlessLeaseViewFrozenCel,
  type CachedHeartbeatRenewTime,
} from '../../webhook/heartbeat/frozen-view.ts';
import { scopeLookupCelVariables } from './tables.ts';
import type { StandInScope } from './scope.ts';
import { heartbeatLeaseName } from '../../webhook/heartbeat/heartbeat-record.ts';
import { standInAdmissionPolicyNames } from '../../webhook/replica/names.ts';

interface StandInOptions {
  readonly scope: StandInScope;
  readonly ownNamespace: string;
  /** The user name under which lockwarden calls the API server. Only this user may write the heartbeat Lease. */
  readonly username: string;
  /**
   * The renew times of the heartbeat Lease at which some API server's cache is frozen. The stand-in rejects nothing at an API server that
   * sees one of them.
   */
  readonly frozenViews?: readonly CachedHeartbeatRenewTime[];
}

/**
 * LIMIT: the selector of the stand-in's policy binding excludes at most this many namespaces, because the API server parses it again on
 * each write. The selector only saves evaluating the admission policy, which ignores all excluded namespaces anyway.
 */
const bindingExclusionsMax = 50;

/** The parts of the stand-in's objects that the manifests leave empty: they depend on policies and on lockwarden's user name. */
type Contents = Partial<
  Record<'locks' | 'heartbeat', AdmissionPolicySpec> &
    Record<'locksBinding' | 'heartbeatBinding', AdmissionBindingSpec>
>;

/** Builds the stand-in's admission policies and their bindings, policies first. Equal options give equal objects. */
export function standInObjects(options: StandInOptions): readonly AdmissionObject[] {
  const { scope, ownNamespace, username } = options;
  if (scope.others === null && scope.classes.length === 0) return noOpStandInObjects;
  // The binding still selects lockwarden's own namespace, because the dry run that asks the stand-in how fresh an API server's Lease cache
  // is goes to a Lease there.
  const excluded = scope.unguarded.filter((each) => each !== ownNamespace).slice(0, bindingExclusionsMax);
  const [locks, ...others] = objectsWith({
    locks: lockPolicy(options),
    heartbeat: heartbeatPolicy(username),
    locksBinding: {
      paramRef: leaseParamRef(ownNamespace, heartbeatLeaseName),
      ...inNamespaces('NotIn', excluded),
    },
    heartbeatBinding: inNamespaces('In', [ownNamespace]),
  });
  return [
    answering(withSuspensionCheck(locks, ownNamespace), ownNamespace),
    ...others.map((each) => withSuspensionCheck(each, ownNamespace)),
  ];
}

/**
 * Adds the validation that answers a special dry run with the renew time of the heartbeat Lease in the API server's cache. It also answers
 * while lockwarden is suspended, because no answer means that the cache lacks that Lease.
 */
function answering(policy: AdmissionPolicy, ownNamespace: string): AdmissionPolicy {
  const { spec = {} } = policy;
  const answer = cachedHeartbeatQueryValidation(ownNamespace);
  const variables = [...(spec.variables ?? []), ...celVariablesOf(answer.variables)];
  const validations = [...(spec.validations ?? []), answer.validation];
  return { ...policy, spec: { ...spec, variables, validations } };
}

/**
 * The stand-in's admission policies and bindings in a form that validates nothing, as in the manifests and whenever the stand-in covers no
 * lock.
 *
 * INVARIANT: each equals its counterpart in `standInObjects`, minus some `spec` fields. So reapplying the manifests removes nothing that
 * lockwarden has filled in. A server-side apply replaces a policy's `matchConstraints` as a whole, so lockwarden puts its namespace
 * selectors on the bindings. In this form, no binding names a parameter Lease: if that Lease is missing, Kubernetes 1.37 fetches it again
 * on every matching write.
 */
export const noOpStandInObjects: readonly AdmissionObject[] = objectsWith({});

/** Whether none of these admission policies has a validation. Such objects need not exist in the cluster. */
export function objectsValidateNothing(objects: readonly AdmissionObject[]): boolean {
  return objects.every((object) => !('validations' in (object.spec ?? {})));
}

function objectsWith(contents: Contents): readonly [AdmissionPolicy, ...AdmissionObject[]] {
  const locks = admissionMetadataOf('switch', standInAdmissionPolicyNames.locks);
  const heartbeat = admissionMetadataOf('switch', standInAdmissionPolicyNames.heartbeat);
  // A deletecollection is admitted once per object, without a request name, so DELETE cannot use `resourceNames`.
  const heartbeatRules = [
    { ...leases('CREATE', 'UPDATE'), resourceNames: [heartbeatLeaseName] },
    leases('DELETE'),
  ];
  const validationActions = ['Deny'];
  return [
    admissionPolicy(locks, {
      paramKind: leaseParamKind,
      ...inertSpec([leases('UPDATE')]),
      ...contents.locks,
    }),
    admissionPolicy(heartbeat, { ...inertSpec(heartbeatRules), ...contents.heartbeat }),
    admissionBinding(locks, {
      policyName: standInAdmissionPolicyNames.locks,
      validationActions,
      ...contents.locksBinding,
    }),
    admissionBinding(heartbeat, {
      policyName: standInAdmissionPolicyNames.heartbeat,
      validationActions,
      ...contents.heartbeatBinding,
    }),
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
  const forOthers = all(standInMatchConditionCel, ...unlessLeaseViewFrozenCel(frozenViews));
  const expression = `request.namespace == ${celString(ownNamespace)} ? (${isCachedHeartbeatQueryCel}) : (${forOthers})`;
  return {
    matchConditions: [{ name: 'may-be-refused', expression }],
    variables: [...scopeLookupCelVariables(scope), ...celVariablesOf(standInCelVariables)],
    validations: [
      keepsEvidence('strips', 'U7', 'StrippedTiming'),
      keepsEvidence('floods', 'U19', 'EvidenceTampered'),
      keepsEvidence('plants', 'U19', 'EvidenceTampered'),
      keepsEvidence('falsifies', 'U18', 'EvidenceTampered'),
      {
        expression: not('variables.isRefused'),
        reason: 'Forbidden',
        message: "lockwarden is down, and the holder's lease has not expired",
        messageExpression: `'lockwarden is down: ' + ${messageStart} + (variables.takes ? ${celString(violationReasonDescriptions.PrematureTakeover)} : ${celString(violationReasonDescriptions.ForeignRelease)}) + '; held by ' + ${printableNameCel('oldObject.spec.holderIdentity')} + '; free in at most ' + ${leaseSecondsLeftCel} + ' s; ' + (variables.takes ? ${messageEnd('U15 PrematureTakeover')} : ${messageEnd('U6 ForeignRelease')})`,
      },
    ],
  };
}

/** A validation that rejects the tampering with a Lease's times or managedFields that the CEL variable `variable` detects. */
function keepsEvidence(
  variable: string,
  clause: SpecClauseId,
  reason: ViolationReason,
): AdmissionPolicyValidation {
  return {
    expression: not(all('variables.guardsEvidence', `variables.${variable}`)),
    reason: 'Forbidden',
    message: violationReasonDescriptions[reason],
    messageExpression: `${messageStart} + ${celString(`${violationReasonDescriptions[reason]}; `)} + ${messageEnd(`${clause} ${reason}`)}`,
  };
}

/**
 * A CEL test that the object `to` has every `lockwarden.dev/` annotation of `from`, with the same value. The stand-in and the replicas act
 * on these annotations, so nobody else may change them.
 */
function keepsNotes(from: string, to: string): string {
  const [ours, theirs] = [from, to].map((each) => `${each}.metadata.?annotations.orValue({})`) as [
    string,
    string,
  ];
  return `${ours}.all(k, !k.startsWith('lockwarden.dev/') || (k in ${theirs} && ${theirs}[k] == ${ours}[k]))`;
}

/**
 * A CEL test of whether a write to lockwarden's heartbeat Lease changes only labels, or annotations that are not lockwarden's. An owner
 * reference would let the garbage collector delete the Lease, and a finalizer would block the removal of lockwarden.
 */
const onlyLabels = all(
  isUpdateCel,
  'object.spec == oldObject.spec',
  ...['ownerReferences', 'finalizers'].map(
    (field) => `object.metadata.?${field}.orValue([]) == oldObject.metadata.?${field}.orValue([])`,
  ),
  keepsNotes('object', 'oldObject'),
  keepsNotes('oldObject', 'object'),
);

function heartbeatPolicy(username: string): AdmissionPolicySpec {
  const isOwn = `request.userInfo.username == ${celString(username)}`;
  const isSystem = `request.userInfo.username in ${celList(controlPlaneDeleterUsers)}`;
  return {
    matchConditions: [{ name: 'the-guard-lease', expression: isRequestForNameCel(heartbeatLeaseName) }],
    validations: [
      {
        expression: any(isOwn, all("request.operation == 'DELETE'", isSystem), onlyLabels),
        reason: 'Forbidden',
        message: `${heartbeatLeaseName} says whether lockwarden is asked, and is for lockwarden alone; to remove lockwarden, delete the binding ${standInAdmissionPolicyNames.heartbeat} first`,
      },
    ],
  };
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

function inNamespaces(operator: 'In' | 'NotIn', names: readonly string[]): AdmissionBindingSpec {
  const namespaceSelector = selectNamespaces(operator, names);
  return { matchResources: { matchPolicy: 'Equivalent', namespaceSelector } };
}

const messageStart = "'lease/' + request.namespace + '/' + request.name + ': '";

const howToStop = 'to stop such rejections: lockwarden suspend';

function messageEnd(rule: string): string {
  return celString(`${howToStop}; [lockwarden ${rule}, switch]`);
}
