/** The first and the last line of `status` and `resume`: the verdict, and what to do next. Pure. */
import { describedLock } from '../../../core/lock.ts';
import { followsFromOutage } from '../../inspect/cluster/rows/row-findings.ts';
import type { ClusterStatus } from '../../inspect/status/report.ts';
import { blockerOf, headlineOf, worstOf, ownDryRun } from '../../../enforcement/judge/failures.ts';
import { protectionStates } from '../../../enforcement/judge/protection.ts';
import { addOnCommand } from '../../../policy/add-ons.ts';
import type { Style } from '../../../text/print/terminal.ts';
import { counted } from '../../../text/print/words.ts';
import { bypassRemedy } from '../../../reports/records/bypass.ts';
import { heartbeatSeconds } from '../../../enforcement/stand-in/heartbeat-record.ts';

export interface StatusVerdict {
  readonly headline: string;
  readonly style: Style;
  readonly next: string;
}

export function statusVerdict(status: ClusterStatus): StatusVerdict {
  const verdict =
    status.state === 'Running'
      ? (withServerGap(status) ?? withFailure(status) ?? withoutHeartbeat(status, whileRunning(status)))
      : (whileBlocked(status) ?? whileNotRunning(status));
  const [first] = status.lockedOut;
  if (first === undefined)
    return withTermination(status, withTwoInstallations(status, withSharedIdentity(status, verdict)));
  const locks = status.lockedOut.length === 1 ? `${first.lock} has` : `${status.lockedOut.length} locks have`;
  const next = `Correct the policy that \`lockwarden explain ${first.lock}\` names, or run: ${suspendCommand}`;
  return { headline: `No leader: ${locks} none because of lockwarden.`, style: 'red', next };
}

/** Protection against theft does not prevent this, so the first line must not look as if all were well. */
function withSharedIdentity({ state, locks }: ClusterStatus, verdict: StatusVerdict): StatusVerdict {
  const [first, ...others] = locks.problems.filter(({ code }) => code === 'shared-identity');
  if (first === undefined || state !== 'Running') return verdict;
  const more = others.length === 0 ? '' : ` and ${counted(others.length, 'other lock')}`;
  const command = `lockwarden locks ${others.length === 0 ? `-n ${describedLock(first.lock).namespace}` : '-A'}`;
  return {
    headline: `${verdict.headline} Several processes seem to lead ${first.lock}${more}.`,
    style: 'red',
    next: verdict.style === 'red' ? verdict.next : `To see how to leave one leader: ${command}`,
  };
}

/**
 * This is the one cause of failures that nobody can remove.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/admission/plugin/namespace/lifecycle/admission.go
 */
function withTermination(
  { failures, namespace, state }: ClusterStatus,
  verdict: StatusVerdict,
): StatusVerdict {
  const words = `namespace ${namespace} because it is being terminated`;
  if (!failures.some(({ reason }) => reason.includes(words))) return verdict;
  const cause = `The namespace ${namespace} is being deleted.`;
  return {
    headline: `${state === 'Down' ? 'Not protected.' : verdict.headline} ${cause}`,
    style: 'red',
    next: 'Wait until the namespace is gone, and repeat the command that installed lockwarden.',
  };
}

/** A second installation explains the other faults, so its remedy replaces theirs. */
function withTwoInstallations(
  { installations, state }: ClusterStatus,
  verdict: StatusVerdict,
): StatusVerdict {
  if (installations === undefined) return verdict;
  const { registered, bound, isRegisteredGone } = installations;
  const cause = isRegisteredGone
    ? `The webhook configuration is left from an installation in ${registered}, and keeps the one in ${bound} from starting.`
    : `There are two installations: ${registered} has the webhook, and ${bound} has taken its ClusterRoleBinding.`;
  const remedy = isRegisteredGone
    ? `Run \`kubectl delete validatingwebhookconfiguration lockwarden\`, and repeat the command that installed lockwarden in ${bound}.`
    : `Run \`kubectl -n ${bound} delete deployment lockwarden\`, and repeat the command that installed lockwarden in ${registered}. Do not uninstall either, because they share objects (docs/install.md#two-installations).`;
  return {
    headline: state === 'Elsewhere' ? cause : `${verdict.headline} ${cause}`,
    style: verdict.style === 'green' ? 'yellow' : verdict.style,
    next: state === 'Suspended' ? `${remedy} ${verdict.next}` : remedy,
  };
}

