/** The ways in which real candidates name themselves. */
import type { Requester } from '../../src/core/lock.ts';
import { pod } from './locks.ts';

export interface Candidate extends Requester {
  readonly index: number;
  readonly pod: { readonly name: string; readonly uid: string; readonly node: string };
}

/** By default a replica of the Deployment `orders`. Each index has its own node. */
export function candidate(index: number, name = `orders-7d4b9c8f6d-x2k9${'bcdf'.charAt(index)}`): Candidate {
  return { ...pod(name), index, pod: { name, uid: name, node: `node-${index}` } };
}

const uuidOf = ({ index }: Candidate): string => `0f3b1c9e-5a77-4a0e-9b6a-0d1f2e3c4b5${index}`;

export const identityForms = [
  ['pod', ({ pod: { name } }: Candidate) => name],
  ['pod and UUID', (each: Candidate) => `${each.pod.name}_${uuidOf(each)}`],
  ['node', ({ pod: { node } }: Candidate) => node],
  ['host name', ({ index }: Candidate) => `ip-10-0-${index}-17.example.internal`],
  ['address', ({ index }: Candidate) => `10.1.${index}.4`],
  ['UUID', uuidOf],
  ['random text', ({ index }: Candidate) => `Zk81qLw0${index}`],
] as const;
