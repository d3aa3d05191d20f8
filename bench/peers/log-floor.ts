/** The least that reading an audit log costs in Node: it parses the lines that mention Leases. `node log-floor.ts FILE` */
import { createReadStream } from 'node:fs';

let rest = '';
for await (const chunk of createReadStream(process.argv[2] ?? '', {
  encoding: 'utf8',
  highWaterMark: 2 ** 20,
})) {
  const lines = (rest + String(chunk)).split('\n');
  rest = lines.pop() ?? '';
  for (const line of lines) if (line.includes('"resource":"leases"')) JSON.parse(line);
}
