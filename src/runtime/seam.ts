/**
 * A place at which extras add to the product. An extra adds a function that loads its part, so a command loads only the parts that it uses.
 * Each seam is declared in a file `seams.ts`, beside the code that uses it.
 */
export class Seam<Part> {
  readonly #loaders: (() => Promise<Part>)[] = [];

  add(load: () => Promise<Part>): void {
    this.#loaders.push(load);
  }

  /** The parts, in the order of the list of extras. Without extras, there are none. */
  load(): Promise<readonly Part[]> {
    return Promise.all(this.#loaders.map((load) => load()));
  }
}
