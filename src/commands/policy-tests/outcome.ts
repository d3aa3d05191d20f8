/** Derives the outcome of a step from the writer's response, so that it works on any cluster. */
import { violationReasonDescriptions, type ViolationReason } from '../../core/reasons.ts';
import { printable } from '../../text/print/text.ts';

/** The reasons that lockwarden or a fence can give for a violation. */
export const possibleViolationReasons = [
  ...(Object.keys(violationReasonDescriptions) as ViolationReason[]),
  'NotTheHolder',
] as const;

/** The expected or actual result of a step. */
export interface StepVerdict {
  /** `failed` means that the action was impossible, or was rejected for an unrelated reason. No step can expect that. */
  readonly kind: 'allow' | 'audit' | 'warn' | 'deny' | 'failed';
  readonly reasons: readonly (typeof possibleViolationReasons)[number][];
}

export interface ExpectedStepVerdict extends StepVerdict {
  /** Text that the message must contain. */
  readonly says?: string;
}

export interface StepOutcome extends StepVerdict {
  /** For `warn`: the warning of each reason. */
  readonly warnings?: readonly string[];
  /** lockwarden's message, or the error for `failed`. */
  readonly message?: string;
  readonly skippedWebhook?: boolean;
}

/** The API server's response to a write. */
export interface WriteResponse {
  readonly status: number;
  readonly message?: string;
  readonly warnings?: readonly string[];
  /** The reasons in the audit annotations. Known only offline. */
  readonly audited?: readonly string[];
  /** The API server did not call lockwarden. Known only offline. */
  readonly skippedWebhook?: boolean;
}

export const allowedVerdict: StepVerdict = { kind: 'allow', reasons: [] };

export function failedOutcome(message: string): StepOutcome {
  return { kind: 'failed', reasons: [], message };
}

/** Matches the suffix of lockwarden's messages, and captures the reason. */
const reasonSuffix = /\[(?:lockwarden \w+ )?(\w+)(?:, [^\]]*)?\]$/;
/** The prefix that API servers and clients add to a rejection. */
const prefix = /^.*denied the request: /s;

export function stepOutcomeOfResponse(answer: WriteResponse): StepOutcome {
  const { status, message = '', warnings = [], audited = [], skippedWebhook = false } = answer;
  if (status === 403 && reasonsIn(message).length > 0)
    return { kind: 'deny', reasons: reasonsIn(message), message: message.replace(prefix, '') };
  if (status >= 300) return failedOutcome(`the API server rejected it (${status}): ${message}`);
  const own = warnings.filter((each) => reasonsIn(each).length > 0);
  if (own[0] !== undefined)
    return { kind: 'warn', reasons: own.flatMap(reasonsIn), message: own[0], warnings: own };
  const recorded = possibleViolationReasons.find((reason) => audited.includes(reason));
  return recorded === undefined
    ? { ...allowedVerdict, skippedWebhook }
    : { kind: 'audit', reasons: [recorded] };
}

function reasonsIn(message: string): StepVerdict['reasons'] {
  const name = reasonSuffix.exec(message.trim())?.[1];
  return possibleViolationReasons.filter((reason) => reason === name);
}

/**
 * Whether a step's outcome is the expected one.
 * @param seesAudit whether audit records are observable; if not, `allow` meets an `audit` expectation
 */
export function meetsExpectation(
  actual: StepOutcome,
  expected: ExpectedStepVerdict,
  seesAudit: boolean,
): boolean {
  if (actual.kind === 'allow' && expected.kind === 'audit') return !seesAudit;
  const hasReasons = (given: StepVerdict['reasons']): boolean =>
    expected.reasons.every((each) => given.includes(each));
  if (actual.kind !== expected.kind || !hasReasons(actual.reasons)) return false;
  const { says } = expected;
  const messages = actual.warnings?.filter((each) => hasReasons(reasonsIn(each))) ?? [actual.message ?? ''];
  return says === undefined || messages.some((each) => each.replaceAll(generatedSuffix, '').includes(says));
}

/** Matches the suffix that the namespace `locktest` gets on a cluster, which no expectation can know. */
const generatedSuffix = /(?<=\blocktest)-[0-9a-f]{6}-\d+/g;

/** Formats a verdict: `allow`, `deny PrematureTakeover`, `deny with "ask us"`. */
export function describeVerdict({ kind, reasons: given, says }: ExpectedStepVerdict): string {
  const verdict = `${kind} ${given.join(', ')}`.trimEnd();
  return says === undefined ? verdict : `${verdict} with "${printable(says)}"`;
}
