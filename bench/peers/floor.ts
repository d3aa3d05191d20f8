/** The least that a webhook in Node does: it reads the body, parses it and allows the write. The flags are those of lockwarden.ts. */
import { createServer } from 'node:https';

import { allowAll, endpoint } from './parts.ts';

const { certPem: cert, keyPem: key, port, address } = endpoint;
createServer({ cert, key }, allowAll).listen(port, address);
