import { afterAll } from 'vitest';
import { textAt, type JsonObject } from '../../../src/general/json.ts';
import { admit, configurationIn, type CallResult } from './admission.ts';
import { answerReview, describeContract } from './contract.ts';
import { ServedModel } from './http.ts';

const call = (webhook: JsonObject, review: JsonObject): Promise<CallResult> =>
  Promise.resolve(textAt(webhook, 'clientConfig', 'url').endsWith('/down') ? 'EOF' : answerReview(review));

const model: ServedModel = await ServedModel.start({
  admit: (attempt) => admit(attempt, configurationIn(model.api.cache), { cache: model.api.cache, call }),
});
afterAll(() => model.server.close());

describeContract('the model of an API server', () =>
  Promise.resolve({ client: model.server.client, webhook: { url: 'https://webhook.invalid' } }),
);
