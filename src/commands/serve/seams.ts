/** What extras add to a replica. */
import type { BypassMonitor } from '../../features/bypasses/replica/bypass-check.ts';
import type { PolicyChecker } from '../../features/lint/replica/policy-checks.ts';
import type { PolicyDescriber } from '../../features/policy-conditions/replica/conditions.ts';
import type { SummaryWriter } from '../../features/summary/replica/writer.ts';
import { Seam } from '../../runtime/seam.ts';
import type { Replica } from '../../webhook/feature.ts';

/** The product's features that an extra may build on. */
export interface ProductFeatures {
  readonly lint: PolicyChecker;
  readonly conditions: Pick<PolicyDescriber, 'forecastWith'>;
  readonly summary: SummaryWriter;
  readonly bypasses: BypassMonitor;
}

/** The file `replica/plug-in.ts` of an extra. */
export interface ReplicaPlugIn {
  readonly plugIn: (replica: Replica, features: ProductFeatures) => void;
}

export interface NamedPlugIn extends ReplicaPlugIn {
  readonly name: string;
}

export const replicaPlugIns = new Seam<NamedPlugIn>();
