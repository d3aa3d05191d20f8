/** Packs lockwarden's bundled code into Secrets, so that pods can run it on a plain image of Node, without an image of its own. Pure. */
import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { programSecretPrefix } from '../../inspect/cluster/snapshot/program-secrets.ts';
import type { Secret } from '../../kube-client/objects.ts';

/** How the Dockerfile runs the program. */
export interface Runtime {
  readonly base: string;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** A slice of the program. */
export interface Part {
  /** The only key in its Secret, and so the name of its file in the pod. */
  readonly key: string;
  /** The name of its Secret, which begins with the key. */
  readonly name: string;
  readonly content: Buffer;
}

/** lockwarden's bundled files, split into parts that each fit into a Secret. */
export interface Program {
  /** The SHA-256 of the joined parts, which form a JSON object with the text of each file. */
  readonly digest: string;
  readonly parts: readonly Part[];
  readonly runtime: Runtime;
}

export const programLabels = {
  'app.kubernetes.io/name': 'lockwarden',
  'app.kubernetes.io/part-of': 'lockwarden',
  'app.kubernetes.io/component': 'program',
};

/** LIMIT: `kubectl apply` copies an object into an annotation of at most 256 KiB. Compressed and in base64, a part stays below that. */
const partBytes = 384 * 1024;

/**
 * Joins the files, and splits them into parts. These are compressed only later, one by one, so neither their names nor the digest depend on
 * the zlib of the user's Node.
 */
export function packProgram(files: Readonly<Record<string, string>>, runtime: Runtime): Program {
  const whole = Buffer.from(JSON.stringify(files));
  const digest = createHash('sha256').update(whole).digest('hex');
  const parts = Array.from({ length: Math.ceil(whole.length / partBytes) }, (_, index) => {
    const key = `${programSecretPrefix}${digest.slice(0, 12)}-${String(index).padStart(2, '0')}`;
    return { key, name: key, content: whole.subarray(index * partBytes, (index + 1) * partBytes) };
  });
  return { digest, parts, runtime };
}

export function secretOf({ key, name, content }: Part, namespace: string): Secret {
  const packed = gzipSync(content);
  // This byte of the gzip header names the operating system. Always say Unix (3), so that the immutable Secret is the same from any system.
  packed[9] = 3;
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name, namespace, labels: programLabels },
    immutable: true,
    data: { [key]: packed.toString('base64') },
  };
}

/** Whether a Secret contains exactly this part, unaltered. */
export function holdsPart(secret: Secret, { key, content }: Part): boolean {
  try {
    const packed = Buffer.from(secret.data?.[key] ?? '', 'base64');
    return (
      Object.keys(secret.data ?? {}).length === 1 &&
      gunzipSync(packed, { maxOutputLength: partBytes }).equals(content)
    );
  } catch {
    return false;
  }
}