export function problemsOf({ locks, namespace }: ClusterStatus): ClusterStatus['locks']['problems'] {
  return locks.problems.filter(({ lock, code }) => !followsFromOutage(code, describedLock(lock), namespace));
}

/** Null unless the gap is the reason for the verdict. A policy that lets thefts pass matters more than a doubt. */
function withServerGap({ apiServers, protection, namespace }: ClusterStatus): StatusVerdict | null {
  if (apiServers?.gap == null) return null;
  const { gap, count, proven } = apiServers;
  if (gap.kind === 'Uncalled') {
    const headline = 'Not protected: an API server does not call lockwarden, so thefts pass through it.';
    return { headline, style: 'red', next: 'Repair the way from that API server to lockwarden’s pods.' };
  }
  if (gap.kind === 'ClocksDiffer') {
    const headline = 'Not protected: the clocks of the API servers differ.';
    return { headline, style: 'red', next: 'Synchronise the clocks of the control plane.' };
  }
  if (protection.answer !== 'not known' || !protection.isCertain) return null;
  const what =
    gap.kind === 'Unproven'
      ? `only ${proven} of ${count} API servers are proven`
      : 'a replica’s view is stale';
  const next = `Ask again in a minute. If it stays so, look at the API servers, and at: kubectl -n ${namespace} logs deployment/lockwarden`;
  return { headline: `Protection is not known: ${what}.`, style: 'yellow', next };
}

const failureRemedy =
  'Remove the cause that `lockwarden status` shows under "Failing". lockwarden then recovers by itself.';

/** Null unless a failure is the reason for the verdict. A mild default lets more thefts pass, so it comes first. */
function withFailure({ failures, protection }: ClusterStatus): StatusVerdict | null {
  const failure = worstOf(failures);
  if (failure === undefined || (protection.isCertain && protection.remedy !== null)) return null;
  const cause = headlineOf(failure);
  const headline = protection.isCertain
    ? `Partly protected: ${cause}, so a theft in two steps may pass.`
    : `Protection is not known: ${cause}.`;
  return { headline, style: 'yellow', next: failureRemedy };
}

/** Null unless a failure explains why lockwarden does not start, or has no proof. */
function whileBlocked({ state, failures, protection }: ClusterStatus): StatusVerdict | null {
  if (state !== 'Starting' && state !== 'Down') return null;
  const isUnprovable = protection.answer === 'not known';
  const tried = state === 'Starting' ? failures.find(({ replica }) => replica === ownDryRun) : undefined;
  const failure = blockerOf(failures, isUnprovable ? 'proof' : 'calls') ?? tried;
  if (failure === undefined) return null;
  const headline = `${isUnprovable ? 'Protection is not known' : 'Not protected'}: ${headlineOf(failure)}.`;
  return { headline, style: 'red', next: failureRemedy };
}

function logCommand(namespace: string): string {
  return `kubectl -n ${namespace} logs -l app.kubernetes.io/name=lockwarden --tail=50`;
}

/** A replica answers, but the stand-in is awake. */
function withoutHeartbeat(status: ClusterStatus, verdict: StatusVerdict): StatusVerdict {
  const { switch: standIn, namespace, failures, lastProof } = status;
  if (standIn !== 'Awake') return verdict;
  const style = verdict.style === 'green' ? 'yellow' : verdict.style;
  const but = (what: string, next: string): StatusVerdict => ({
    headline: `${verdict.headline} But ${what}.`,
    style,
    next,
  });
  const failure = blockerOf(failures, 'proof');
  if (failure !== undefined) return but(headlineOf(failure), failureRemedy);
  // A replica that stops releases the heartbeat, and answers for some more seconds.
  if (lastProof === null || lastProof.replica === '' || lastProof.ageMs <= heartbeatSeconds * 1_000)
    return but(
      'it is starting or stopping',
      `Look at its pods, and ask again: kubectl -n ${namespace} get pods`,
    );
  return but('its heartbeat is late', `The cause is not known. Look at the log: ${logCommand(namespace)}`);
}

