import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { Router } from 'express';
import { expect, it } from 'vitest';
import { replacing, root } from '../../../tools/image/bundle.ts';
import { replacementOf } from '../../../tools/image/replacements.ts';

it.each([
  ['node_modules/zod/v4/core/index.js', '../locales/index.js', 'no-locales.ts'],
  ['node_modules/other/v4/core/index.js', '../locales/index.js', undefined],
  ['node_modules/not-zod/v4/core/index.js', '../locales/index.js', undefined],
  ['node_modules/@kubernetes/client-node/dist/config.js', './gen/index.js', 'no-models.ts'],
  ['node_modules/other/dist/config.js', './gen/index.js', undefined],
  ['src/kube-client/client.ts', './gen/index.js', undefined],
  ['src/kube-client/client.ts', 'undici', undefined],
  ['src/kube-client/client.ts', '@kubernetes/client-node', 'client-node.ts'],
  ['node_modules/other/src/index.js', '@kubernetes/client-node', undefined],
])('in %s, %s is replaced by %s', (importer, specifier, file) => {
  expect(replacementOf(specifier, pathToFileURL(join(root, importer)).href)?.file).toBe(file);
});

it('a build fails with each replacement that it has not used', async () => {
  const stdin = { contents: "export * from 'zod';", resolveDir: root };
  const building = build({ stdin, bundle: true, write: false, logLevel: 'silent', plugins: [replacing()] });
  await expect(building).rejects.toThrow('client-node/dist/config.js does not import undici');
  await expect(building).rejects.toHaveProperty('errors.length', 7);
});

it('the router that replaces the index of express is the one that express exports', async () => {
  const replaced = (await import(pathToFileURL(join(root, 'tools/image/express.js')).href)) as {
    Router: unknown;
  };
  expect(replaced.Router).toBe(Router);
});
