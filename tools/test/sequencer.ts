/** The order of the files in `npm test`. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The tests on an API server begin first, and wait while the others work. Those of the core import little, so they report at once. */
function rankOf({ project, moduleId }: TestSpecification): number {
  if (project.name === 'integration') return 0;
  if (project.name === 'isolated') return 3;
  return moduleId.includes('/test/unit/core/') ? 1 : 2;
}

export class QuickSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
  }
}
