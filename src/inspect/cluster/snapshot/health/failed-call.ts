/** Explains why an API server's call of the webhook failed. Pure. */
import { printable } from '../../../../text/print/text.ts';
import {
  canaryRemedyFor,
  causeToRepair,
  type CanaryCheckFailure,
} from '../../../../webhook/canary/canary-outcome.ts';

/** LIMIT: the API server's message begins with about 250 characters for the webhook's name and URL, and the cause must still fit. */
const detailMax = 600;

/** Explains a failed call, and says what to do about it. `detail` is the API server's message. Replicas store only the `cause`. */
export function describeFailedCall({
  cause,
  detail,
}: {
  readonly cause: string;
  readonly detail?: string;
}): string {
  const remedy = canaryRemedyFor(causeToRepair(cause, detail));
  if (detail === undefined || cause === 'allowed') return remedy;
  return `${remedy}. The answer was: ${printable(detail, detailMax)}`;
}

/** What keeps the API server's calls from reaching lockwarden's pods. `clause` is for a headline, and `step` is a sentence. */
interface BlockedPath {
  readonly clause: string;
  readonly step: string;
}

const blockedPaths = new Map<string, BlockedPath>([
  [
    'addressNotAllowed',
    {
      clause: 'the API server may not call lockwarden’s pods',
      step: 'On EKS, add the component `host-network`, as in docs/troubleshooting.md#address-is-not-allowed.',
    },
  ],
  [
    'proxy',
    {
      clause: 'the API server’s calls to lockwarden end at a proxy',
      step: 'Check the API server’s HTTPS_PROXY and NO_PROXY, as in docs/troubleshooting.md#service-unavailable.',
    },
  ],
  [
    'tunnel',
    {
      clause: 'the API server’s tunnel to the nodes does not reach lockwarden',
      step: 'Check the tunnel’s agents and the NetworkPolicies, as in docs/troubleshooting.md#no-agent-available.',
    },
  ],
]);

/** Explains a failure of which the pods' logs say no more, and which waiting does not end. Null for any other. */
export function blockedPathOf(failure: CanaryCheckFailure | null): BlockedPath | null {
  return failure && (blockedPaths.get(causeToRepair(failure.cause, failure.detail)) ?? null);
}
