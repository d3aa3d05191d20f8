/** The local HTTP server for the page of `lockwarden ui` and `lockwarden start`. It reads the cluster with the user's kubeconfig. */
import { createServer, type IncomingMessage } from 'node:http';
import { parsePort } from '../../webhook/replica/config.ts';
import { messageOf } from '../../runtime/errors.ts';
import { printable } from '../../text/print/text.ts';
import { listenOn } from '../../webhook/https/listen.ts';
import { logSourcesOf, withCaveatsPrinted, type SourceFlags } from '../../commands/cli/review-io.ts';
import { createPageKey, pathBehindKey } from './key.ts';
import { isFromAnotherUser } from './other-users.ts';
import { uiPageCss } from './assets.ts';
import { refreshScript } from './refresh-script.ts';
import { LiveLocks } from './live-locks.ts';
import { notFoundPage, renderLockDetailPage } from './lock-page.ts';
import { renderLockListPage } from './page.ts';
import type { CommandIo } from '../../commands/cli/io.ts';

export interface UiOptions extends Omit<SourceFlags, 'cluster' | 'since' | 'until'> {
  readonly port: string;
}

export interface RunningUiServer {
  /** The page's address. Its path is a secret key, so show it only to the user. */
  readonly url: string;
  /** Stays pending, and rejects when no locks can be watched any more. */
  readonly watching: Promise<unknown>;
  stop(): Promise<void>;
}

/** Serves the page on 127.0.0.1. Rejections come from the logs of lockwarden's pods, unless the options name files or `--live`. */
export async function serveUi({ port, ...options }: UiOptions, io: CommandIo): Promise<RunningUiServer> {
  const portNumber = parsePort('--port', port);
  const cluster = options.files.length === 0 && options.live !== true;
  const locks = await LiveLocks.start(logSourcesOf({ ...options, cluster }, io), withCaveatsPrinted(io));
  const key = createPageKey();
  const server = createServer((request, response) => {
    answer(locks, key, request).then(
      ([status, type, body, more]) =>
        response
          .writeHead(status, { ...headers, ...more, 'Content-Type': `text/${type}; charset=utf-8` })
          .end(body),
      (error: unknown) => {
        io.stderr.write(`lockwarden: ${printable(messageOf(error))}\n`);
        response.writeHead(500, headers).end();
      },
    );
  });
  const stop = async (): Promise<void> => {
    server.close();
    server.closeAllConnections();
    await locks.stop();
  };
  try {
    const url = `http://${loopback}:${await listenOn(server, portNumber, loopback, '--port')}/${key}/`;
    const watching = locks.watching();
    watching.catch(() => undefined); // The caller need not await it.
    return { url, watching, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

const loopback = '127.0.0.1';

/** The accepted Host headers. Accepting only loopback names prevents DNS rebinding. Any port is accepted, to allow tunnels. */
const ownHosts = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/i;

const headers = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy':
    "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  // A referrer would contain the key.
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
};

const keyMissing =
  'This address is incomplete, or from an earlier run. Open the one that `lockwarden ui` or `lockwarden start` has printed.\n';
const userForeign = 'This page belongs to another user of this machine. Run `lockwarden ui` yourself.\n';

type Answer = readonly [status: number, type: string, body: string, headers?: Record<string, string>];

/** Answers only the user who has started the page, because it shows what that user's login may read. */
async function answer(locks: LiveLocks, key: string, request: IncomingMessage): Promise<Answer> {
  if (!ownHosts.test(request.headers.host ?? ''))
    return [403, 'plain', 'this page is for the machine that serves it: open it by a loopback address\n'];
  const [wholePath = '/', query = ''] = (request.url ?? '/').split('?', 2);
  const path = pathBehindKey(wholePath, key);
  if (path === null) return [403, 'plain', keyMissing];
  if (await isFromAnotherUser(request.socket)) return [403, 'plain', userForeign];
  if (request.method !== 'GET' && request.method !== 'HEAD') return [405, 'plain', 'use GET\n'];
  // Relative links need the slash after the key, which a terminal may leave out of the address.
  if (path === '') return [302, 'plain', '', { Location: `/${key}/` }];
  return contentAt(locks, path, new URLSearchParams(query));
}

async function contentAt(locks: LiveLocks, path: string, params: URLSearchParams): Promise<Answer> {
  if (path === '/style.css') return [200, 'css', uiPageCss];
  if (path === '/live.js') return [200, 'javascript', refreshScript];
  const content = await locks.content();
  const page =
    path === '/' ? renderLockListPage(content, params) : renderLockDetailPage(content, path, params);
  return page === null ? [404, 'html', notFoundPage(content, path, params)] : [200, 'html', page];
}
