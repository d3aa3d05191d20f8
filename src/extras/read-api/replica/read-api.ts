/** The HTTPS listener of the read API, which serves locks and recent rejections. The API is off unless `--read-port` is set. */
import type { RequestListener } from 'node:http';
import type { WebhookMetrics } from '../../../webhook/metrics/metrics.ts';
import { readApiRoot } from '../../../webhook/replica/names.ts';
import { HttpsListener } from '../../../webhook/https/https.ts';
import { createRouter } from '../../../webhook/https/router.ts';
import type { ReadApiDependencies } from './context.ts';
import { ReadApiHandler } from './handler.ts';
import { readApiConnectionLimits, readApiLimits } from './limits.ts';
import { readApiResources } from './query.ts';
import { StatusError } from './status-error.ts';

interface ReadApiOptions extends Omit<ReadApiDependencies, 'limits'> {
  readonly connectionMetrics: WebhookMetrics;
}

/** LIMIT: requests in flight at shutdown take milliseconds, unless the API server is unresponsive. */
const graceMs = 2_000;

export class ReadApi extends HttpsListener {
  readonly #handler: ReadApiHandler;

  constructor({ connectionMetrics, ...options }: ReadApiOptions, limits = readApiLimits) {
    const handler = new ReadApiHandler({ ...options, limits });
    super({
      handler: routesOf(handler),
      limits: readApiConnectionLimits,
      metrics: connectionMetrics,
      errorBody: (code, message) => {
        options.metrics.requests.inc({ resource: 'other', code: String(code) });
        return new StatusError(code, 'BadRequest', message).toStatus();
      },
      flag: '--read-port',
    });
    this.#handler = handler;
  }

  async close(): Promise<void> {
    this.#handler.closeStreams();
    await this.drain({ settleMs: 0, graceMs });
  }
}

/**
 * Routes requests to the handler. Requests with a wrong method or path go to the handler too, because they must count against its rate
 * limits.
 */
function routesOf(handler: ReadApiHandler): RequestListener {
  return createRouter(
    (router) => {
      for (const resource of readApiResources)
        router.all(`${readApiRoot}/${resource}`, (_, response) => void handler.serve(response, resource));
    },
    (_, response) => void handler.serve(response, 'other'),
  );
}
