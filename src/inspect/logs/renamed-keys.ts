/** Restores the keys `msg` and `time` in lockwarden's log lines, if a collector has renamed them. */
import type { JsonObject } from '../../general/json.ts';
import { bypassMessage } from '../../features/bypasses/bypass.ts';
import { theftMessage } from '../../features/thefts/theft.ts';
import {
  holderChangedLogMessage,
  outageLogMessage,
  processStartLogMessage,
  violationLogMessages,
} from '../../webhook/log/record.ts';
import { leaderLostLogMessage, leaderRegainedLogMessage } from '../../symptoms/loss-record.ts';

const ownMessages = [
  ...Object.values(violationLogMessages),
  holderChangedLogMessage,
  outageLogMessage,
  processStartLogMessage,
  leaderLostLogMessage,
  leaderRegainedLogMessage,
  bypassMessage,
  theftMessage,
];

const timeName = /^[@_]*(?:ts?|date|(?:date|event|log)?_?time(?:stamp|generated)?)$/i;

/**
 * Learns under which names a log has the message and the time, from a line with one of lockwarden's own messages. Other programs log with
 * keys such as `ts` and `message` too, and their lines must not count as time that was seen.
 */
export class RenamedKeys {
  #message = 'msg';
  #time = 'time';

  /** Whether a line may have a record with renamed keys. This spares most foreign lines a second search. */
  mayBeIn(line: string): boolean {
    return this.#message !== 'msg' || ownMessages.some((each) => line.includes(each));
  }

  hasMessage(value: JsonObject): boolean {
    const message = value[ownMessageKeyOf(value) ?? this.#message];
    return typeof message === 'string' && !message.includes('":');
  }

  restore(value: JsonObject): JsonObject {
    if ('msg' in value && 'time' in value) return value;
    const messageKey = ownMessageKeyOf(value);
    if (messageKey !== undefined) {
      this.#message = messageKey;
      this.#time = Object.keys(value).find((key) => timeName.test(key)) ?? 'time';
    }
    const timeKey = this.#time;
    const { [this.#message]: msg, [timeKey]: time, ...rest } = value;
    return { msg, time, ...rest };
  }
}

function ownMessageKeyOf(value: JsonObject): string | undefined {
  return ('msg' in value ? ['msg'] : Object.keys(value)).find((key) =>
    ownMessages.some((each) => each === value[key]),
  );
}
