/** Admission runs before the API server finds that a name is taken, so a replica also reviews creations that fail. */
import { expect, test } from 'vitest';
import { holderChangedLogMessage } from '../../src/webhook/log/record.ts';
import { Stage } from './habits/stage.ts';
import { play } from './scenario.ts';

test('the creation of a lock is logged only if the name is free', () =>
  play(
    async (scenario) => {
      const stage = new Stage(scenario.cluster, 'team', 'a coordinated election');
      const pod = stage.pod();
      await stage.hold(pod, 'first', 'passes');
      await stage.failToCreate(pod, 'second');
      stage.betweenStepsMs = 0;
      await stage.delete(pod, 'passes');
      await stage.hold(pod, 'third', 'passes');
      const lines = scenario
        .logged(holderChangedLogMessage)
        .filter(({ fields }) => fields['namespace'] === 'team');
      expect(lines.map(({ fields }) => fields['newHolder'])).toEqual(['first', null, 'third']);
    },
    { replicas: 1 },
  ));
