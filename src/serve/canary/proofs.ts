/** A replica's checks of itself: an API server calls it, every other one does too, and its watches are up to date. */
import type { Heartbeat } from '../../stand-in/heartbeat.ts';
import { worseOf, type ServerReport } from '../../stand-in/server-report.ts';
import type { Context } from '../context.ts';
import type { WebhookWriter } from '../webhook-writer.ts';
import { ApiServers } from './api-servers.ts';
import { Canary } from './canary.ts';
import { StaleView } from './stale-view.ts';

export class Proofs {
  readonly #canary: Canary;
  readonly #heartbeat: Heartbeat | null;
  readonly #apiServers: ApiServers | null = null;
  readonly #parts: { start(): void; stop(): Promise<void> }[];

  constructor(context: Context, writer: Pick<WebhookWriter, 'recheck'>, heartbeat: Heartbeat | null) {
    const canary = new Canary(context, writer, heartbeat);
    this.#canary = canary;
    this.#heartbeat = heartbeat;
    this.#parts = [canary];
    const connect = context.client.another?.bind(context.client);
    if (connect === undefined) return;
    const view = new StaleView(context, connect);
    this.#apiServers = new ApiServers(context, { connect, canary, view, heartbeat });
    this.#parts.push(view, this.#apiServers);
  }

  /** The findings of this replica about the API servers, or those of another if they are worse. */
  get servers(): ServerReport | null {
    return worseOf(this.#apiServers?.report ?? null, this.#heartbeat?.report ?? null);
  }

  /** Whether the last attempt was refused, and no API server is known to let one pass; null if none could be made. */
  get isProven(): boolean | null {
    return this.servers?.uncalled.length ? false : this.#canary.isProven;
  }

  start(): void {
    for (const part of this.#parts) part.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.stop()));
  }
}
