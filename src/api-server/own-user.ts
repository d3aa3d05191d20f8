/** Asks the API server which user this process is authenticated as. */
import type { KubeClient } from './client.ts';
import { KubeError } from './errors.ts';
import { listAt, objectAt, textAt } from '../core/locks/json.ts';

export interface User {
  readonly name: string;
  readonly groups: readonly string[];
}

/** @throws KubeError, also if the API server is older than 1.28 and lacks this API */
export async function ownUser(client: KubeClient, signal?: AbortSignal): Promise<User> {
  const { body } = await client.request({
    method: 'POST',
    path: '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    body: { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' },
    signal,
  });
  const info = objectAt(body, 'status', 'userInfo');
  const groups = listAt(info, 'groups').filter((each) => typeof each === 'string');
  return { name: textAt(info, 'username'), groups };
}

/** The name alone, which is never empty. @throws KubeError */
export async function ownName(client: KubeClient, signal?: AbortSignal): Promise<string> {
  const { name } = await ownUser(client, signal);
  if (name === '') throw new KubeError('malformed', 'the API server does not say who this is');
  return name;
}
