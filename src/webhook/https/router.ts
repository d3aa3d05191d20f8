/** Creates the express router that both the health port and the read API use. */
import type { RequestListener } from 'node:http';
import { Router, type Request, type Response } from 'express';

/**
 * Creates a request handler from express routes, whose paths must match exactly. `otherwise` answers the requests that match no route,
 * including those whose URL cannot be parsed. A full express application would answer the latter itself, in HTML.
 */
export function createRouter(
  addRoutes: (router: Router) => void,
  otherwise: RequestListener,
): RequestListener {
  const router = Router({ caseSensitive: true, strict: true });
  addRoutes(router);
  // Without this last middleware, the express router would answer OPTIONS requests by itself.
  router.use(otherwise);
  return (request, response) =>
    void router(request as Request, response as Response, () => otherwise(request, response));
}
