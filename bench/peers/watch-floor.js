// The least that following Leases costs in Node: it parses each event, and keeps nothing. `node watch-floor.js URL CA_FILE`
// Plain JavaScript, because Node's TypeScript parser would add to its memory.
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { createInterface } from 'node:readline';

const [server = '', caFile = ''] = process.argv.slice(2);
get(`${server}/apis/coordination.k8s.io/v1/leases?watch=true`, { ca: readFileSync(caFile) }, (input) => {
  createInterface({ input }).on('line', (line) => void JSON.parse(line));
});
