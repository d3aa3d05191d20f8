/** Makes one test of a suite runnable: fills in defaults, and checks what the schema cannot. Durations are in milliseconds. */
import type { LockRef } from '../../core/lock.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import {
  dnsSubdomainPattern,
  timePlaceholder,
  type SuiteFileActor,
  type SuiteFileStep,
  type SuiteFile,
  type SuiteFileTest,
} from './format.ts';
import { droppedFieldsOf } from './model/typed.ts';
import { allowedVerdict, type ExpectedStepVerdict } from './outcome.ts';

export const defaultTestNamespace = 'locktest';
/** LIMIT: client-go's default. */
const defaultLeaseMs = 15_000;

/** The ServiceAccount or user as which an actor writes. `pod` is the pod that the token is bound to; null if it is unbound. */
export type Principal =
  | { kind: 'account'; namespace: string; name: string; pod: string | null }
  | { kind: 'user'; name: string; groups: readonly string[] };

/** A participant in a test, who sends the writes of its steps. */
export interface Actor {
  readonly name: string;
  readonly as: Readonly<Principal>;
  readonly identity: string;
  /** How far its clock is ahead of the API server's. */
  readonly clockMs: number;
  readonly leaseDurationMs: number;
  readonly fieldManager: string;
}

export interface TestStep extends Omit<SuiteFileStep, 'actor'> {
  readonly line: number;
  readonly at: number;
  readonly actor: Actor;
  readonly expect: ExpectedStepVerdict;
}

/** The state in which a test creates its lock before the first step. */
interface Start {
  /** Creates the lock, and is its holder if it starts out held. */
  readonly actor: Actor;
  readonly isHeld: boolean;
  readonly leaseDurationMs: number;
  /** How long before time 0 the lock is created. */
  readonly renewedMs: number;
  readonly transitions: number;
}

export interface Test extends Pick<SuiteFileTest, 'name' | 'coveredBy'> {
  readonly line: number;
  readonly lock: LockRef;
  /** The lock's starting state. Null if the test starts without a lock. */
  readonly start: Start | null;
  readonly steps: readonly TestStep[];
}

/** Finds the lines of a test's fields, and takes their errors and warnings. Field paths are relative to the test. */
interface Source {
  readonly lineOf: (path: FieldPath) => number;
  readonly report: (path: FieldPath, message: string) => void;
  readonly warn: Source['report'];
}

/** Fills in a test's defaults, and reports its errors. The test's own fields override the suite's, which override the defaults. */
export function resolveTestDefaults(
  suite: SuiteFile,
  test: SuiteFileTest,
  { lineOf, report, warn }: Source,
): Test {
  const lock = { ...suite.lock, ...test.lock };
  const {
    kind = 'Lease',
    namespace = defaultTestNamespace,
    name = 'lock',
    leaseDuration = defaultLeaseMs,
  } = lock;
  const declared = { ...suite.actors, ...test.actors };
  const checked = new Set<string>();

  /** Looks up the actor that the field at `path` names. Errors in an actor's definition are reported once, where the test first uses it. */
  function actorAt(path: FieldPath, actor: string): Actor {
    if (!checked.has(actor)) for (const message of actorFaults(actor, declared)) report(path, message);
    checked.add(actor);
    return actorOf(actor, declared[actor] ?? {}, namespace, leaseDuration);
  }

  function resolveStart(start: NonNullable<typeof lock.start>): Start {
    // Errors in a state that is inherited from the suite are reported at the test itself.
    const path = test.lock?.start === undefined ? [] : ['lock', 'start', 'holder'];
    const bystander = actorOf('bystander', { pod: null }, namespace, leaseDuration);
    return {
      actor: start.holder === undefined ? bystander : actorAt(path, start.holder),
      isHeld: start.holder !== undefined,
      leaseDurationMs: start.leaseDuration ?? leaseDuration,
      renewedMs: start.renewed ?? 0,
      transitions: start.transitions ?? 0,
    };
  }

  const start = lock.start == null ? null : resolveStart(lock.start);
  let at = 0;
  const steps = test.steps.map((step, index): TestStep => {
    const path = ['steps', index];
    for (const [field, message] of stepFaults(step, at)) report([...path, field], message);
    // The API server drops unknown fields. That is an error with `expect: allow`, because a patch that does nothing is always allowed.
    const tell = step.expect?.kind === 'allow' ? report : warn;
    for (const dropped of droppedFieldsOf(kind, step.patch ?? {}))
      tell([...path, 'patch', ...dropped.path], dropped.message);
    at = Math.max(at, step.at ?? 0);
    const actor = actorAt([...path, 'actor'], step.actor);
    return { ...step, line: lineOf(path), at, actor, expect: step.expect ?? allowedVerdict };
  });
  return { ...test, line: lineOf([]), lock: { kind, namespace, name }, start, steps };
}

