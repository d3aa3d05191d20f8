/**
 * Finds conditions that reject the holder's own release, or its renewal with a shorter lease. Other renewals are not checked by conditions.
 * Lint does not know the holder, so it reports only what is false whoever that is.
 */
import { parse, serialize, type ASTNode } from '@marcbachmann/cel-js';
import type { CelWrite } from '../../core/rules/view.ts';
import { compileExpression, subexpressionsOf } from '../../policy/expression.ts';
import type { Policy } from '../../policy/policy.ts';
import { variableNameOf } from './comparisons.ts';
import type { LintRemark } from './finding.ts';
import { soleValueOf } from '../../general/lists.ts';

interface OwnWrite {
  readonly transition: 'release' | 'shorten';
  readonly message: string;
  /** The variables whose values differ from one election to the next. */
  readonly unknown: RegExp;
  /** A comparison that reads all variables of one of these lists has the same result in all elections. */
  readonly decisive: readonly (readonly string[])[];
}

const durations = ['before.leaseDurationSeconds', 'after.leaseDurationSeconds'];

const ownWrites: readonly OwnWrite[] = [
  {
    transition: 'release',
    message:
      'the holder’s own release does not meet this condition, so after a shutdown the next leader must wait for the lease to expire',
    unknown: /^(requester|lock|before\.(holder|leaseDurationSeconds))\b/,
    decisive: [['after.holder'], durations],
  },
  {
    transition: 'shorten',
    message:
      'the holder’s own renewal with a shorter lease does not meet this condition, so it can lose its lock when its settings change',
    unknown: /^(requester|lock|(before|after)\.(holder|leaseDurationSeconds))\b/,
    decisive: [['before.holder', 'after.holder'], durations],
  },
];

export function* lintOwnWrites({ spec: { conditions = [] } }: Policy): Generator<LintRemark> {
  // The evaluations of one example share a budget of steps, which bounds the cost of a tenant's policy.
  const writes = ownWrites.map((write) => ({ ...write, examples: examplesOf(write) }));
  for (const [index, { expression }] of conditions.entries()) {
    const { ast } = parse(expression);
    const rejected = writes.find((write) => truthOf(ast, write) === false);
    if (rejected === undefined) continue;
    yield {
      rule: 'RejectsHolder',
      path: ['spec', 'conditions', index, 'expression'],
      message: rejected.message,
      suggestion: `write \`transition in ["release", "shorten"] || (…)\` around the part that is meant for other writes`,
    };
  }
}

/**
 * Two examples of the holder's write: on a short lease that is new, and on a long one that is old. client-go's release writes a duration of
 * one second.
 */
function examplesOf({ transition }: OwnWrite): readonly CelWrite[] {
  return [
    { leaseDurationSeconds: 5, elapsedSeconds: 0, transitions: 0 },
    { leaseDurationSeconds: 3_600, elapsedSeconds: 4, transitions: 1_000 },
  ].map(({ elapsedSeconds, ...numbers }) => {
    const before = { held: true, holder: 'pod', ...numbers };
    return {
      operation: 'UPDATE',
      transition,
      lock: { kind: 'Lease', namespace: 'team', name: 'lock' },
      before,
      after: {
        ...before,
        leaseDurationSeconds: 1,
        ...(transition === 'release' && { held: false, holder: '' }),
      },
      lease: {
        state: 'live',
        elapsedSeconds,
        remainingSeconds: numbers.leaseDurationSeconds - elapsedSeconds,
      },
      requester: {
        username: 'system:serviceaccount:team:app',
        groups: [],
        serviceAccount: 'team/app',
        pod: 'pod',
      },
    };
  });
}

type Examples = OwnWrite & { readonly examples: readonly CelWrite[] };

/** Evaluates an expression for the holder's write, in three-valued logic. Null if the result differs from one election to the next. */
function truthOf(node: ASTNode, write: Examples): boolean | null {
  if (node.op === '&&' || node.op === '||') {
    const [left = null, right = null] = node.args.map((side) => truthOf(side, write));
    // One true operand decides `||`, and one false operand decides `&&`.
    const dominant = node.op === '||';
    return left === dominant || right === dominant ? dominant : soleValueOf([left, right]);
  }
  if (node.op === '!_') {
    const truth = truthOf(node.args, write);
    return truth === null ? null : !truth;
  }
  if (node.op === '?:') {
    const [test = null, ...branches] = node.args.map((part) => truthOf(part, write));
    return test === null ? soleValueOf(branches) : (branches[test ? 0 : 1] ?? null);
  }
  const read = variablesIn(node);
  const isDecided = write.decisive.some((names) => names.every((name) => read.includes(name)));
  if (!isDecided && read.some((name) => write.unknown.test(name))) return null;
  const compiled = compileExpression(serialize(node));
  return compiled.ok ? soleValueOf(write.examples.map((each) => compiled.holds(each))) : null;
}

function variablesIn(node: ASTNode): readonly string[] {
  const name = variableNameOf(node);
  return name === null ? subexpressionsOf(node).flatMap(variablesIn) : [name];
}
