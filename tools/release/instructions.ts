/** How to install a release, for its page and for the README of its npm package. */
import { ownVersion } from '../../src/runtime/version.ts';
import { chartOf, fileUrl, filesUrl, type Home } from '../home.ts';
import { commandPackage, releaseFiles, type NpmPackage } from './release.ts';

/** What a user gives to `npm install`. A package that is not on npm must never be asked for by its name, which anybody might own. */
export function packageSpec(home: Home, { name, file }: NpmPackage): string {
  return home.isOnNpm ? `${name}@${ownVersion()}` : `./${file}`;
}

/** The sentence that must precede `npm install`, or nothing if npm has the package. */
export function downloadStep(home: Home, { file }: NpmPackage): string {
  return home.isOnNpm
    ? ''
    : ` Download [${file}](${filesUrl(home)}/${file}) first, because it is not on npm.`;
}

/** The commands that install the command. One that is not on npm becomes a link, which `npm update --global` leaves alone. */
function commandSteps(home: Home): readonly string[] {
  const command = commandPackage(home);
  const spec = packageSpec(home, command);
  if (home.isOnNpm) return [`npm install --global ${spec}`];
  const folder = '~/.local/share/lockwarden';
  return [
    `npm install ${spec} --prefix ${folder} &&`,
    `npm install --global ${folder}/node_modules/${command.name}`,
  ];
}

/** The commands that install `install.yaml` audit-only. They stop if the namespace exists, so that a second run cannot end the rejections. */
function kubectlSteps(home: Home): readonly string[] {
  return [
    'kubectl create namespace lockwarden-system --save-config &&',
    'kubectl label namespace lockwarden-system lockwarden.dev/enforcement=Audit &&',
    `kubectl apply -f ${filesUrl(home)}/${releaseFiles.install}`,
  ];
}

/** The first lines of the published `install.yaml`, for somebody who has only that file. */
export function manifestHeader(home: Home): string {
  return [
    `Installs lockwarden ${ownVersion()} cluster-wide. Applied by itself, this file enforces at once. To begin audit-only:`,
    ...kubectlSteps(home).map((step) => `  ${step}`),
    `To enforce, or to upgrade, see ${fileUrl(home, 'docs/reference/installation.md#from-a-release')}`,
  ]
    .map((line) => `# ${line}`)
    .join('\n');
}

export function instructions(home: Home): string {
  const version = ownVersion();
  const command = commandPackage(home);
  const link = (text: string, path: string): string => `[${text}](${fileUrl(home, path)})`;
  return `## Install

The command \`lockwarden\` needs Node 26 or later, on Linux or macOS.${downloadStep(home, command)} If npm fails with \`EEXIST\`, remove the command that you have built yourself, with \`npm uninstall --global lockwarden\`.

\`\`\`sh
${commandSteps(home).join('\n')}
\`\`\`

Then install lockwarden in **one** of three ways. You need Kubernetes 1.30 or later, and the role \`cluster-admin\`. Each way begins audit-only: lockwarden records the writes that it would reject, and lets them pass.

With the command:

\`\`\`sh
lockwarden install --audit-only
\`\`\`

With ${link('Helm', 'charts/lockwarden/README.md')}:

\`\`\`sh
helm install lockwarden ${chartOf(home)} --version ${version} -n lockwarden-system --create-namespace --set auditOnly=true
\`\`\`

With kubectl, which would enforce at once without the label:

\`\`\`sh
${kubectlSteps(home).join('\n')}
\`\`\`

Check the result with \`lockwarden status --wait\`. The ${link('manual', 'docs/reference/installation.md#from-a-release')} says how to enforce, and what a private repository needs. If lockwarden is already installed, ${link('upgrade', 'docs/install.md#upgrade')} instead.
`;
}

/** Replaces the README of the checkout, whose commands need a checkout. */
export function packageReadme(home: Home): string {
  return `# lockwarden

lockwarden protects Kubernetes leader election against stolen locks. Anybody who may update a lock can write another holder into it, and then two pods lead. lockwarden is an admission webhook that rejects this. The [overview](${fileUrl(home, 'README.md')}) has its rules and limits.

${instructions(home)}`;
}