function actorOf(name: string, entry: SuiteFileActor, lockNamespace: string, lockLeaseMs: number): Actor {
  const { user, groups = [], serviceAccount = 'candidate', namespace = lockNamespace, pod = name } = entry;
  const account: Principal = { kind: 'account', namespace, name: serviceAccount, pod };
  return {
    name,
    as: user === undefined ? account : { kind: 'user', name: user, groups },
    identity: entry.identity ?? pod ?? name,
    clockMs: entry.clock ?? 0,
    leaseDurationMs: entry.leaseDuration ?? lockLeaseMs,
    fieldManager: entry.fieldManager ?? user ?? serviceAccount,
  };
}

function* actorFaults(name: string, declared: NonNullable<SuiteFile['actors']>): Generator<string> {
  const names = Object.keys(declared);
  const { user, groups, serviceAccount, namespace, pod } = declared[name] ?? {};
  if (names.length > 0 && !names.includes(name))
    yield `there is no actor \`${name}\`${didYouMean(name, names)}`;
  if (user !== undefined && [serviceAccount, namespace, pod].some((field) => field !== undefined))
    yield `\`${name}\` is a user, and so has no serviceAccount, namespace or pod`;
  if (user === undefined && groups !== undefined)
    yield `\`${name}\` has groups, which only a user can have: those of a ServiceAccount are fixed`;
  if (user === undefined && pod === undefined && !dnsSubdomainPattern.test(name))
    yield `\`${name}\` is not a valid pod name: give the actor a pod`;
}

function* stepFaults(step: SuiteFileStep, previousMs: number): Generator<[field: string, message: string]> {
  const { action } = step;
  const writesHolder = ['acquire', 'takeOver', 'recreate', 'renew'].includes(action);
  const applies = {
    patch: action === 'patch',
    holder: writesHolder,
    leaseDuration: writesHolder,
    expect: action !== 'crash' && action !== 'freeze',
  };
  if (step.at !== undefined && step.at < previousMs) yield ['at', '`at` is before the step above'];
  for (const [field, isApplicable] of Object.entries(applies))
    if (!isApplicable && field in step) yield [field, `\`${field}\` has no meaning for \`${action}\``];
  if (applies.patch && step.patch === undefined)
    yield ['action', '`patch` is missing: the JSON merge patch to send'];
  if (applies.expect && step.expect === undefined) yield ['expect', '`expect` is missing'];
  for (const text of invalidTimesIn(step.patch))
    yield ['patch', `\`${text}\` is not a time: give an offset with a sign and a unit, as in \`$(now-20s)\``];
}

/** Finds what is meant as a time, but would be sent as it is. A lock with such a text may be rejected for another reason than the test's. */
function invalidTimesIn(patch: SuiteFileStep['patch'] = {}): readonly string[] {
  return (
    JSON.stringify(patch)
      .replaceAll(timePlaceholder, '')
      .match(/\$\(now\b[^)"]{0,40}\)?/g) ?? []
  );
}
