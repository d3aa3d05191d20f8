/** Which connections to the live page come from another user of the machine. */
import { describe, expect, it } from 'vitest';
import { isFromAnotherUser } from '../../../../src/extras/live-page/other-users.ts';

const heading =
  '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode';
const ipv4 = '0100007F';
const mappedIpv4 = '0000000000000000FFFF00000100007F';
const connection = { localPort: 0x1f90, remotePort: 0xc350 };
const login = '61000';
const stranger = '61001';

function row(uid: string, { from = 'C350', to = '1F90', address = ipv4 } = {}): string {
  return `   1: ${address}:${from} ${address}:${to} 01 00000000:00000000 00:00000000 00000000 ${uid}        0 4711 1`;
}

function isRefused({ tcp = [''], tcp6 = [''], loginuid = login }): Promise<boolean> {
  const files: Record<string, string> = {
    '/proc/self/loginuid': loginuid,
    '/proc/net/tcp': [heading, ...tcp, ''].join('\n'),
    '/proc/net/tcp6': [heading, ...tcp6, ''].join('\n'),
  };
  return isFromAnotherUser(connection, (file) => Promise.resolve(files[file] ?? ''));
}

describe('a connection to the live page', () => {
  it('is refused if another user owns its socket', async () => {
    expect(await isRefused({ tcp: [row(stranger)] })).toBe(true);
    expect(await isRefused({ tcp6: [row(stranger, { address: mappedIpv4 })] })).toBe(true);
  });

  it.each([
    ['the user of the process', String(process.geteuid?.())],
    ['the user who logged in', login],
    ['root', '0'],
  ])('is accepted from %s', async (_, uid) => expect(await isRefused({ tcp: [row(uid)] })).toBe(false));

  it('is not mistaken for another connection', async () => {
    const others = [row(stranger, { from: 'C351' }), row(stranger, { to: '1F91' })];
    expect(await isRefused({ tcp: [...others, row(login)] })).toBe(false);
  });

  it.each([
    ['in a container', '4294967295'],
    ['on a system without /proc', ''],
  ])('needs only the key %s', async (_, loginuid) =>
    expect(await isRefused({ tcp: [row(stranger)], loginuid })).toBe(false),
  );
});
