/** Runs `lockwarden review --cluster` on the demo's namespace, and reads its output. */
import * as z from 'zod';
import { isTransientError } from '../../kube-client/errors.ts';
import { runReviewCommand } from '../../commands/review/review.ts';
import { lockwardenNamespace, namespace } from './cluster.ts';
import { processIo } from '../../commands/cli/io.ts';

const writeSchema = z.object({
  enforcement: z.string(),
  wouldBeHolder: z.string().nullable(),
  dryRun: z.boolean(),
});
const outputSchema = z.object({ rejections: z.array(writeSchema) });

export type ReviewedWrite = z.infer<typeof writeSchema>;

/** The writes that `review` lists. Empty if the API server is too busy to answer. */
export async function reviewDemo(kubeconfig: string): Promise<readonly ReviewedWrite[]> {
  const output: string[] = [];
  const io = {
    ...processIo(),
    stdout: { write: (text: string) => output.push(text) },
    stderr: { write: () => true },
  };
  const source = { kubeconfig, lockwardenNamespace, namespace, cluster: true, files: [] };
  try {
    await runReviewCommand({ ...source, output: 'json', follow: false, limit: '100' }, io);
  } catch (error) {
    if (isTransientError(error)) return [];
    throw error;
  }
  return outputSchema.parse(JSON.parse(output.join(''))).rejections;
}
