/**
 * The stand-in's CEL test that a writer is not the lock's holder, so that it may not release or shorten the lease. It is the part of
 * core/holder/relation.ts that a single write can prove, and uses the CEL variables of `expressions.ts`.
 */
import { identityLengthMax } from '../../core/holder/holder-pod.ts';
import { releasersGroup } from '../../core/holder/identity.ts';
import { hostNameLengthMax, podNameSuffixes, uuidPattern } from '../../core/holder/pod-names.ts';
import { electionLeaseMaxMs, kubectlPrefix, renewedAfterMs } from '../../core/holder/running-election.ts';
import { releaseFieldManager } from '../../core/locks/write.ts';
import { all, any, not } from '../../webhook/registration/cel.ts';
import {
  entryOwnsCel,
  isMicroTimeCel,
  oldLeaseCel,
  type OwnershipCel,
} from '../../webhook/registration/lease-cel.ts';

const { holder, duration, renewTime, entries } = oldLeaseCel;

/** A list with the name that the requester's token gives, if any. */
export const tokenNamesCel = (of: 'pod' | 'node'): string =>
  `request.userInfo.?extra[?'authentication.kubernetes.io/${of}-name'].orValue([])`;

const withoutSuffix = (text: string, suffix: string): string =>
  `${text}.substring(0, size(${text}) - size(${text}.find('${suffix}$')))`;

/** The holder's identity contains the name of the requester's pod or node, as in `containsPodName` and `containsNodeName`. */
const namesRequester = `(${tokenNamesCel('pod')} + ${tokenNamesCel('node')}.map(n, n.find('^[0-9]+[.].*|^[^.]*'))).exists(n, ${holder}.matches('(^|[^a-zA-Z0-9])' + n.find('^[-.a-z0-9]{0,${hostNameLengthMax}}').replace('.', '[.]') + '($|[^a-zA-Z0-9])'))`;

/** The workload of the pod name `n`, as in `workloadOf`. Empty if there is none. */
const workload = podNameSuffixes.reduceRight(
  (otherwise, { kind, suffix, nameLength }) =>
    `n.matches('.${suffix}$')${nameLength ? ` && size(n) == ${nameLength}` : ''} ? '${kind}/' + ${withoutSuffix('n', suffix)} : ${otherwise}`,
  "''",
);

/** The identity is the name of another pod of the requester's workload, alone or with a UUID. */
const isSibling = all(
  `size(${holder}) <= ${identityLengthMax}`,
  `${tokenNamesCel('pod')}.map(pod, [pod, ${withoutSuffix(holder, `_${uuidPattern}`)}].map(n, ${workload})).exists(pair, pair[0] != '' && pair[0] == pair[1])`,
  not(namesRequester),
);

const isKubectl = `m.?manager.orValue('').startsWith('${kubectlPrefix}')`;
const kubectlOwns = (field: OwnershipCel): string => `${entries}.exists(m, ${all(isKubectl, field('m'))})`;
const acquireTime = 'oldObject.spec.?acquireTime.orValue(0)';
const showsRenewal = all(
  isMicroTimeCel(acquireTime),
  `timestamp(${renewTime}) >= timestamp(${acquireTime}) + duration('${renewedAfterMs}ms')`,
);

/** A program keeps renewing the Lease, as in core/holder/running-election.ts. */
const isRunningElection = all(
  'variables.created.exists(c, variables.before.all(t, t > c))',
  `${kubectlOwns(entryOwnsCel.renewTime)} ? !${kubectlOwns(entryOwnsCel.holder)} : type(${acquireTime}) != string || ${showsRenewal}`,
);

/** A person writes with kubectl. A ServiceAccount does not count, because the holder's pod may run kubectl in a preStop hook. */
const isPerson = all(
  `variables.writers.exists(m, ${isKubectl})`,
  "!request.userInfo.?username.orValue('').startsWith('system:serviceaccount:')",
);

/**
 * The requester is provably not the holder: it is another pod of the same workload, or a person in a running election. `lockwarden release`
 * passes. Anybody can claim to be that command, but anybody can also remove the holder without a stamp.
 */
export const isStrangerCel = all(
  `${duration} <= ${electionLeaseMaxMs / 1_000}`,
  'oldObject.spec.?leaseTransitions.hasValue()',
  not(`'${releasersGroup}' in request.userInfo.?groups.orValue([])`),
  `variables.writers.all(m, m.?manager.orValue('') != '${releaseFieldManager}')`,
  any(isSibling, all(isPerson, isRunningElection)),
);
