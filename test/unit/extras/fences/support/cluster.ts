/** The model of an API server, for tests of fences. */
import { listAt } from '../../../../../src/general/json.ts';
import { startFakeApiServer, type Asked } from '../../../../support/kube-client/fake-api-server.ts';
import { ServedModel } from '../../../../simulation/api-server/http.ts';

export class Cluster extends ServedModel {
  /** Answers instead of the model, if it returns something. */
  answer: (asked: Asked) => { readonly status: number; readonly body: unknown } | null = () => null;

  override intercept = (asked: Asked): boolean => {
    const answer = this.answer(asked) ?? impersonatedUserIn(asked);
    if (answer !== null) asked.reply(answer.status, answer.body);
    return answer !== null;
  };
}

function impersonatedUserIn({ url, headers }: Asked): ReturnType<Cluster['answer']> {
  const username = headers['impersonate-user'];
  if (username === undefined || !url.pathname.endsWith('/selfsubjectreviews')) return null;
  return { status: 201, body: { status: { userInfo: { username } } } };
}

export async function startCluster(): Promise<Cluster> {
  return new Cluster(await startFakeApiServer());
}

export const conditionsOf = (object: unknown): readonly unknown[] => listAt(object, 'status', 'conditions');
