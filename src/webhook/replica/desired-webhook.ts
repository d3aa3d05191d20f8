/** Derives the webhook configuration from the policies, the flags and the CA bundle. */
import { annotationLockKinds, specLockKinds } from '../../core/lock.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { classifyNamespaces, ignoredLeases } from '../../policy/classes.ts';
import { DerivedFromPolicies } from '../../policy/derived.ts';
import type { PolicyStore } from '../../policy/store.ts';
import {
  desiredWebhookConfiguration,
  type WebhookConfigurationOptions,
} from '../registration/webhook-configuration.ts';
import { webhookAddress } from './address.ts';
import type { PickDependencies } from './context.ts';

export interface DesiredWebhookOptions extends PickDependencies<
  'clock' | 'identity',
  'canaryFailsOpen' | 'enforcement' | 'fences' | 'inspectRenewals' | 'namespace' | 'port' | 'webhookUrl'
> {
  readonly store: PolicyStore;
}

/** The part of the configuration that depends on policies: which writes are sent, and with which failure policy. */
type Calls = Pick<WebhookConfigurationOptions, 'leases' | 'records' | 'notLocks'>;

function callsOf({ store, config: { namespace, inspectRenewals } }: DesiredWebhookOptions): Calls {
  const renewals = inspectRenewals ? 'inspect' : 'skip';
  return {
    leases: { renewals, ...classifyNamespaces(store, specLockKinds, namespace) },
    records: { renewals, ...classifyNamespaces(store, annotationLockKinds, namespace) },
    notLocks: ignoredLeases(store),
  };
}

export class DesiredWebhook {
  readonly #options: DesiredWebhookOptions;
  readonly #calls: DerivedFromPolicies<Calls>;
  /** The leader reconciles every second, and in a large cluster the configuration takes milliseconds to build and to compare. */
  #built: {
    readonly caBundle: string;
    readonly calls: Calls;
    readonly isWithdrawn: boolean;
    readonly configuration: WebhookConfiguration;
  } | null = null;

  constructor(options: DesiredWebhookOptions) {
    this.#options = options;
    this.#calls = new DerivedFromPolicies(options.store, options.clock, () => callsOf(options));
  }

  get last(): WebhookConfiguration | null {
    return this.#built?.configuration ?? null;
  }

  build(caBundle: string, isWithdrawn: boolean): WebhookConfiguration {
    const [built, calls] = [this.#built, this.#calls.read().value];
    if (built?.caBundle === caBundle && built.calls === calls && built.isWithdrawn === isWithdrawn)
      return built.configuration;
    const { config, identity } = this.#options;
    const configuration = desiredWebhookConfiguration({
      address: webhookAddress(config, identity.port),
      caBundle,
      ownNamespace: config.namespace,
      enforcement: config.enforcement,
      ...calls,
      reviewsFences: config.fences,
      canaryFailsOpen: config.canaryFailsOpen,
      isWithdrawn,
    });
    this.#built = { caBundle, calls, isWithdrawn, configuration };
    return configuration;
  }
}