const suspendCommand = 'lockwarden suspend --reason TEXT';

function whileNotRunning({ state, namespace, protection }: ClusterStatus): StatusVerdict {
  const red = (headline: string, next: string): StatusVerdict => ({ headline, style: 'red', next });
  const pods = `kubectl -n ${namespace} get pods; ${logCommand(namespace)}`;
  switch (state) {
    case 'NotInstalled':
      return red(
        'Not protected: lockwarden is not installed.',
        'To install it, follow the quick start in docs/install.md.',
      );
    case 'TurnedOff':
      return red(
        'Not protected: lockwarden is turned off.',
        'To turn it on, repeat the command that installed it.',
      );
    case 'Elsewhere':
      return red(`lockwarden is not installed in ${namespace}.`, 'Run the command again without -n.');
    case 'Starting':
      return red(
        'Not protected yet: lockwarden is starting.',
        `No other cause is known. Wait with \`lockwarden status --wait\`, or look: ${pods}`,
      );
    case 'Suspended':
      return red('Not protected: lockwarden is suspended.', 'To end the suspension: lockwarden resume');
    case 'Unread':
      return unknown;
    default: {
      const isGuarded = protection.locks.StandInOnly + protection.locks.FailingClosed > 0;
      const rest = isGuarded ? 'The API server itself refuses some thefts.' : 'Thefts pass.';
      return red(
        `Not protected: lockwarden does not answer. ${rest}`,
        `Look at its pods and their logs: ${pods}`,
      );
    }
  }
}

const unknown: StatusVerdict = {
  headline: 'Protection is not known: you may not read everything that it depends on.',
  style: 'yellow',
  next: 'Run the command again as a user who may read lockwarden’s namespace and the policies.',
};

function whileRunning(status: ClusterStatus): StatusVerdict {
  const { answer, byDefault, exposed, locks, remedy } = status.protection;
  if (answer === 'not known') return unknown;
  if (answer === 'yes') {
    const refused = locks.Enforcing === 0 ? 'thefts' : `every theft of ${counted(locks.Enforcing, 'lock')}`;
    const unseen = status.locks.isComplete ? '' : ' Not all locks could be checked.';
    return {
      headline: `Protected: lockwarden refuses ${refused}.${unseen}`,
      style: 'green',
      next: nextWhileProtected(status),
    };
  }
  const [word, style] = answer === 'no' ? (['Not', 'red'] as const) : (['Partly', 'yellow'] as const);
  if (remedy !== null) {
    const [name, meaning] = protectionStates[byDefault];
    const except = answer === 'no' ? '' : ` Policies make exceptions.`;
    return {
      headline: `${word} protected: the default is ${name}, so ${meaning}.${except}`,
      style,
      next: `Ask \`lockwarden review --may-enforce\`. To enforce: ${remedy}`,
    };
  }
  const stealable = [...new Set(exposed.flatMap((each) => each.locks))];
  if (stealable.length === 0 && status.bypasses.length > 0)
    return { headline: `${word} protected: ${status.protection.sentence}.`, style, next: bypassRemedy };
  const next = `To see what would close the gap: lockwarden explain ${stealable[0] ?? ''}`;
  return { headline: `${word} protected: ${counted(stealable.length, 'lock')} can be stolen.`, style, next };
}

function nextWhileProtected(status: ClusterStatus): string {
  const { invalidPolicies, riskyPolicies, certificates } = status;
  const [policy] = [...riskyPolicies, ...invalidPolicies];
  if (policy !== undefined) return `Correct ${policy.policy}.`;
  if (status.bypasses.length > 0) return bypassRemedy;
  if (status.failures.length > 0) return failureRemedy;
  if (status.switch === 'Missing')
    return 'To restore the stand-in, repeat the command that installed lockwarden.';
  if (certificates.isKnown && !certificates.ok)
    return 'To see more about the certificates: lockwarden certs status';
  if (problemsOf(status).length > 0) return 'To see the problems of the locks: lockwarden locks -A';
  return status.protection.addOns.length > 0
    ? `To protect the add-ons too, see: ${addOnCommand}`
    : 'Nothing needs to be done.';
}
