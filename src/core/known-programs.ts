/**
 * The programs that break the rules of leases by design. Each is recognised by names alone, never by anything that a writer can put into a
 * lock. A `*` at the end of a name stands for any text. test/unit/core/thefts/known-programs.test.ts checks each entry.
 */

interface Program {
  /** The namespace in which the program is usually installed. */
  readonly namespace: string;
  /** The names of the program's locks that are ordinary elections, and stay protected. */
  readonly elections: readonly string[];
  /** Links to the program's code that shows the behaviour. */
  readonly sources: readonly string[];
}

/** A program whose candidates take live locks from each other by design. Such takeovers only cause warnings. */
interface TakingByPriority extends Program {
  readonly habit: 'TakesByPriority';
  readonly locks: readonly string[];
  /** A looser pattern for the names of the program's locks, which applies only in its usual namespace. */
  readonly locksAtHome?: string;
}

/** A program with Leases that elect nobody. lockwarden does not check those Leases. */
interface ElectingNobody extends Program {
  readonly habit: 'ElectsNobody';
  readonly locks: readonly string[];
}

/**
 * A program whose ServiceAccount keeps Leases for nodes, overwrites their holders and removes their times. Such writes only cause warnings.
 */
interface KeepingForNodes extends Program {
  readonly habit: 'KeepsForNodes';
  readonly account: string;
}

export type KnownRuleBreakingProgram = TakingByPriority | ElectingNobody | KeepingForNodes;

export const knownRuleBreakingPrograms = {
  Istio: {
    habit: 'TakesByPriority',
    namespace: 'istio-system',
    // Other programs begin with `istio-` too. Some of these names end with the revision.
    locks: [
      'istio-analyze-leader',
      'istio-clustertrustbundle-controller-election',
      'istio-gateway-deployment*',
      'istio-gateway-inferencepool*',
      'istio-gateway-leader',
      'istio-gateway-status-leader*',
      'istio-ip-autoallocate',
      'istio-leader',
      'istio-namespace-controller-election',
      'istio-node-untaint',
      'istio-serviceexport-controller-election',
      'istio-status-leader',
    ],
    locksAtHome: 'istio-*',
    elections: ['istio-operator-lock', 'istio-csr'],
    sources: ['https://github.com/istio/istio/blob/master/pilot/pkg/leaderelection/leaderelection.go'],
  },
  Kyverno: {
    habit: 'ElectsNobody',
    namespace: 'kyverno',
    locks: ['kyverno-health', 'kyvernopre-lock'],
    elections: ['kyverno', 'kyverno-background-controller'],
    sources: [
      'https://github.com/kyverno/kyverno/blob/main/pkg/webhooks/handlers/verify.go',
      'https://github.com/kyverno/kyverno/tree/main/cmd/kyverno-init',
    ],
  },
  Longhorn: {
    habit: 'KeepsForNodes',
    namespace: 'longhorn-system',
    account: 'longhorn-service-account',
    // These are the elections of Longhorn's managers and CSI sidecars. The Lease of a shared volume has the volume's name.
    elections: ['longhorn-manager-*', 'driver-longhorn-io', 'external-*'],
    sources: [
      'https://github.com/longhorn/longhorn-share-manager/blob/master/pkg/server/share_manager.go',
      'https://github.com/longhorn/longhorn-manager/blob/master/controller/share_manager_controller.go',
    ],
  },
} as const satisfies Readonly<Record<string, KnownRuleBreakingProgram>>;

export function knownProgramsWithBehavior<Habit extends KnownRuleBreakingProgram['habit']>(
  habit: Habit,
): readonly Extract<KnownRuleBreakingProgram, { habit: Habit }>[] {
  const all: readonly KnownRuleBreakingProgram[] = Object.values(knownRuleBreakingPrograms);
  return all.filter(
    (each): each is Extract<KnownRuleBreakingProgram, { habit: Habit }> => each.habit === habit,
  );
}

/** Whether `name` is one of `names`, in which a final `*` stands for any text. */
export function matchesAnyName(names: readonly string[], name: string): boolean {
  return names.some((each) => (each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : each === name));
}
