import { textAt } from '../../src/general/json.ts';

/** The holder that a Lease names, or an empty string. */
export const holderOf = (lease: unknown): string => textAt(lease, 'spec', 'holderIdentity');
