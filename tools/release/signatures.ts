/** Signs and verifies with cosign: as the release workflow of the repository, or with a key. */
import type { Home } from '../home.ts';
import { outputOf, run } from '../run.ts';

/** tools/release/README.md asks for 3.0.5 or later, which conda-forge does not have. Go builds it once, and checks it against its checksum database. */
const cosign = ['run', 'github.com/sigstore/cosign/v3/cmd/cosign@v3.1.1'];

/** The flags of cosign that choose the identity. */
export interface Signer {
  readonly sign: readonly string[];
  readonly verify: readonly string[];
}

/** Sigstore certifies the workflow, and records each signature in its public log. Signing works only in GitHub Actions. */
export function workflowSigner(home: Home, version: string): Signer {
  return {
    sign: [],
    verify: [
      `--certificate-identity=${home.url}/.github/workflows/release.yaml@refs/tags/v${version}`,
      '--certificate-oidc-issuer=https://token.actions.githubusercontent.com',
    ],
  };
}

/** Makes a key in `folder`, with a configuration that names no service. So nothing leaves the machine. */
export function localSigner(folder: string): Signer {
  process.env['COSIGN_PASSWORD'] = '';
  run('go', [...cosign, 'generate-key-pair'], { cwd: folder });
  run('go', [...cosign, 'signing-config', 'create', '--out=signing.json'], { cwd: folder });
  run('go', [...cosign, 'trusted-root', 'create', '--out=root.json'], { cwd: folder });
  const root = `--trusted-root=${folder}/root.json`;
  return {
    sign: [`--key=${folder}/cosign.key`, `--signing-config=${folder}/signing.json`, root],
    verify: [`--key=${folder}/cosign.pub`, root, '--insecure-ignore-tlog'],
  };
}

export function sign(
  signer: Signer,
  command: 'sign' | 'attest' | 'sign-blob',
  ...args: readonly string[]
): void {
  outputOf('go', [...cosign, command, '--yes', ...signer.sign, ...args]);
}

/** Returns what was signed, as cosign prints it. @throws LockwardenError `ToolFailed` if the signature is missing or wrong */
export function verify(
  signer: Signer,
  command: 'verify' | 'verify-attestation' | 'verify-blob',
  ...args: readonly string[]
): string {
  return outputOf('go', [...cosign, command, ...signer.verify, ...args]);
}
