/** `lockwarden serve`: runs one replica of the admission webhook until the process is stopped. */
import { systemClock } from '../../runtime/clock.ts';
import { parseServeConfig, type RawServeFlags } from '../../webhook/replica/config.ts';
import { processStopLogMessage } from '../../webhook/log/record.ts';
import { Server } from '../../webhook/server.ts';
import { createBufferedLogger } from '../../webhook/log/logger.ts';
import { hasMissedSigterm, listenForShutdown } from '../cli/signals.ts';
import { addFeatures } from './features.ts';
import { Metrics } from '../../webhook/metrics/metrics.ts';
import { replicaPlugIns } from './seams.ts';

const standardOutput = 1;
/** LIMIT: after shutdown, standard error has this long to drain before the exit is forced. The log is already flushed by then. */
const lingerMs = 250;

/** Runs the replica. Shuts down gracefully at SIGTERM or SIGINT, and immediately at a second signal. */
export async function runServeCommand(options: RawServeFlags): Promise<number> {
  const config = parseServeConfig(options);
  const extras = await replicaPlugIns.load();
  const clock = systemClock();
  const metrics = new Metrics(clock).addProcessMetrics();
  const logging = createBufferedLogger({
    level: config.logLevel,
    fd: standardOutput,
    pretty: process.stdout.isTTY,
    onDrop: () => metrics.logLinesDropped.inc(),
  });
  const { log } = logging;
  process.once('exit', () => logging.flush());
  try {
    const server = new Server(config, {
      log,
      clock,
      metrics,
      addFeatures: (replica) => addFeatures(replica, extras),
    });
    if (hasMissedSigterm()) {
      console.error('lockwarden: SIGTERM arrived while the program loaded, so the replica does not start');
      return 0;
    }
    const { first: firstSignal, second: secondSignal } = listenForShutdown();
    try {
      const signal = await Promise.race([server.start().then(() => firstSignal), firstSignal]);
      log.info({ signal }, 'stopping');
    } finally {
      void secondSignal.then(() => server.stop());
      await server.stop();
    }
    log.info({}, processStopLogMessage);
    return 0;
  } finally {
    await logging.close();
    // A request that still waits for an unresponsive API server must not keep the process alive.
    setTimeout(() => process.exit(), lingerMs).unref();
  }
}
