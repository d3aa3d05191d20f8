/** API servers behind a load balancer, which answer at once and know only what the canary asks. */
import type { KubeClient, KubeRequest, KubeResponse } from '../../../../src/api-server/client.ts';
import { errorOfStatus, KubeError } from '../../../../src/api-server/errors.ts';
import type { JsonObject } from '../../../../src/locks/json.ts';
import { failure } from '../../../api-server/support/fake-api-server.ts';

export interface FakeServer {
  readonly ip: string;
  name: string;
  state: 'well' | 'cut' | 'without etcd' | 'down';
  clockMs: number;
  isBalanced: boolean;
}

const refusal =
  'admission webhook "canary.lockwarden.dev" denied the request: [lockwarden U15 PrematureTakeover, built-in canary]';
const failedCall = 'failed calling webhook "canary.lockwarden.dev": context deadline exceeded';

export class FakeServers {
  readonly all: FakeServer[];
  /** The choice of the load balancer, by the number of the connection. */
  choose = (turn: number): number => turn;
  choosesForEachRequest = false;
  /** The answer to a read of any other object. */
  stored: JsonObject = {};
  endpoints: readonly string[] = [];
  requests = 0;
  open = 0;
  readonly reconnections: KubeError[] = [];
  readonly #nowMs: () => number;
  #turn = 0;

  constructor(count: number, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.all = Array.from({ length: count }, (_, index) => {
      const ip = `192.0.2.${index + 1}`;
      return { ip, name: `${ip}:6443`, state: 'well', clockMs: 0, isBalanced: true };
    });
  }

  readonly connect = (address?: string): KubeClient => {
    let server: FakeServer | undefined;
    this.open += 1;
    const request = (asked: KubeRequest): Promise<KubeResponse> => {
      this.requests += 1;
      if (server === undefined || server.state === 'down' || this.choosesForEachRequest)
        server = this.#serverAt(address);
      const answer = this.#answer(server, asked);
      if (!(answer instanceof KubeError)) return Promise.resolve(answer);
      if (answer.kind === 'timeout') server = undefined;
      return Promise.reject(answer);
    };
    return {
      server: 'https://kubernetes.invalid',
      request,
      stream: ({ signal }) =>
        new Promise((_, reject) =>
          signal?.addEventListener('abort', () => reject(new KubeError('aborted', ''))),
        ),
      close: () => void (this.open -= 1),
      another: this.connect,
      reconnect: (why) => void this.reconnections.push(why),
    };
  };

  #serverAt(address?: string): FakeServer | undefined {
    if (address !== undefined) return this.all.find(({ ip }) => `${ip}:6443` === address);
    const pool = this.all.filter(({ isBalanced, state }) => isBalanced && state !== 'down');
    return pool[this.choose((this.#turn += 1)) % pool.length];
  }

  #answer(server: FakeServer | undefined, { method, path }: KubeRequest): KubeResponse | KubeError {
    if (server === undefined || server.state === 'down') return new KubeError('unreachable', 'refused');
    const dateMs = Math.floor((this.#nowMs() + server.clockMs) / 1000) * 1000;
    const ok = (body: JsonObject): KubeResponse => ({ status: 200, body, dateMs, warnings: [] });
    if (path === '/api') return ok({ serverAddressByClientCIDRs: [{ serverAddress: server.name }] });
    if (server.state === 'without etcd') return new KubeError('timeout', 'no answer');
    if (path.endsWith('/endpoints')) {
      const subsets = [{ addresses: this.endpoints.map((ip) => ({ ip })), ports: [{ port: 6443 }] }];
      const metadata = { name: 'kubernetes', uid: 'u', resourceVersion: '1' };
      return ok({ metadata, items: [{ metadata, subsets }] });
    }
    if (method === 'GET') return ok(this.stored);
    const [code, message] = server.state === 'cut' ? [500, failedCall] : [403, refusal];
    return errorOfStatus(code, failure(code, '', message));
  }
}
