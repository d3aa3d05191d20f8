import { describe, expect, it } from 'vitest';
import { renderCertsStatus } from '../../../../src/commands/certs/table.ts';
import { replicasOf, status } from '../../inspect/support/certificates.ts';

describe('the table', () => {
  it('shows the leader and the next step, in colour only if allowed', () => {
    const table = renderCertsStatus(status(), false);
    expect(table).toMatch(/^The certificates are in order.\n/);
    expect(table).toContain('Leader: a; renewed 1s ago.');
    expect(table).toMatch(/Planned in 19d 23h .*: it is due then \(renewLeaf\); reported by a 0s ago\./);
    expect(table).toMatch(/^WEBHOOK ENTRY +TRUSTS +AS +VALID UNTIL +COMPLETE$/m);
    expect(table).not.toContain('\u001b');
    expect(renderCertsStatus(status(), true)).toContain('\u001b[32m');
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
