import { expect, it } from 'vitest';
import { ContinueTokenCipher } from '../../../../../src/extras/read-api/replica/continue-tokens.ts';
import { listPageOf } from '../../../../../src/extras/read-api/replica/pages.ts';
import { parseReadQuery } from '../../../../../src/extras/read-api/replica/query.ts';
import { RecentRejectionsStore } from '../../../../../src/webhook/log/recent-rejections.ts';

it.each(['locks', 'rejections'] as const)(
  'a list of %s names the kinds that the replica does not watch',
  async (resource) => {
    const pageWith = (more: object): Promise<object> => {
      const sources = { replica: 'a', locks: () => [], viewOf: () => null, ...more };
      return listPageOf(
        { recent: new RecentRejectionsStore(), sources },
        parseReadQuery(resource, ''),
        new ContinueTokenCipher(),
      );
    };
    expect(await pageWith({ excludedKinds: ['ConfigMap'] })).toMatchObject({
      excludedKinds: ['ConfigMap'],
      items: [],
    });
    expect(await pageWith({})).not.toHaveProperty('excludedKinds');
  },
);
