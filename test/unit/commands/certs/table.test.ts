import { describe, expect, it } from 'vitest';
import { renderCertsStatus } from '../../../../src/commands/certs/table.ts';
import { caBundleOfState } from '../../../../src/certificates/authority-state.ts';
import {
  configurationOf,
  nowMs,
  prepared,
  replicasOf,
  secretOf,
  state,
  status,
} from '../../inspect/support/certificates.ts';

describe('the table', () => {
  const titlesIn = (text: string) => text.match(/^(?:AUTHORITY|LEAF|WEBHOOK ENTRY|REPLICA)\b/gm) ?? [];

  it('has three lines if all is well, in colour only if allowed', () => {
    expect(renderCertsStatus(status(), false).split('\n')).toEqual([
      'The certificates are in order.',
      expect.stringMatching(
        /^The serving certificate is valid until [\d-]{10} \(in 29d 23h\)\. lockwarden renews it by itself\.$/,
      ),
      'Nothing needs to be done.',
      '',
    ]);
    expect(renderCertsStatus(status(), true)).toContain('\u001b[32m');
  });

  it('does not promise to renew an external certificate', () => {
    const text = renderCertsStatus(status({ replicas: replicasOf({ a: { brought: '/tls' } }) }), false);
    expect(text).toMatch(
      /^The certificates are in order.\n.*It is from \/tls, whose issuer must renew it.\nNothing/,
    );
  });

  it.each([
    ['is requested', secretOf(state, 'leaf:T'), /^Asked for: a new /m],
    ['is under way', secretOf(prepared), /^Rotation: Prepared /m],
  ])('shows a rotation that %s, without tables', (_, secret, progress) => {
    const text = renderCertsStatus(status({ secret }), false);
    expect(text).toMatch(progress);
    expect(titlesIn(text)).toEqual([]);
  });

  it.each([
    ['WEBHOOK ENTRY', { configuration: configurationOf(caBundleOfState(state, nowMs), '') }],
    ['REPLICA', { replicas: replicasOf({ a: {}, b: { servesLeaf: null } }) }],
  ])('shows only the table that has the fault: %s', (title, changed) => {
    const text = renderCertsStatus(status(changed), false);
    expect(text).toMatch(/^The certificates have [^]*^Leader: a; renewed 1s ago\./m);
    expect(titlesIn(text)).toEqual([title]);
  });

  it('shows the leader’s plan beside a fault', () => {
    const configuration = configurationOf(caBundleOfState(state, nowMs), '');
    expect(renderCertsStatus(status({ configuration }), false)).toMatch(
      /Planned in 19d 23h .*: it is due then \(renewLeaf\); reported by a 0s ago\./,
    );
  });

  it('escapes text that replicas report', () => {
    const table = renderCertsStatus(
      status({ replicas: replicasOf({ a: { hesitates: '\u001b[2Jgone\nnext line' } }) }),
      false,
    );
    expect(table).not.toContain('\u001b');
    expect(table).not.toMatch(/^next line/m);
  });
});
