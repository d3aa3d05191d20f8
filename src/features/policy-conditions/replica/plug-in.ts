import type { Replica } from '../../../webhook/feature.ts';
import { PolicyDescriber, type ConditionSources } from './conditions.ts';

export function addPolicyConditions(replica: Replica, sources: ConditionSources): PolicyDescriber {
  const describer = new PolicyDescriber({ ...replica.context, ...sources, store: replica.store });
  replica.describePolicies(describer);
  return describer;
}
