/**
 * `lockwarden test --cluster` runs a test suite in temporary namespaces, each of which stands for one that the suite names. This file
 * decides on a write there as if it had the suite's names. So the conditions of policies see what they see in production, and a message has
 * the same length, and with it the same details.
 */
import { decide } from '../../core/decide.ts';
import type { PodRef } from '../../core/facts.ts';
import { withSuiteNames } from '../../policy/test-namespaces.ts';

type Rename = (name: string) => string | null;

/**
 * Wraps `decide`, so that it sees the suite's names in a test's namespace.
 * @param standsFor the name that a test's namespace stands for, or null for any other namespace
 */
export function decideAsInSuite(standsFor: Rename): typeof decide {
  return (write, facts, settings) => {
    if (standsFor(write.lock.namespace) === null) return decide(write, facts, settings);
    const realNames = new Map<string, string>();
    const rememberingRealName = (rename: Rename) => (text: string) => {
      const name = rename(text);
      if (name !== null && name !== text) realNames.set(name, text);
      return name;
    };
    const toSuiteName = rememberingRealName((text) => withSuiteNames(text, rememberingRealName(standsFor)));
    const renamed = <T>(value: T): T => mapStrings(value, toSuiteName) as T;
    const { lock, requester } = write;
    const decision = decide({ ...write, ...renamed({ lock, requester }) }, renamed(facts), renamed(settings));

    // INVARIANT: what the replica remembers, looks up or counts is the test's own, and never a namesake in production.
    const real = (name: string): string => realNames.get(name) ?? name;
    const realPod = (pod: PodRef): PodRef => mapStrings(pod, real) as PodRef;
    const { policy, effect, question } = decision;
    return {
      ...decision,
      policy: real(policy),
      effect: effect?.kind === 'asserted' ? { ...effect, pod: effect.pod && realPod(effect.pod) } : effect,
      question: question && { ...question, pod: realPod(question.pod) },
    };
  };
}

function mapStrings(value: unknown, map: Rename): unknown {
  if (typeof value === 'string') return map(value);
  if (Array.isArray(value)) return value.map((each) => mapStrings(each, map));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, mapStrings(each, map)]));
}
