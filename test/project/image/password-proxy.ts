/** Puts a password in front of a registry on loopback. It runs in a worker, because the tools wait for crane synchronously. */
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

const { registry, login } = workerData as { readonly registry: string; readonly login: string };

const server = createServer((asked, answer) => {
  const { method, headers, url = '' } = asked;
  if (headers.authorization !== `Basic ${btoa(login)}`)
    answer.writeHead(401, { 'www-authenticate': 'Basic realm="test"' }).end();
  else
    asked.pipe(
      request(`http://${registry}${url}`, { method, headers }, (response) =>
        response.pipe(answer.writeHead(response.statusCode ?? 502, response.headers)),
      ),
    );
}).listen(0, '127.0.0.1', () => parentPort?.postMessage((server.address() as AddressInfo).port));
