/**
 * How a replica reports its failing tasks: in the roster (`presence.ts`), and as warnings in its answers to the canary's probes. The
 * warnings work even if it cannot store anything.
 */
import * as z from 'zod';
import { failureCauses, type ReplicaTaskFailure } from './tasks.ts';
import { parseJson } from '../../general/json.ts';

/** A failing task, as it is stored in clusters. So the field names must not be renamed. */
export const replicaTaskFailureSchema = z
  .object({
    replica: z.string(),
    task: z.string(),
    reason: z.string(),
    cause: z.enum(failureCauses).optional().catch(undefined),
    denial: z.string().optional(),
    writer: z.string().optional(),
  })
  .transform(withCause);

/**
 * Gives a failure of the stored formats up to 6 its cause. They have only the reason, whose words can no longer change. Without the cause,
 * `status` would overlook during an upgrade that the webhook configuration is being emptied.
 */
function withCause(failure: ReplicaTaskFailure): ReplicaTaskFailure {
  const { task, reason, cause } = failure;
  if (cause !== undefined) return failure;
  const emptied = /^another writer keeps emptying it(?:, with the field manager (.+))?/u.exec(reason);
  if (task === 'WebhookConfiguration' && emptied !== null)
    return { ...failure, cause: 'Emptied', writer: emptied[1] };
  if (reason.includes('the API server does not accept the credentials'))
    return { ...failure, cause: 'TokenRejected' };
  const [denial, advice] = reason.split('; grant it ');
  return advice === undefined ? failure : { ...failure, cause: 'PermissionMissing', denial };
}

/**
 * The start of each such warning. It must not begin with `lockwarden`: a probe would take the warning for a wrong answer.
 */
const prefix = 'replica failure: ';

/**
 * LIMIT: beyond 4,096 characters in total, the API server truncates every warning, and none could be parsed.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/endpoints/filters/warning.go
 */
const totalMax = 3_000;

/**
 * Encodes failures as admission warnings. If those would get too long, it first omits each `denial`, which repeats most of the reason, and
 * then the last failures.
 */
export function failuresAsWarnings(failures: readonly ReplicaTaskFailure[]): readonly string[] {
  const whole = warningsThatFit(failures);
  if (whole.length === failures.length) return whole;
  return warningsThatFit(failures.map((each) => ({ ...each, denial: undefined })));
}

function warningsThatFit(failures: readonly ReplicaTaskFailure[]): readonly string[] {
  const all = failures.map((failure) => `${prefix}${JSON.stringify(failure)}`);
  return all.filter((_, index) => all.slice(0, index + 1).join('').length <= totalMax);
}

export function failuresInWarnings(warnings: readonly string[]): readonly ReplicaTaskFailure[] {
  return warnings
    .filter((warning) => warning.startsWith(prefix))
    .flatMap(
      (warning) => replicaTaskFailureSchema.safeParse(parseJson(warning.slice(prefix.length))).data ?? [],
    );
}
