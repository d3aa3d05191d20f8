/** `lockwarden serve`: runs the server until the process is stopped. */
import { systemClock } from '../../../runtime/clock.ts';
import { parseServeConfig, type RawServeFlags } from '../../../replica/config.ts';
import { Server } from '../../../replica/serve/server.ts';
import { createLoggerWithFlushAndClose } from '../../../reports/records/logger.ts';
import { createMetrics } from '../../../replica/metrics/metrics.ts';
import { listenForShutdownSignals } from '../signals.ts';

const standardOutput = 1;
/** LIMIT: the process waits this long before it exits, so that standard error can drain. The log is already flushed. */
const lingerMs = 250;

/** Serves until SIGTERM or SIGINT; a second signal stops it immediately. Resolves to the exit code. */
export async function runServeCommand(options: RawServeFlags): Promise<number> {
  const config = parseServeConfig(options);
  const clock = systemClock();
  const metrics = createMetrics(clock, { processMetrics: true });
  const logging = createLoggerWithFlushAndClose({
    level: config.logLevel,
    fd: standardOutput,
    pretty: process.stdout.isTTY,
    onDrop: () => metrics.logLinesDropped.inc(),
  });
  const { log } = logging;
  process.once('exit', () => logging.flush());
  try {
    const server = new Server(config, { log, clock, metrics });
    const { first, second } = listenForShutdownSignals();
    try {
      const signal = await Promise.race([server.start().then(() => first), first]);
      log.info({ signal }, 'stopping');
    } finally {
      void second.then(() => server.stop());
      await server.stop();
    }
    log.info({}, 'stopped');
    return 0;
  } finally {
    await logging.close();
    // Anything still pending is waiting for an unresponsive API server, and must not keep the process alive.
    setTimeout(() => process.exit(), lingerMs).unref();
  }
}
