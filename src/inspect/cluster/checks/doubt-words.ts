/** Words the headline and the next step when a command cannot tell whether locks are protected. Pure. */
import { inlineStep } from '../../../text/print/advice.ts';
import { limiting, type Found } from './answer.ts';
import type { LockwardenHealth } from '../snapshot/health/health.ts';

export const readDeniedMessage = 'you may not read everything that it depends on';

/** Words a problem that comes from data that was not read. What was not seen never satisfies `status --enforcing`. */
export function unreadWords({ isDenied }: { readonly isDenied: boolean }): NonNullable<Found> {
  return isDenied
    ? {
        ...limiting('not known', readDeniedMessage),
        remedy: `To know more, ask an administrator to run this command. A team can check its own locks with ${inlineStep`lockwarden status -n TEAM`}.`,
        fails: 'enforcing',
        isDenied: true,
      }
    : {
        ...limiting('not known', 'a request to the API server has failed'),
        remedy: 'Run the command again.',
        fails: 'always',
      };
}

export function doubtWords({ doubt }: LockwardenHealth, logCommand: string): NonNullable<Found> {
  const kind = doubt?.kind;
  if (kind === 'Unreported')
    return {
      ...limiting('not known', 'no replica has reported lately'),
      remedy: `Look at the log: ${logCommand}`,
    };
  if (kind === 'CopyBehind')
    return {
      ...limiting('not known', 'the copy of the webhook configuration is not current'),
      remedy: 'Ask again in a minute. If it stays so, ask an administrator to run this command.',
      awaited: 'a current copy of the webhook configuration',
    };
  return unreadWords({ isDenied: kind === 'Denied' });
}
