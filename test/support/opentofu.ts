/** Applies objects with OpenTofu's `kubernetes_manifest`. The program and the provider come from conda-forge. */
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { condaEnvironment } from './conda.ts';
import type { Tool } from './slips.ts';

const version = '1.11.5';
const providerVersion = '3.1.0';
const provider = 'registry.terraform.io/hashicorp/kubernetes';

const platform = `${process.platform}_${process.arch === 'x64' ? 'amd64' : process.arch}`;
const plugin = `plugins/${provider}/${providerVersion}/${platform}/terraform-provider-kubernetes_v${providerVersion}`;

const packages = {
  'bin/tofu': `opentofu==${version}`,
  [plugin]: `terraform-provider-kubernetes==${providerVersion}`,
};

function moduleFor(kubeconfig: string): object {
  return {
    terraform: { required_providers: { kubernetes: { source: provider } } },
    provider: { kubernetes: { config_path: kubeconfig } },
    resource: { kubernetes_manifest: { object: { manifest: '${yamldecode(file("object.yaml"))}' } } },
  };
}

/** Each object has a state of its own, in a folder beside the kubeconfig. */
export const byOpenTofu: Tool = async (kubeconfig, object) => {
  const environment = await condaEnvironment(`opentofu-v${version}-kubernetes-v${providerVersion}`, packages);
  const cwd = join(dirname(kubeconfig), `opentofu-${object.metadata.name}`);
  await mkdir(cwd, { recursive: true });
  await writeFile(join(cwd, 'main.tf.json'), JSON.stringify(moduleFor(kubeconfig)));
  await writeFile(join(cwd, 'object.yaml'), JSON.stringify(object));
  const tofu = (...args: readonly string[]) =>
    execa(join(environment, 'bin/tofu'), [...args, '-no-color', '-input=false'], { cwd });
  await tofu('init', `-plugin-dir=${join(environment, 'plugins')}`);
  return (await tofu('apply', '-auto-approve')).stdout;
};
