/** The webhook configuration in the model of an API server, with ways to reject and delay writes to it. */
import { webhookConfigurationName } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { ServedModel } from '../../../simulation/api-server/http.ts';
import type { Asked, FakeApiServer } from '../../../support/kube-client/fake-api-server.ts';
import { Recorded } from '../../../support/kube-client/recorder.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';

export class Store {
  /** `POST`, `PUT 5` (of version 5), `DELETE 5`, as they reached the model. */
  readonly writes = new Recorded();
  /** Answers the next write instead of carrying it out. */
  rejection: { readonly status: number; readonly body: object } | null = null;
  /** Leaves requests without an answer from now on. */
  hangs = false;
  /** The next write is carried out only when `held` is called. */
  holdsNextWrite = false;
  held: (() => void) | null = null;
  readonly #hung = Promise.withResolvers<undefined>();
  /** Resolves at the first request that hangs or is held. */
  readonly hanging = this.#hung.promise;
  readonly #model: ServedModel;

  constructor(server: FakeApiServer) {
    this.#model = new ServedModel(server);
    this.#model.intercept = (asked) => this.#intercept(asked);
  }

  get object(): JsonObject | null {
    return this.#model.objects.get(ownWebhookConfigurationApiPath) ?? null;
  }

  /** Somebody else writes or deletes. */
  set(object: JsonObject | null, manager?: string): void {
    const metadata = { ...objectAt(object, 'metadata'), name: webhookConfigurationName };
    if (object === null) this.#model.objects.delete(ownWebhookConfigurationApiPath);
    else this.#model.api.store({ ...object, kind: 'ValidatingWebhookConfiguration', metadata }, manager);
  }

  #intercept(asked: Asked): boolean {
    const { rejection, hangs, holdsNextWrite } = this;
    if (!hangs && asked.method === 'GET') return false;
    if (hangs || holdsNextWrite) {
      this.holdsNextWrite = false;
      this.held = () => void (this.#intercept(asked) || this.#model.carryOut(asked));
      this.#hung.resolve(undefined);
      return true;
    }
    this.rejection = null;
    const version = textAt(
      asked.body,
      asked.method === 'DELETE' ? 'preconditions' : 'metadata',
      'resourceVersion',
    );
    if (rejection === null) this.writes.add(`${asked.method} ${version}`.trim());
    else asked.reply(rejection.status, rejection.body);
    return rejection !== null;
  }
}
