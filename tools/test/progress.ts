/** A reporter for vitest that prints how far the run is, seldom enough to fit on a screen. */
import type { Reporter, TestCase, TestModule } from 'vitest/node';

const intervalMs = 15_000;

export default class Progress implements Reporter {
  #timer: NodeJS.Timeout | undefined;
  #passed = 0;
  #ended = 0;
  #failed = 0;

  onTestRunStart(files: readonly unknown[]): void {
    this.#timer = setInterval(() => this.#print(files.length), intervalMs).unref();
  }

  onTestCaseResult(test: TestCase): void {
    if (test.result().state === 'passed') this.#passed += 1;
  }

  onTestModuleEnd(file: TestModule): void {
    this.#ended += 1;
    if (!file.ok()) this.#failed += 1;
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
  }

  #print(total: number): void {
    const failed = this.#failed > 0 ? `, ${this.#failed} failed` : '';
    const files = `${this.#ended} of ${total} files done${failed}`;
    console.log(`${Math.round(process.uptime())} s: ${this.#passed} tests passed, ${files}`);
  }
}
